package process

import (
	"context"
	"os"

	"github.com/spf13/pflag"
)

// UntilClosed returns a context that ends when file reaches its end: a child whose parent was killed stops too.
func UntilClosed(ctx context.Context, file *os.File) context.Context {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		defer cancel()
		buffer := make([]byte, 64)
		for {
			if _, err := file.Read(buffer); err != nil {
				return
			}
		}
	}()
	return ctx
}

// StdinFlag is the name of the flag that AddStdinFlag adds.
const StdinFlag = "until-stdin-closes"

// AddStdinFlag adds a hidden flag, for the processes that leasehold dev starts.
func AddStdinFlag(flags *pflag.FlagSet, value *bool) {
	flags.BoolVar(value, StdinFlag, false, "stop when standard input is closed, for example because the parent was killed")
	_ = flags.MarkHidden(StdinFlag) // fails only for a flag that does not exist
}

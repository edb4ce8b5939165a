//go:build !linux

package process

import (
	"context"

	"github.com/hashicorp/go-hclog"
)

// Restart returns: only on Linux does a process restart itself.
func Restart(context.Context, error, hclog.Logger) {}

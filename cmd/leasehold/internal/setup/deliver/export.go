package deliver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/leasehold/leasehold/cmd/internal/printable"
)

// Export returns the output of config export on a host, with arguments in shell syntax. It returns nil if the host fails, and prints why.
// It changes no host.
func (d *Delivery) Export(ctx context.Context, h *Host, arguments string) ([]byte, error) {
	d.terminal = openTerminal(d.In)
	defer d.terminal.close()
	defer h.close()
	name := cmp.Or(h.Login, "this machine")
	if d.terminal != nil {
		fmt.Fprintln(d.terminal.out, "reading the settings on", name) // a password prompt does not name its host
	}
	var text string
	text, h.err = h.open(ctx, d, h.prelude(d)+"; report "+h.Program+" config export "+arguments)
	if ctx.Err() != nil || h.interrupted() {
		return nil, d.interruption()
	}
	for line := range strings.Lines(text) { // sudo may add warnings
		if strings.HasPrefix(line, "{") {
			return []byte(line), nil
		}
	}
	fmt.Fprintf(d.Out, "skipped %s: %s\n", name, printable.Lines(cmp.Or(h.err, errors.New(strings.TrimSpace(text))).Error()))
	return nil, nil
}

package leases

import (
	"cmp"
	"io"
	"os"
	"strings"

	"golang.org/x/term"
)

// terminal describes the output. The zero value is a pipe.
type terminal struct {
	width, height int
	colour        bool
}

const (
	amber       = "\x1b[33m"
	red         = "\x1b[31m"
	plain       = "\x1b[0m"
	clearScreen = "\x1b[H\x1b[J"
)

var withoutColour = strings.NewReplacer(amber, "", red, "", plain, "")

func terminalOf(out io.Writer) terminal {
	file, ok := out.(*os.File)
	if !ok || os.Getenv("TERM") == "dumb" {
		return terminal{}
	}
	width, height, err := term.GetSize(int(file.Fd()))
	if err != nil {
		return terminal{}
	}
	return terminal{cmp.Or(width, 80), cmp.Or(height, 24), os.Getenv("NO_COLOR") == ""} // a serial line reports no size
}

func (t terminal) paint(text string, r rank) string {
	switch {
	case t.colour && (r == atRisk || r == blocked || r == unproven):
		return amber + text + plain
	case t.colour && r == expired:
		return red + text + plain
	}
	return text
}

// lines returns the height of text, whose long lines wrap.
func (t terminal) lines(text string) (n int) {
	for line := range strings.Lines(withoutColour.Replace(text)) {
		n += 1 + max(0, columns(strings.TrimSuffix(line, "\n"))-1)/max(1, t.width)
	}
	return n
}

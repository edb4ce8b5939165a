package printable

import (
	"fmt"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"
)

var plainWord = regexp.MustCompile(`^[A-Za-z0-9_./:,@-]+$`)

// ShellWord quotes a text for a POSIX shell, if it needs that. The result is printable, so Line does not change it.
func ShellWord(text string) string {
	if plainWord.MatchString(text) {
		return text
	}
	var word strings.Builder
	for len(text) > 0 {
		r, size := utf8.DecodeRuneInString(text)
		switch {
		case r == '\'':
			word.WriteString(`'\''`)
		case r == '\n': // a command substitution would drop it
			word.WriteString(`'$'\n''`)
		case unicode.IsPrint(r) && r != utf8.RuneError:
			word.WriteString(text[:size])
		default: // dash lacks $'...'
			word.WriteString(`'"$(printf '`)
			for _, b := range []byte(text[:size]) {
				fmt.Fprintf(&word, `\%03o`, b)
			}
			word.WriteString(`')"'`)
		}
		text = text[size:]
	}
	return "'" + word.String() + "'"
}

// Raw is a text that Fields leaves as it is, because a printed command needs it for ShellWord.
type Raw string

// String applies Line.
func (r Raw) String() string { return Line(string(r)) }

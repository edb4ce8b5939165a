package pemfile

import (
	"bytes"
	"encoding/pem"
	"fmt"
	"regexp"
	"strings"

	"github.com/leasehold/leasehold/httpapi/textfile"
)

const (
	dash = `[-\x{2010}-\x{2015}]`
	name = `(?:BEGIN|END) [A-Z0-9 ]*(?:CERTIFICATE|KEY|PARAMETERS|REQUEST|CRL|PKCS7|CMS)`
)

// Block is one block of a PEM file.
type Block struct {
	*pem.Block
	Line int // of its BEGIN
}

var (
	marker = regexp.MustCompile(`-----(BEGIN|END) ([^\n-]+)-----`)
	// spoiltMarker matches a damaged marker: one that lost a dash, or in which a word processor joined two. It does not match text
	// that mentions a marker.
	spoiltMarker = regexp.MustCompile(`(?m)^[^#\n]*` + dash + ` *` + name + `|^[^#\n]*\b` + name + ` *` + dash + `|^\s*` + name + `\s*$`)
)

// Blocks returns every block of a PEM file, or an error with the line and the cause. Unlike encoding/pem it rejects damaged blocks,
// and finds blocks that do not begin a line, as in files that were joined without a line end or pasted with blanks. Text between
// blocks is ignored, and so are blocks that are commented out with #. The path only serves the error's advice.
func Blocks(path string, data []byte) ([]Block, error) {
	text, unreadable := textfile.Text(data)
	if unreadable != nil { // such as a name in another encoding, which does no harm between blocks
		text = bytes.ReplaceAll(data, []byte("\r"), nil)
	}
	lineAt := func(at int) int { return 1 + bytes.Count(text[:at], []byte("\n")) }
	fault := func(at int, format string, args ...any) error {
		return fmt.Errorf("line %d: %s", lineAt(at), fmt.Sprintf(format, args...))
	}
	// noSpoilt rejects damaged markers between blocks.
	noSpoilt := func(from, to int) error {
		if spoilt := spoiltMarker.FindIndex(text[from:to]); spoilt != nil {
			return fault(from+spoilt[1], "invalid PEM marker: BEGIN and END lines must have five dashes on each side")
		}
		return nil
	}
	var all []Block
	done, open := 0, -1 // text before done is processed; open is where the current block begins, or -1
	kind := ""
	line, counted := 1, 0 // the line of the last BEGIN, and its index in text
	for _, found := range marker.FindAllSubmatchIndex(text, -1) {
		begins, name := text[found[2]] == 'B', strings.TrimSpace(string(text[found[4]:found[5]]))
		switch {
		case open < 0 && commentedOut(text, found[0], found[1]):
			continue
		case open >= 0 && (begins || name != kind):
			return nil, fault(open, "the %s that starts here is truncated before line %d: copy or generate the file again", kind, lineAt(found[0]))
		case open >= 0:
			decoded := decode(kind, text[done:found[0]])
			if decoded == nil {
				return nil, fault(open, "the %s that starts here is corrupt: copy or generate the file again", kind)
			}
			all = append(all, Block{decoded, line})
			open = -1
		default:
			if err := noSpoilt(done, found[0]); err != nil {
				return nil, err
			}
			if !begins {
				return nil, fault(found[0], "the %s that ends here has no BEGIN line: copy or generate the file again", name)
			}
			open, kind = found[0], name
			line += bytes.Count(text[counted:open], []byte("\n"))
			counted = open
		}
		done = found[1]
	}
	if open >= 0 {
		return nil, fault(open, "the %s that starts here is truncated: copy or generate the file again", kind)
	}
	if err := noSpoilt(done, len(text)); err != nil {
		return nil, err
	}
	if len(all) == 0 {
		return nil, notPEM(path, data, unreadable)
	}
	return all, nil
}

// commentedOut reports whether a marker stands behind a #. If base64 follows in the next line, the # belongs to a comment that was
// joined to the marker for want of a line end.
func commentedOut(text []byte, from, to int) bool {
	line := text[bytes.LastIndexByte(text[:from], '\n')+1 : from]
	if !bytes.HasPrefix(bytes.TrimSpace(line), []byte("#")) {
		return false
	}
	_, next, _ := bytes.Cut(text[to:], []byte("\n"))
	next, _, _ = bytes.Cut(next, []byte("\n"))
	return !base64Line.Match(bytes.TrimSpace(next))
}

var base64Line = regexp.MustCompile(`^[A-Za-z0-9+/=]{16,}$`)

// decode returns the block whose content is between two markers, nil if that is damaged.
func decode(kind string, body []byte) *pem.Block {
	var whole bytes.Buffer
	fmt.Fprintf(&whole, "-----BEGIN %s-----\n", kind)
	body = bytes.ReplaceAll(body, []byte(`\n`), []byte("\n")) // JSON and environment variables contain line ends in this form
	for line := range bytes.Lines(body) {
		if line = bytes.TrimSpace(line); len(line) > 0 {
			whole.Write(line)
			whole.WriteByte('\n')
			if bytes.HasPrefix(line, []byte("DEK-Info:")) {
				whole.WriteByte('\n')
			}
		}
	}
	fmt.Fprintf(&whole, "-----END %s-----\n", kind)
	decoded, _ := pem.Decode(whole.Bytes())
	if decoded == nil || len(decoded.Bytes) == 0 {
		return nil
	}
	return decoded
}

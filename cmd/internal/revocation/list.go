// Package revocation reads a list of revoked certificates, and checks certificates against it.
//
// The list is not a CRL, so it needs neither a CA that may sign CRLs nor a certificate's serial number. Each line is one of these, and #
// starts a comment:
//
//	FINGERPRINT        the certificate with this SHA-256 fingerprint
//	user NAME [TIME]   client certificates with this common name
//	node ID [TIME]     peer certificates that name this node
//
// With TIME, in RFC 3339, a line applies only to certificates that became valid before then. NAME may be a quoted Go string.
package revocation

import (
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/leasehold/leasehold/httpapi/textfile"
)

// Header starts a list. Parse rejects an empty file, which a full disk can leave.
const Header = "# Revoked certificates; see leasehold-pki-revoke(1).\n"

// ErrRevoked is wrapped by the errors of CheckClient and CheckPeer.
var ErrRevoked = errors.New("certificate is revoked")

// Kinds of entries.
const (
	Certificate = ""
	User        = "user"
	Node        = "node"
)

// Entry is one line of a list.
type Entry struct {
	Kind   string
	Name   string    // for a Certificate, its Fingerprint
	Before time.Time // zero: no limit
}

// String returns the line, without a line end.
func (e Entry) String() string {
	switch {
	case e.Kind == Certificate:
		return e.Name
	case e.Before.IsZero():
		return fmt.Sprintf("%s %q", e.Kind, e.Name)
	}
	return fmt.Sprintf("%s %q %s", e.Kind, e.Name, e.Before.UTC().Format(time.RFC3339))
}

// Names reports whether a text is the entry's user or node, or any spelling of its fingerprint.
func (e Entry) Names(text string) bool {
	fingerprint, _ := ParseFingerprint(text)
	return e.Name == text || e.Kind == Certificate && e.Name == fingerprint
}

// List is immutable. A nil List revokes nothing.
type List struct {
	entries map[subject]Entry // the widest of each subject
}

type subject struct{ kind, name string }

// Parse reads a list.
func Parse(data []byte) (*List, error) {
	text, err := textfile.Text(data)
	if err != nil {
		return nil, err
	}
	if strings.TrimSpace(string(text)) == "" {
		return nil, errors.New("the file is empty: to revoke nothing, add a comment line that starts with #")
	}
	l := &List{entries: map[subject]Entry{}}
	for i, line := range strings.Split(string(text), "\n") {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		entry, err := parseEntry(line)
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", i+1, err)
		}
		if !l.Covers(entry) {
			l.entries[subject{entry.Kind, entry.Name}] = entry
		}
	}
	return l, nil
}

var namedLine = regexp.MustCompile(`^(user|node)\s+("(?:[^"\\]|\\.)+"|[^\s"'#][^\s"#]*)(?:\s+([^\s#]+))?(?:\s+#.*)?$`)

func parseEntry(line string) (entry Entry, err error) {
	fields := namedLine.FindStringSubmatch(line)
	if fields == nil {
		text, _, _ := strings.Cut(line, "#")
		if fingerprint, ok := ParseFingerprint(text); ok {
			return Entry{Name: fingerprint}, nil
		}
		return entry, errors.New(`expected a SHA-256 fingerprint, "user NAME [TIME]" or "node ID [TIME]"; CRLs are not supported`)
	}
	entry = Entry{Kind: fields[1], Name: fields[2]}
	if entry.Name[0] == '"' {
		if entry.Name, err = strconv.Unquote(entry.Name); err != nil {
			return entry, errors.New("the name has an invalid escape sequence")
		}
	}
	if fields[3] != "" {
		if entry.Before, err = time.Parse(time.RFC3339, fields[3]); err != nil {
			return entry, fmt.Errorf("%.40q is not a time such as 2027-01-31T12:00:00Z; if the name has spaces, put it in double quotes", fields[3])
		}
	}
	return entry, nil
}

// Entries returns the entries in a fixed order, without those that another one covers.
func (l *List) Entries() []Entry {
	if l == nil {
		return nil
	}
	return slices.SortedFunc(maps.Values(l.entries), func(a, b Entry) int { return strings.Compare(a.Kind+" "+a.Name, b.Kind+" "+b.Name) })
}

// Covers reports whether the list has this entry, or the same one with a later time.
func (l *List) Covers(entry Entry) bool {
	if l == nil {
		return false
	}
	own, ok := l.entries[subject{entry.Kind, entry.Name}]
	return ok && (own.Before.IsZero() || !entry.Before.IsZero() && !own.Before.Before(entry.Before))
}

// CoversAll reports whether the list covers each entry of other.
func (l *List) CoversAll(other *List) bool {
	return !slices.ContainsFunc(other.Entries(), func(entry Entry) bool { return !l.Covers(entry) })
}

// CheckClient checks the certificates that a client has sent, its own first.
func (l *List) CheckClient(chain []*x509.Certificate) error { return l.check(User, chain) }

// CheckPeer checks the certificates that a node has sent, its own first.
func (l *List) CheckPeer(chain []*x509.Certificate) error { return l.check(Node, chain) }

func (l *List) check(kind string, chain []*x509.Certificate) error {
	if l == nil || len(l.entries) == 0 || len(chain) == 0 {
		return nil
	}
	leaf := chain[0]
	names := []string{leaf.Subject.CommonName}
	if kind == Node {
		names = append(names, leaf.DNSNames...)
	}
	for _, name := range names {
		if l.Covers(Entry{kind, name, leaf.NotBefore.Add(time.Nanosecond)}) {
			return fmt.Errorf("%w: %s %q, fingerprint %s", ErrRevoked, kind, name, Fingerprint(leaf))
		}
	}
	for _, cert := range chain {
		all, ok := fingerprints(cert)
		if !ok {
			return fmt.Errorf("%w: %q is not in strict DER encoding, so it is treated as revoked: its fingerprint cannot be checked", ErrRevoked, cert.Subject.CommonName)
		}
		for _, fingerprint := range all {
			if l.Covers(Entry{Name: fingerprint}) {
				return fmt.Errorf("%w: %q, fingerprint %s", ErrRevoked, cert.Subject.CommonName, fingerprint)
			}
		}
	}
	return nil
}

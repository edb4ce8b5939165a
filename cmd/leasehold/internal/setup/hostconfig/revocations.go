package hostconfig

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"strings"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cmd/internal/printable"
	"github.com/leasehold/leasehold/cmd/internal/revocation"
	"github.com/leasehold/leasehold/cmd/internal/smallfile"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/bundle"
	"github.com/leasehold/leasehold/httpapi/textfile"
)

// revocations compares the host's list with the bundle's.
type revocations struct {
	lines   map[string]string  // of both lists, with their comments, by Entry.String
	valid   []byte             // the valid lines of the host's list
	added   []revocation.Entry // only in the bundle
	lacking []revocation.Entry // only on the host, which keeps them
	undone  []revocation.Entry // only on the host, and named by --unrevoke
}

// keepRevocations sets revoked, and adds the lacking entries to the bundle.
func (i *installer) keepRevocations() error {
	r, name := &i.revoked, i.home.Name(bundle.RevokedFile)
	r.lines = map[string]string{}
	r.index(i.next.Content[name])
	paths := []string{i.path(name)}
	if file := i.hostSettings().Value("revocation-file"); file != "" && i.home.Relative(file) != bundle.RevokedFile {
		paths = append(paths, i.resolve(file))
	}
	for _, path := range paths {
		own, err := smallfile.ReadUpTo(path, bundle.Limit)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if text, err := textfile.Text(own); err == nil {
			own = text
		}
		r.valid = append(r.valid, r.index(own)...)
	}
	current, _ := revocation.Parse(r.valid) // nil if there is none
	next, _ := revocation.Parse(i.next.Content[name])
	r.added = slices.DeleteFunc(next.Entries(), current.Covers)
	for _, entry := range slices.DeleteFunc(current.Entries(), next.Covers) {
		_, comment, _ := strings.Cut(r.lines[entry.String()], "#") // pki revoke names the owner of a fingerprint there
		if slices.ContainsFunc(i.unrevoke, func(name string) bool {
			return entry.Names(name) || entry.Kind == revocation.Certificate && strings.HasSuffix(comment, " "+strconv.Quote(name)+"\n")
		}) {
			r.undone = append(r.undone, entry)
		} else {
			r.lacking = append(r.lacking, entry)
		}
	}
	if len(r.lacking) == 0 {
		return nil
	}
	kept := bundle.Files{name: r.appendEntries(i.next.Content[name], r.lacking)}
	if !i.settings.Has("revocation-file") {
		i.settings.Set("revocation-file", i.home.Resolve(bundle.RevokedFile))
		kept[i.home.Name(bundle.SettingsFile)] = i.settings.YAML()
	}
	return errors.Join(i.next.Edit(kept), i.compare())
}

// addsOnlyEntries reports whether each line of a list is either an entry or a line of another list.
func addsOnlyEntries(list, other []byte) bool {
	known := map[string]bool{}
	for line := range strings.Lines(string(other)) {
		known[line] = true
	}
	return !slices.ContainsFunc(slices.Collect(strings.Lines(string(list))), func(line string) bool {
		parsed, _ := revocation.Parse([]byte(line))
		return !known[line] && len(parsed.Entries()) == 0 && strings.TrimSpace(line) != ""
	})
}

// index adds the entries of a list to lines, and returns its valid lines: a typo in one does not undo the others.
func (r revocations) index(list []byte) (valid []byte) {
	for line := range strings.FieldsFuncSeq(string(list), func(c rune) bool { return c == '\r' || c == '\n' }) {
		if parsed, err := revocation.Parse([]byte(line)); err == nil {
			valid = fmt.Appendln(valid, line)
			for _, entry := range parsed.Entries() {
				r.lines[entry.String()] = line + "\n"
			}
		}
	}
	return valid
}

func (r revocations) appendEntries(list []byte, entries []revocation.Entry) []byte {
	list = slices.Clone(list)
	for _, entry := range entries {
		list = append(list, r.lines[entry.String()]...)
	}
	return list
}

// guard returns an error if the bundle lacks a revocation, because a new node would not get it.
func (r revocations) guard(fromGit bool) error {
	remedy := "run `leasehold config adopt`"
	if fromGit { // an adoption would conflict with the other checkout's commit
		remedy = "pull its commit or, if there is none, " + remedy
	}
	var faults []error
	for _, entry := range r.lacking[:min(len(r.lacking), 20)] {
		faults = append(faults, fmt.Errorf("the bundle lacks the revocation of %s, so the bundle may have been built from an outdated copy of the pki directory\n"+
			"  to keep the revocation, %s; to undo it, add --unrevoke %s", entry, remedy, printable.ShellWord(entry.Name)))
	}
	return errors.Join(faults...)
}

// addedList returns the host's list with the bundle's new entries. It omits a node unless that is known not to be a member.
func (i *installer) addedList(ctx context.Context) (list []byte, added []revocation.Entry) {
	mayBeMember := func(entry revocation.Entry) bool { return entry.Kind == revocation.Node && entry.Name != i.removed }
	added = slices.Clone(i.revoked.added)
	if slices.ContainsFunc(added, mayBeMember) {
		status := i.status(ctx)
		added = slices.DeleteFunc(added, func(entry revocation.Entry) bool {
			return mayBeMember(entry) && (status == nil || slices.ContainsFunc(status.Members, func(m cluster.Member) bool { return m.ID == entry.Name }))
		})
	}
	return i.revoked.appendEntries(i.revoked.valid, added), added
}

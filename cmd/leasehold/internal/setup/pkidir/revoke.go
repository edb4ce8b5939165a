package pkidir

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/leasehold/leasehold/cmd/internal/printable"
	"github.com/leasehold/leasehold/cmd/internal/revocation"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/bundle"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/fileset"
	"github.com/leasehold/leasehold/httpapi/auth"
	"github.com/leasehold/leasehold/httpapi/textfile"
)

// Revocation is one run of pki revoke.
type Revocation struct {
	Dir
	Users             []string
	KeepNewest, Force bool
	Incomplete        error // set by Run if a user keeps other access; that does not delay the revocation
	known             []ca.Record
	files             []ca.Record // the certificates of the targets that are files
}

// Run revokes the certificates of Users, and the targets: fingerprints or files.
func (r *Revocation) Run(ctx context.Context, targets []string) (err error) {
	switch {
	case len(targets)+len(r.Users) == 0 || slices.Contains(r.Users, ""):
		return errors.New("specify --user NAME, a fingerprint or a file; `leasehold pki list` shows the certificates")
	case r.KeepNewest && len(r.Users) == 0:
		return errors.New("--keep-newest requires --user")
	}
	if r.known, err = r.records(); err != nil {
		return err
	}
	_, before, _ := r.revocations() // adding an entry reports an error
	if err := r.confirmNarrowings(); err != nil {
		return err
	}
	for _, user := range r.Users {
		if err := r.revokeUser(user); err != nil {
			return err
		}
	}
	for _, target := range targets {
		if err := r.revokeOne(target); err != nil {
			return err
		}
	}
	_, list, err := r.revocations()
	if err != nil {
		return err
	}
	if err := r.checkNoCopyStaysValid(list); err != nil {
		return err
	}
	if r.cluster == nil {
		return r.deliverRevocations()
	}
	if err := r.replaceAdmin(ctx, before, list); err != nil {
		return err
	}
	return r.deliverRevocations()
}

// replaceAdmin renews adminFile if this run revokes its certificate, or else says how to do that.
func (r *Revocation) replaceAdmin(ctx context.Context, before, list *revocation.List) error {
	revokedNow := func(c ca.Record) bool { return r.owns(c, r.known) && c.Revoked(list) && !c.Revoked(before) }
	if slices.ContainsFunc(ca.IssuedAt(adminFile), revokedNow) {
		c, err := r.clientRenewal(ctx)
		if err == nil {
			c.revoked = before
			c.replaces = revokedNow
			err = c.rewrite(adminFile)
		}
		if err != nil {
			return fmt.Errorf("nothing was changed. This command would revoke the certificate in %s, but failed to issue a replacement: %w\nto issue the replacement with your own CA, specify --ca-cert and --ca-key", adminFile, err)
		}
		data, _ := r.Out.Read(adminFile) // it was just read
		if !slices.ContainsFunc(ca.IssuedIn(adminFile, data), revokedNow) {
			r.note("replaced the revoked certificate in %s with a new one", adminFile)
			return nil
		}
	}
	switch {
	case !slices.Contains(r.Users, "admin") || r.KeepNewest:
	case fileset.Exists(adminFile):
		r.note("the %s here was not changed; in the directory that has this cluster's, run: leasehold kubeconfig --user admin --group system:masters --force", adminFile)
	default:
		r.note("to create a new %s, run: leasehold kubeconfig%s --user admin --group system:masters", adminFile, r.placeFlags())
	}
	return nil
}

// deliverRevocations says how the nodes get a changed list.
func (d *Dir) deliverRevocations() error {
	if d.cluster == nil {
		d.note("the nodes do not have the new revocation list yet; copy %s to the --revocation-file of each node", d.revokedPath())
		return nil
	}
	return d.plan.deliver(updateBundle)
}

// checkNoCopyStaysValid returns an error if a lost copy of a target may have a certificate that list accepts. v0.7.0 did
// not record a renewal under another path, so a certificate with the same user and groups counts too.
func (r *Revocation) checkNoCopyStaysValid(list *revocation.List) error {
	removed := r.removedCAs()
	for _, file := range r.files {
		history := historyOf(file, r.known)
		for _, other := range r.known {
			alike := other.Name() == file.Name() && slices.Equal(other.Groups(), file.Groups())
			if other.Kind() != revocation.User || other.Status(list, removed) != "valid" || !alike && !hasCertificate(history, other) {
				continue
			}
			return fmt.Errorf("nothing was changed, because a copy of %q may have another valid certificate, such as %s\n"+
				"  - to revoke all certificates of the user, specify --user %s\n"+
				"  - to revoke only the one that is in the file now, specify its fingerprint %s",
				file.File, other.Fingerprint(), printable.ShellWord(file.Name()), file.Fingerprint())
		}
	}
	return nil
}

// revokeUser revokes by name and time, which includes certificates that were never recorded. Times have only seconds, so it adds the
// fingerprints that the time misses.
func (r *Revocation) revokeUser(user string) error {
	own := slices.DeleteFunc(slices.Clone(r.known), func(c ca.Record) bool { return c.Kind() != revocation.User || c.Name() != user })
	if file := r.tokenFileOf(user); file != "" && !r.KeepNewest && !r.Force {
		if len(own) == 0 {
			return fmt.Errorf("nothing was changed, because user %q has no recorded certificate; to withdraw the user's static token, delete its line in %s", user, file)
		}
		r.Incomplete = errors.Join(r.Incomplete, fmt.Errorf("user %q keeps access with a static token; delete its line in %s before you deliver the revocation", user, file))
	}
	if len(own) == 0 && (!r.Force || r.KeepNewest) {
		return fmt.Errorf("user %q has no recorded certificate, so nothing was changed\n"+
			"check the name with `leasehold pki list`. If the certificate was issued by another tool, or by Leasehold v0.4.0 or earlier, add --force (without --keep-newest)", user)
	}
	entries := []revocation.Entry{{Kind: revocation.User, Name: user, Before: time.Now().Add(-ca.Backdated).Truncate(time.Second)}}
	if r.KeepNewest {
		newest := own[len(own)-1]
		own, entries[0].Before = own[:len(own)-1], newest.Chain[0].NotBefore
		r.note("kept the newest certificate of %q, in %s", user, newest.File)
	}
	for _, c := range own {
		if !c.Chain[0].NotBefore.Before(entries[0].Before) {
			entries = append(entries, revocation.Entry{Name: c.Fingerprint()})
		}
	}
	r.note("revoked the certificates of user %q: %d found in --dir. Older certificates of this user are revoked too, even if --dir has no record of them", user, len(own))
	return r.addRevocations(entries, fmt.Sprintf("%q", user))
}

// tokenFileOf returns a file in configDir that gives a user a static token, or "".
func (d *Dir) tokenFileOf(user string) string {
	for _, id := range append([]string{""}, idsOf(cmp.Or(d.cluster, &Cluster{}).Nodes)...) {
		name := tokensFile
		if layer, err := d.sourceSettings(id); err == nil && layer.Has("token-auth-file") {
			name = layer.Value("token-auth-file")
		}
		data, _ := d.Out.Read(d.source(id, name)) // it is usually missing
		tokens, _, _ := auth.ReadTokens(data)     // a delivery rejects an invalid file
		if tokens.HasUser(user) {
			return d.source(id, name)
		}
	}
	return ""
}

func (r *Revocation) revokeOne(target string) error {
	fingerprint, ok := revocation.ParseFingerprint(target)
	found := slices.DeleteFunc(slices.Clone(r.known), func(c ca.Record) bool { return c.Fingerprint() != fingerprint })
	if !ok {
		data, err := r.Out.Read(target)
		if errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("%q is neither a file nor a SHA-256 fingerprint of 64 hex digits; to revoke a user's certificates by name, specify --user", target)
		}
		if err != nil {
			return err
		}
		if found = ca.IssuedIn(target, data); len(found) != 1 {
			return fmt.Errorf("%s must contain exactly one client or peer certificate, but has %d; specify --user or a fingerprint", target, len(found))
		}
		fingerprint = found[0].Fingerprint()
		if r.cluster != nil && found[0].Server != "" && !r.owns(found[0], r.known) {
			return fmt.Errorf("%q belongs to another cluster than %s, so nothing was changed\n"+
				"specify that cluster's --dir. To revoke the certificate in this cluster, specify its fingerprint %s", target, r.Place.Dir, fingerprint)
		}
		found[0].File = relative(".", target)
		r.files = append(r.files, found[0])
	}
	owner := "an unknown owner"
	if len(found) > 0 {
		if id := found[0].Name(); found[0].Kind() == revocation.Node && r.cluster != nil && slices.Contains(idsOf(r.cluster.retired), id) {
			return fmt.Errorf("nothing was changed, because node %s is retired; `%s` revokes it as soon as it is not a member", id, r.deliverCommand())
		}
		owner = fmt.Sprintf("%s %q", found[0].Kind(), found[0].Name())
		_, list, _ := r.revocations() // adding the entry reports an error
		removed := r.removedCAs()
		if slices.ContainsFunc(r.known, func(c ca.Record) bool {
			return c.Kind() == revocation.User && c.Name() == found[0].Name() && c.Fingerprint() != fingerprint && c.Status(list, removed) == "valid"
		}) {
			r.note("note: %s has other valid certificates; to revoke all of them, specify --user", owner)
		}
	}
	r.note("revoked the certificate %s of %s", fingerprint, owner)
	return r.addRevocations([]revocation.Entry{{Name: fingerprint}}, owner)
}

// checkNodes returns an error if the list would cut off a member, or all clients.
func (d *Dir) checkNodes(list *revocation.List) error {
	for _, node := range d.cluster.Nodes {
		for _, name := range []string{"peer.crt", "peer-ca.crt", "ca.crt"} {
			data, _ := d.Out.Read(d.kept(node, name)) // building the bundle reports an error
			if list.CheckPeer(ca.CertificatesIn(data)) != nil {
				return fmt.Errorf("%s cannot be revoked, because node %s uses it\n"+
					"remove the node with `leasehold init --remove`, or first replace the certificate with `leasehold pki renew` or `leasehold pki rotate`", d.kept(node, name), node.ID)
			}
		}
	}
	return nil
}

func (d *Dir) revokedPath() string { return filepath.Join(d.Place.Dir, bundle.RevokedFile) }

// readRevoked returns the list in --dir, in UTF-8 and with a final line end.
func (d *Dir) readRevoked() ([]byte, error) {
	data, err := d.Out.Read(d.revokedPath())
	if errors.Is(err, fs.ErrNotExist) {
		return []byte(revocation.Header), nil
	}
	if err != nil {
		return nil, err
	}
	if bytes.Contains(data, []byte("<<<<<<< ")) {
		return nil, fmt.Errorf("%s has a merge conflict; keep the lines of both sides, and delete the markers", d.revokedPath())
	}
	if _, err := revocation.Parse(data); err != nil {
		return nil, fmt.Errorf("%s: %w", d.revokedPath(), err)
	}
	text, err := textfile.Text(data)
	return []byte(strings.TrimSuffix(string(text), "\n") + "\n"), err
}

// revocations returns the nodes' --revocation-file: the list in --dir, and the retired nodes.
func (d *Dir) revocations() ([]byte, *revocation.List, error) {
	text, err := d.readRevoked()
	if err != nil {
		return nil, nil, err
	}
	for _, node := range cmp.Or(d.cluster, &Cluster{}).retired {
		text = fmt.Appendf(text, "%s # retired\n", revocation.Entry{Kind: revocation.Node, Name: node.ID})
	}
	list, err := revocation.Parse(text)
	if err == nil && d.cluster != nil {
		err = d.checkNodes(list)
	}
	return text, list, err
}

// narrowingComment marks an entry that was added only because a client got a certificate with fewer permissions.
const narrowingComment = "more permissions than the next certificate of"

// confirmNarrowings removes narrowingComment from all entries. The revocation of a lost file may rely on one of them.
func (d *Dir) confirmNarrowings() error {
	text, err := d.readRevoked()
	if marker := []byte(", " + narrowingComment + " "); bytes.Contains(text, marker) {
		d.Out.Put(d.revokedPath(), bytes.ReplaceAll(text, marker, []byte(", ")), 0o644)
	}
	return err
}

// dropNarrowing removes a fingerprint from the list if its entry has narrowingComment.
func (d *Dir) dropNarrowing(fingerprint string) error {
	text, err := d.readRevoked()
	if err != nil {
		return err
	}
	var kept []byte
	for line := range strings.Lines(string(text)) {
		_, comment, _ := strings.Cut(line, ", ") // after the date
		if !strings.HasPrefix(line, revocation.Entry{Name: fingerprint}.String()+" #") || !strings.HasPrefix(comment, narrowingComment) {
			kept = append(kept, line...)
		}
	}
	if len(kept) < len(text) {
		d.note("canceled the revocation of the certificate %s, because the new one has its permissions again", fingerprint)
		d.Out.Put(d.revokedPath(), kept, 0o644)
	}
	return nil
}

// addRevocations appends the entries that are new. comment must be one line.
func (d *Dir) addRevocations(entries []revocation.Entry, comment string) error {
	_, list, err := d.revocations()
	if err != nil {
		return err
	}
	text, err := d.readRevoked()
	for _, entry := range entries {
		if !list.Covers(entry) {
			text = fmt.Appendf(text, "%s # %s, %s\n", entry, time.Now().UTC().Format(time.DateOnly), comment)
		}
	}
	d.Out.Put(d.revokedPath(), text, 0o644)
	return err
}

// CheckNotRevoked returns an error if the nodes would reject a certificate that is about to be written.
func CheckNotRevoked(o *fileset.Set, dir string) error {
	d := Dir{Place: ca.Place{Dir: dir}}
	d.cluster, _ = ReadCluster(dir) // a certificate can be issued while these files are invalid
	_, list, _ := d.revocations()
	for _, file := range o.Files {
		for _, c := range ca.IssuedIn(file.Path, file.Data) {
			if c.Revoked(list) {
				return fmt.Errorf("the new certificate of %s %q would already be revoked, so nothing was changed\nuse another name, or check for these causes:\n"+
					"  - the clock of this machine is behind\n  - %s revokes the name\n  - %s marks a node of that name as retired", c.Kind(), c.Name(), d.revokedPath(), siteFile)
			}
		}
	}
	return nil
}

// List prints the certificates that have not expired.
func List(d *Dir, out io.Writer) error {
	all, err := d.records()
	if err != nil {
		return err
	}
	_, revoked, err := d.revocations()
	if err != nil {
		return err
	}
	removed, replaced := d.removedCAs(), replacedIn(all)
	table := tabwriter.NewWriter(out, 0, 0, 3, ' ', 0)
	fmt.Fprintln(table, "KIND\tNAME\tSTATUS\tISSUED\tEXPIRES\tFINGERPRINT\tGROUPS")
	for _, c := range all {
		cert, status := c.Chain[0], c.Status(revoked, removed)
		if status == "expired" && (replaced[c.Fingerprint()] || c.Revoked(revoked)) {
			continue
		}
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\t%s\t%s\n", c.Kind(), printable.Line(c.Name()), status, c.Time.Format(time.DateOnly),
			cert.NotAfter.Format(time.DateOnly), c.Fingerprint(), cmp.Or(printable.Line(strings.Join(cert.Subject.Organization, ",")), "-"))
	}
	return table.Flush()
}

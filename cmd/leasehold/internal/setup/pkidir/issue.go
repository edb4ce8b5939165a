package pkidir

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/cmd/internal/printable"
	"github.com/leasehold/leasehold/cmd/internal/revocation"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/fileset"
)

const (
	adminGroup = "system:masters"
	// everyone is a group that all users have. Naming it says that a user needs no other.
	everyone = "system:authenticated"
)

// Client is one run of kubeconfig or pki user, which issues the certificate of one client's file.
type Client struct {
	Dir
	Who     ca.Person
	Written []string // the client's files

	path     string      // of the kubeconfig or the certificate, relative to the working directory
	explicit bool        // the command names the permissions, so none are kept
	users    []ca.Record // of all users, oldest first
	revoked  *revocation.List
	former   *ca.Record // the certificate that the new one succeeds, or nil
	moved    bool       // former is known only from its record
	narrowed bool       // Out revokes earlier certificates
}

// RunPair adds base.crt and base.key.
func (c *Client) RunPair(ctx context.Context, base string) error {
	files := ca.KeyPairAt(base)
	c.explicit = len(c.Who.Groups) > 0
	if err := c.open(files.Cert); err != nil {
		return err
	}
	if err := c.findFormer(); err != nil {
		return err
	}
	cert, key, _, err := c.issue(ctx)
	if err != nil {
		return err
	}
	files.AddTo(&c.Out, cert, key)
	c.Written = []string{files.Key, files.Cert}
	return c.finish(cert)
}

func (c *Client) open(path string) (err error) {
	if err := c.Place.Validate(); err != nil {
		return err
	}
	if err := fileset.CheckRegular(path); err != nil { // reading a pipe would block
		return err
	}
	c.path = relative(".", path)
	c.Out.Force = c.Place.Force
	if !fileset.Exists(c.Place.Dir) { // the CA may be the operator's own
		return nil
	}
	if c.users, err = c.records(); err != nil {
		return err
	}
	c.users = slices.DeleteFunc(c.users, func(r ca.Record) bool { return r.Kind() != revocation.User })
	_, c.revoked, err = c.revocations()
	if c.isAdminFile() { // the administrator may need access to fix the list
		return nil
	}
	return err
}

func (c *Client) isAdminFile() bool { return isAdminFile(c.path, c.Who.User) }

func isAdminFile(path, user string) bool { return path == adminFile && user == "admin" }

func (c *Client) isValid(r ca.Record) bool { return r.Status(c.revoked, c.removedCAs()) == "valid" }

// own returns the user's records for this type of file, newest first.
func (c *Client) own() (own []ca.Record) {
	isPair := filepath.Ext(c.path) == ".crt"
	for _, r := range slices.Backward(c.users) {
		if r.Name() == c.Who.User && isPair == (r.Server == "") {
			own = append(own, r)
		}
	}
	return own
}

// findFormer sets former from the file or, if that was moved to its client, from the records. A moved file counts as
// existing while its certificate is valid: a second client with the same path would later get the same renewed file.
func (c *Client) findFormer() error {
	if fileset.Exists(c.path) && !c.Place.Force { // writing reports that
		return nil
	}
	for _, r := range ca.IssuedAt(c.path) {
		if c.cluster != nil && r.Server != "" && !c.owns(r, c.users) {
			return fmt.Errorf("%q belongs to another cluster than %s, so nothing was changed\n"+
				"specify that cluster's --dir, select another file with --out, or delete the file", c.path, c.Place.Dir)
		}
		if r.Name() == c.Who.User {
			c.former = &r
		}
	}
	if c.former != nil {
		return nil
	}
	c.moved = true
	for _, r := range c.users {
		if r.File == c.path && c.isValid(r) && !c.Place.Force {
			return fmt.Errorf("%q was already issued to user %q, and its certificate is still valid, so nothing was changed\n"+
				"  - for another client, select another file with --out\n"+
				"  - to renew that client's file, add --force", c.path, r.Name())
		}
	}
	own := c.own()
	if i := slices.IndexFunc(own, func(r ca.Record) bool { return r.File == c.path }); i >= 0 {
		c.former = &own[i]
		return nil
	}
	if !c.Place.Force || c.explicit || len(own) == 0 {
		return nil
	}
	c.former = &own[0]
	file := historyOf(*c.former, own)
	for _, r := range own {
		if !hasCertificate(file, r) {
			return fmt.Errorf("user %q has certificates in both %q and %q, so nothing was changed; %s",
				c.Who.User, c.former.File, r.File, selectFile)
		}
	}
	return nil
}

const selectFile = "select the file to renew with --out, or omit --force to create a new file"

// issue returns the new certificate and its key, and revokes the file's earlier certificates that grant more.
func (c *Client) issue(ctx context.Context) (cert, key []byte, by *ca.Authority, err error) {
	if by, err = c.Place.Clients(); err != nil {
		return nil, nil, nil, err
	}
	var validity *x509.Certificate
	if c.former != nil && c.Place.Force {
		validity = c.former.Chain[0]
		if !c.explicit {
			err = c.keepGroups(ctx, by)
		}
	}
	if err != nil {
		return nil, nil, nil, err
	}
	if cert, key, err = c.Place.IssueTo(c.Who, by, validity); err != nil {
		return nil, nil, nil, err
	}
	if err := c.undoNarrowing(ctx, by); err != nil {
		return nil, nil, nil, err
	}
	return cert, key, by, c.revokeWider()
}

// keepGroups gives the user the groups of the former certificate, unless that may have been revoked.
func (c *Client) keepGroups(ctx context.Context, by *ca.Authority) error {
	const remedy = "specify the permissions with --lock or --group (--group " + everyone + " if the user needs none)"
	revoked := c.former.Revoked(c.revoked)
	if !revoked && c.cluster != nil {
		onNodes, err := askRevocations(ctx, &c.Dir, by)
		if err != nil && !c.isAdminFile() {
			return fmt.Errorf("nothing was changed, because %w\nto renew without the nodes, %s; `leasehold pki list` shows the previous ones", err, remedy)
		}
		revoked = c.former.Revoked(onNodes)
	}
	if revoked {
		return fmt.Errorf("the certificate of user %q is revoked, so nothing was changed\nto give that user access again, %s", c.Who.User, remedy)
	}
	groups := c.former.Groups()
	if len(groups) == 0 {
		return nil
	}
	if c.former.Chain[0].CheckSignatureFrom(by.Cert) != nil {
		return fmt.Errorf("another CA signed the previous certificate, so its groups %q cannot be kept, and nothing was changed\n%s", groups, remedy)
	}
	c.Who.Groups = groups
	c.note("kept the groups of the previous certificate: %s (use --lock or --group to change them)", printable.Line(strings.Join(groups, ", ")))
	return nil
}

// grantsMore reports whether a valid certificate has a group or lock that the new one lacks.
func (c *Client) grantsMore(r ca.Record) bool { return c.isValid(r) && len(c.lostGroups(r)) > 0 }

func (c *Client) lostGroups(r ca.Record) []string {
	next := slices.Concat(c.Who.Groups, c.Who.Locks, []string{everyone})
	return slices.DeleteFunc(slices.Clone(r.Groups()), func(group string) bool { return slices.Contains(next, group) })
}

// undoNarrowing takes back the revocations that a mistaken run has prepared, if the new certificate has those permissions again and no
// node has the revocations yet. The clients that still use such a certificate then keep their Leases.
func (c *Client) undoNarrowing(ctx context.Context, by *ca.Authority) error {
	if c.former == nil || c.cluster == nil || !c.Place.Force {
		return nil
	}
	regained := slices.DeleteFunc(historyOf(*c.former, c.users), func(r ca.Record) bool {
		return !r.Revoked(c.revoked) || len(c.lostGroups(r)) > 0
	})
	if len(regained) == 0 {
		return nil
	}
	onNodes, err := askRevocations(ctx, &c.Dir, by)
	if err != nil { // the revocations stay
		return nil
	}
	for _, r := range regained {
		if r.Revoked(onNodes) {
			continue
		}
		if err := c.dropNarrowing(r.Fingerprint()); err != nil {
			return err
		}
	}
	return nil
}

// revokeWider revokes the file's earlier certificates that grant more than the new one.
func (c *Client) revokeWider() error {
	if !c.Place.Force {
		return nil
	}
	if c.former == nil {
		own := c.own()
		if i := slices.IndexFunc(own, c.grantsMore); i >= 0 {
			return fmt.Errorf("%q replaces no file of user %q, who would keep the permissions in %q, so nothing was changed; %s",
				c.path, c.Who.User, own[i].File, selectFile)
		}
		return nil
	}
	wider := slices.DeleteFunc(historyOf(*c.former, c.users), func(r ca.Record) bool { return !c.grantsMore(r) })
	if len(wider) == 0 {
		return nil
	}
	if err := c.checkAdminRemains(wider); err != nil {
		return err
	}
	c.narrowed = true
	var entries []revocation.Entry
	for _, r := range wider {
		entries = append(entries, revocation.Entry{Name: r.Fingerprint()})
		c.note("revoked the earlier certificate %s, because the new one lacks %s", r.Fingerprint(), printable.Line(strings.Join(c.lostGroups(r), ", ")))
	}
	c.note("copy %s to its clients before the nodes get the revocation, or those clients lose access", printable.Line(c.path))
	return c.addRevocations(entries, fmt.Sprintf("%s user %q", narrowingComment, c.Who.User))
}

// checkAdminRemains returns an error if revoking these certificates would lock out adminFile or the only administrator.
func (c *Client) checkAdminRemains(revoked []ca.Record) error {
	isAdmin := func(r ca.Record) bool { return slices.Contains(r.Groups(), adminGroup) && c.isValid(r) }
	if slices.Contains(c.Who.Groups, adminGroup) || !slices.ContainsFunc(revoked, isAdmin) {
		return nil
	}
	remains := slices.ContainsFunc(c.users, func(r ca.Record) bool { return isAdmin(r) && !hasCertificate(revoked, r) })
	if remains && !c.isAdminFile() {
		return nil
	}
	return fmt.Errorf("nothing was changed, because %q would lose the group %s, and you need it to administer the cluster\n"+
		"create a separate user for the reduced permissions, or add --group %[2]s", c.path, adminGroup)
}

// finish checks and records the new certificate, once its file is in Out with this content.
func (c *Client) finish(data []byte) error {
	if err := CheckNotRevoked(&c.Out, c.Place.Dir); err != nil {
		return err
	}
	issued := ca.IssuedIn(c.path, data)
	if len(issued) != 1 {
		return errors.New("--out: the name of a kubeconfig must not end in .tar or .bundle")
	}
	next := issued[0]
	if len(c.Who.Locks) > 0 || c.former != nil {
		c.note("the new certificate expires on %s; before then, renew it with --force", next.Chain[0].NotAfter.Format(time.DateOnly))
	}
	if c.former == nil {
		return nil
	}
	if c.former.Revoked(c.revoked) {
		c.note("the previous certificate of user %q is revoked; the new one gives that user access again", c.Who.User)
	} else if c.isValid(*c.former) && !c.grantsMore(*c.former) {
		c.note("the previous certificate stays valid until %s, unless you revoke it with `leasehold pki revoke`", c.former.Chain[0].NotAfter.Format(time.DateOnly))
	}
	if c.moved {
		if err := c.addSuccessor(next, *c.former); err != nil {
			return err
		}
	}
	if !c.narrowed {
		return nil
	}
	err := c.deliverRevocations()
	c.plan.lines = nil // standard output has only the names of the files
	return err
}

func namespaceOf(r ca.Record) string { return cmp.Or(r.Namespace, "default") }

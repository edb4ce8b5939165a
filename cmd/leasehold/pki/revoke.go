package pki

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/bundle"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/printable"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/revocation"
	"github.com/leasehold/leasehold/httpapi/textfile"
)

// revoking is one run of pki revoke.
type revoking struct {
	installation
	users             []string
	keepNewest, force bool
	known             []issued
}

func pkiRevokeCommand() *cobra.Command {
	r := revoking{installation: installation{place: pkiPlace{withoutPeers: true}}}
	command := &cobra.Command{
		Use:   "revoke [--user NAME] [FINGERPRINT | FILE]...",
		Short: "Revoke certificates",
		Long: `Revoke all certificates that a user has now, or single certificates. Specify a single one by its SHA-256 fingerprint, as in the audit log
or "leasehold pki list", or by a kubeconfig or PEM file that contains it. Certificates that you issue afterwards are valid.

The command adds them to revoked.txt in --dir, and prints the steps that deliver the list to the nodes. No restart is needed. To revoke the
certificates of a node, use "leasehold init --remove" or "leasehold init --replace".`,
		Example: `  # Revoke the certificates of alice
  leasehold pki revoke --user alice
  sh pki/deliver.sh

  # Revoke the older certificates of a user whose clients already have a new one
  leasehold pki revoke --user scheduler --keep-newest`,
		RunE: r.runE(func(_ *cobra.Command, args []string) error { return r.run(args) }),
	}
	flags := command.Flags()
	flags.StringArrayVar(&r.users, "user", nil, "name of a user whose certificates to revoke")
	flags.BoolVar(&r.keepNewest, "keep-newest", false, "with --user, keep the certificate that was issued last")
	flags.BoolVar(&r.force, "force", false, "accept a --user who has no recorded certificate")
	r.place.registerAuthorities(flags)
	return command
}

func (r *revoking) run(targets []string) (err error) {
	switch {
	case len(targets)+len(r.users) == 0 || slices.Contains(r.users, ""):
		return errors.New("specify --user NAME, a fingerprint or a file; leasehold pki list shows the certificates")
	case r.keepNewest && len(r.users) == 0:
		return errors.New("--keep-newest requires --user")
	}
	if r.known, err = r.records(); err != nil {
		return err
	}
	for _, user := range r.users {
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
	if r.site == nil {
		r.note("no node has changed yet; copy %s to the --revocation-file of each node", r.revokedPath())
		return nil
	}
	if admin := issuedAt(adminFile); len(admin) > 0 && admin[0].revoked(list) {
		if err := r.checkAdminStep(); err != nil {
			return err
		}
		r.step("# Replace the revoked certificate in %s.", adminFile)
		r.addAdminStep()
	} else if !exists(adminFile) && slices.Contains(r.users, "admin") && !r.keepNewest {
		r.note("to create a new %s, run: leasehold kubeconfig%s --user admin --group system:masters", adminFile, r.placeFlags())
	}
	return r.deliver(updateBundle)
}

// revokeUser revokes by name and time, which includes certificates that were never recorded. Times have only seconds, so it adds the
// fingerprints that the time misses.
func (r *revoking) revokeUser(user string) error {
	own := slices.DeleteFunc(slices.Clone(r.known), func(c issued) bool { return c.kind() != revocation.User || c.name() != user })
	if len(own) == 0 && (!r.force || r.keepNewest) {
		return fmt.Errorf("user %q has no recorded certificate, so nothing was changed; check the name with leasehold pki list, "+
			"or add --force if another tool or v0.4.0 or earlier issued it", user)
	}
	entries := []revocation.Entry{{Kind: revocation.User, Name: user, Before: time.Now().Add(-backdated).Truncate(time.Second)}}
	if r.keepNewest {
		newest := own[len(own)-1]
		own, entries[0].Before = own[:len(own)-1], newest.chain[0].NotBefore
		r.note("kept the newest certificate of %q, in %s", user, newest.File)
	}
	for _, c := range own {
		if !c.chain[0].NotBefore.Before(entries[0].Before) {
			entries = append(entries, revocation.Entry{Name: c.fingerprint()})
		}
	}
	r.note("revoked the certificates of user %q: %d recorded, and any earlier ones", user, len(own))
	return r.addRevocations(entries, fmt.Sprintf("%q", user))
}

func (r *revoking) revokeOne(target string) error {
	fingerprint, ok := revocation.ParseFingerprint(target)
	found := slices.DeleteFunc(slices.Clone(r.known), func(c issued) bool { return c.fingerprint() != fingerprint })
	if !ok {
		data, err := r.out.read(target)
		if errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("%q is neither a file nor a SHA-256 fingerprint of 64 hex digits; for a user, specify --user", target)
		}
		if err != nil {
			return err
		}
		if found = issuedIn(target, data); len(found) != 1 {
			return fmt.Errorf("%s must contain exactly one client or peer certificate, but has %d; specify --user or a fingerprint", target, len(found))
		}
		fingerprint = found[0].fingerprint()
	}
	owner := "an unknown owner"
	if len(found) > 0 {
		owner = fmt.Sprintf("%s %q", found[0].kind(), found[0].name())
		_, list, _ := r.revocations() // adding the entry reports an error
		removed := r.removedCAs()
		if slices.ContainsFunc(r.known, func(c issued) bool {
			return c.kind() == revocation.User && c.name() == found[0].name() && c.fingerprint() != fingerprint && c.status(list, removed) == "valid"
		}) {
			r.note("note: %s has other valid certificates; to revoke all of them, specify --user", owner)
		}
	}
	r.note("revoked the certificate %s of %s", fingerprint, owner)
	return r.addRevocations([]revocation.Entry{{Name: fingerprint}}, owner)
}

// checkNodes returns an error if the list would cut off a member, or all clients.
func (i *installation) checkNodes(list *revocation.List) error {
	for _, node := range i.site.Nodes {
		for _, name := range []string{"peer.crt", "peer-ca.crt", "ca.crt"} {
			data, _ := i.out.read(i.kept(node, name)) // building the bundle reports an error
			if list.CheckPeer(certificatesIn(data)) != nil {
				return fmt.Errorf("%s would be revoked, but node %s uses it; retire the node with leasehold init --remove, "+
					"or first replace the certificate with leasehold pki renew or leasehold pki rotate", i.kept(node, name), node.ID)
			}
		}
	}
	return nil
}

func (i *installation) revokedPath() string { return filepath.Join(i.place.dir, bundle.RevokedFile) }

// readRevoked returns the list in --dir, in UTF-8 and with a final line end.
func (i *installation) readRevoked() ([]byte, error) {
	data, err := i.out.read(i.revokedPath())
	if errors.Is(err, fs.ErrNotExist) {
		return []byte(revocation.Header), nil
	}
	if err != nil {
		return nil, err
	}
	if _, err := revocation.Parse(data); err != nil {
		return nil, fmt.Errorf("%s: %w", i.revokedPath(), err)
	}
	text, err := textfile.Text(data)
	return []byte(strings.TrimSuffix(string(text), "\n") + "\n"), err
}

// revocations returns the nodes' --revocation-file: the list in --dir, and the retired nodes.
func (i *installation) revocations() ([]byte, *revocation.List, error) {
	text, err := i.readRevoked()
	if err != nil {
		return nil, nil, err
	}
	for _, node := range cmp.Or(i.site, &site{}).retired {
		text = fmt.Appendf(text, "%s # retired\n", revocation.Entry{Kind: revocation.Node, Name: node.ID})
	}
	list, err := revocation.Parse(text)
	if err == nil && i.site != nil {
		err = i.checkNodes(list)
	}
	return text, list, err
}

// addRevocations appends the entries that are new. comment must be one line.
func (i *installation) addRevocations(entries []revocation.Entry, comment string) error {
	_, list, err := i.revocations()
	if err != nil {
		return err
	}
	text, err := i.readRevoked()
	for _, entry := range entries {
		if !list.Covers(entry) {
			text = fmt.Appendf(text, "%s # %s, %s\n", entry, time.Now().UTC().Format(time.DateOnly), comment)
		}
	}
	i.out.put(i.revokedPath(), text, 0o644)
	return err
}

// checkNotRevoked returns an error if the nodes would reject a certificate that is about to be written.
func (o *output) checkNotRevoked(dir string) error {
	i := installation{place: pkiPlace{dir: dir}}
	i.site, _ = readSite(dir) // a certificate can be issued while these files are invalid
	_, list, _ := i.revocations()
	for _, file := range o.files {
		for _, c := range issuedIn(file.path, file.data) {
			if c.revoked(list) {
				return fmt.Errorf("the new certificate of %s %q would already be revoked, so nothing was changed; use another name, "+
					"or check the clock, %s and the retired nodes in %s", c.kind(), c.name(), i.revokedPath(), siteFile)
			}
		}
	}
	return nil
}

func pkiListCommand() *cobra.Command {
	var i installation
	command := &cobra.Command{
		Use:   "list",
		Short: "List the issued certificates",
		Long: `List the client and peer certificates that were issued with --dir and have not expired, oldest first. For v0.4.0 and earlier, which kept
no record, it lists those in --dir and in the kubeconfigs of the working directory.`,
		Example: `  # List the certificates
  leasehold pki list`,
		Args: cobra.NoArgs,
		RunE: i.runE(func(cmd *cobra.Command, _ []string) error { return i.list(cmd.OutOrStdout()) }),
	}
	command.Flags().StringVar(&i.place.dir, "dir", "pki", dirUsage)
	return command
}

func (i *installation) list(out io.Writer) error {
	all, err := i.records()
	if err != nil {
		return err
	}
	_, revoked, err := i.revocations()
	if err != nil {
		return err
	}
	removed := i.removedCAs()
	table := tabwriter.NewWriter(out, 0, 0, 3, ' ', 0)
	fmt.Fprintln(table, "KIND\tNAME\tSTATUS\tISSUED\tEXPIRES\tFINGERPRINT\tGROUPS")
	for _, c := range all {
		cert, status := c.chain[0], c.status(revoked, removed)
		if status == "expired" {
			continue
		}
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\t%s\t%s\n", c.kind(), printable.Line(c.name()), status, c.Time.Format(time.DateOnly),
			cert.NotAfter.Format(time.DateOnly), c.fingerprint(), cmp.Or(printable.Line(strings.Join(cert.Subject.Organization, ",")), "-"))
	}
	if exists(i.script()) {
		i.note("warning: %s has not finished, so the nodes may not have these revocations yet", i.script())
	}
	return table.Flush()
}

// tellStillValid says that replacing a client's certificate has not revoked the former one, which may be nil.
func (p *pkiPlace) tellStillValid(former *x509.Certificate, out io.Writer) {
	_, list, _ := (&installation{place: *p}).revocations() // it only selects a message
	if former != nil && time.Now().Before(former.NotAfter) && list.CheckClient([]*x509.Certificate{former}) == nil {
		fmt.Fprintf(out, "the previous certificate stays valid until %s, unless you revoke it with leasehold pki revoke\n", former.NotAfter.Format(time.DateOnly))
	}
}

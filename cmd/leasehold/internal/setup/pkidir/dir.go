package pkidir

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/term"

	"github.com/leasehold/leasehold/cmd/internal/printable"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/bundle"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/fileset"
)

// Dir is the directory of init, during one run of a command that changes it or builds bundles from it.
type Dir struct {
	Place ca.Place
	Out   fileset.Set
	Check bundle.Checker // validates each bundle, unless it is nil; config install always does

	cluster *Cluster // nil if init has recorded none
	notes   []string // for standard error, once the files are written
	plan    plan
	// onlyCertificates makes bundles ignore the settings, which someone may be editing.
	onlyCertificates bool
	// ignoresGitError builds bundles although git has failed. Only their revocations may be installed.
	ignoresGitError bool
	misplaced       error // set while bundles are built; it stops a delivery of anything but revocations
	git             func() *checkout
	byInit          bool // see IgnoreSecrets
}

// Update opens the directory, calls prepare, and then writes all files. Only one such command at a time uses --dir.
func (d *Dir) Update(stdout, stderr io.Writer, prepare func() error) (err error) {
	d.plan, d.git = plan{Dir: d}, sync.OnceValue(d.readCheckout)
	if dir, err := os.Open(d.Place.Dir + "/."); err == nil {
		defer dir.Close()
		_ = syscall.Flock(int(dir.Fd()), syscall.LOCK_EX) // some network file systems cannot lock a directory
	}
	if d.cluster, err = ReadCluster(d.Place.Dir); err != nil {
		return err
	}
	if err := prepare(); err != nil {
		return err
	}
	if err := IgnoreSecrets(&d.Out, d.Place.Dir, d.byInit); err != nil {
		return err
	}
	if err := WriteAndRecord(&d.Out, d.Place.Dir); err != nil {
		return err
	}
	d.printNotes(stderr)
	if file, ok := stdout.(*os.File); !ok || !term.IsTerminal(int(file.Fd())) || !d.plan.needsDelivery { // a reader needs only the next line
		for _, line := range d.plan.lines {
			fmt.Fprintln(stdout, line)
		}
	}
	if d.plan.needsDelivery {
		fmt.Fprintln(stderr, "no host has changed yet; run:", d.deliverCommand())
	}
	return nil
}

// requireSource returns an error unless --dir has the nodes and their settings.
func (d *Dir) requireSource() error {
	if d.cluster == nil {
		return errNoSite(d.Place.Dir)
	}
	if !d.adopted() {
		return fmt.Errorf("%s does not exist, so the settings are still only on the hosts; run `leasehold config adopt` first to import them", d.source("serve.yaml"))
	}
	return nil
}

// recallKubeadm returns kubeadm's directory as for the first nodes, unless the flag is given. cluster.yaml omits the default.
func (d *Dir) recallKubeadm(given string) string {
	dir := cmp.Or(given, d.cluster.Kubeadm)
	if dir == "" && slices.ContainsFunc(d.cluster.Nodes, d.hasEtcdPort) {
		return KubeadmPKI
	}
	return dir
}

func (d *Dir) addSite() error {
	noted, err := d.cluster.encode()
	d.Out.Put(filepath.Join(d.Place.Dir, siteFile), noted, 0o644)
	return err
}

func (d *Dir) note(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); text != "" && !slices.Contains(d.notes, text) {
		d.notes = append(d.notes, text)
	}
}

func (d *Dir) printNotes(stderr io.Writer) {
	for _, note := range d.notes {
		fmt.Fprintln(stderr, printable.Lines(note))
	}
}

// kept returns where --dir has the certificate or key that a node has under name.
func (d *Dir) kept(node Node, name string) string {
	if base, ok := strings.CutPrefix(name, "etcd/"); ok {
		return filepath.Join(d.Place.Dir, "etcd-"+node.ID, base)
	}
	return filepath.Join(d.Place.Dir, node.ID, name)
}

func (d *Dir) hasEtcdPort(node Node) bool {
	return d.Out.Has(d.kept(node, "etcd/server.crt"))
}

func (d *Dir) dirFlag() string {
	if d.Place.Dir == "pki" {
		return ""
	}
	return " --dir " + printable.ShellWord(d.Place.Dir)
}

func (d *Dir) deliverCommand() string { return "leasehold config deliver" + d.dirFlag() }

// placeFlags returns the flags by which leasehold kubeconfig finds the CA, each after a space.
func (d *Dir) placeFlags() string {
	if d.Place.CA.Cert == "" {
		return d.dirFlag()
	}
	return d.dirFlag() + " --ca-cert " + printable.ShellWord(d.Place.CA.Cert) + " --ca-key " + printable.ShellWord(d.Place.CA.Key)
}

func (d *Dir) newAuthority(files ca.KeyPair, name string) (*ca.Authority, error) {
	cert, key, err := ca.NewAuthority(name, max(ca.AuthorityDays, d.Place.Days+1), time.Now())
	if err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return nil, err
	}
	files.AddTo(&d.Out, cert, key)
	return ca.AuthorityOf(files, &pair, cert)
}

package pki

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/bundle"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/printable"
)

// installation is one run of a command that changes the directory of init, or builds bundles from it.
type installation struct {
	place     pkiPlace
	balancers []string
	kubeadm   string // kubeadm's directory of certificates, or ""
	noPackage bool
	join      bool
	replace   string         // ID of a node
	remove    string         // likewise
	prefer    string         // see adoption
	check     bundle.Checker // validates each bundle, unless it is nil; config install always does

	site    *site      // nil if init has recorded none
	members []siteNode // those of site that were there before
	former  *siteNode  // the one that is replaced or removed, or nil; it is in neither site.Nodes nor members
	trusted *separation
	out     output
	notes   []string // for standard error, once the files are written
	steps   []string // shell commands and comments, for standard output
	spent   []string // bundles that deliver.sh installs and deletes; without any, there is no such script
	adopts  bool     // the steps create the bundles by an adoption
}

// runE returns a command's function, which calls prepare and then writes all files. Only one such command at a time uses --dir.
func (i *installation) runE(prepare func(cmd *cobra.Command, args []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) (err error) {
		if dir, err := os.Open(i.place.dir + "/."); err == nil {
			defer dir.Close()
			_ = syscall.Flock(int(dir.Fd()), syscall.LOCK_EX) // some network file systems cannot lock a directory
		}
		if i.site, err = readSite(i.place.dir); err != nil {
			return err
		}
		if err := prepare(cmd, args); err != nil {
			return err
		}
		if len(i.spent) > 0 {
			i.addScript()
		}
		if err := i.out.writeAndRecord(i.place.dir, cmd.ErrOrStderr()); err != nil {
			return err
		}
		for _, note := range i.notes {
			fmt.Fprintln(cmd.ErrOrStderr(), printable.Lines(note))
		}
		for _, step := range i.steps {
			fmt.Fprintln(cmd.OutOrStdout(), step)
		}
		if len(i.spent) > 0 {
			fmt.Fprintln(cmd.ErrOrStderr(), "no host has changed yet; to run these steps: sh", printable.ShellWord(i.script()))
		}
		return nil
	}
}

// requireSource returns an error unless --dir has the nodes and their settings.
func (i *installation) requireSource() error {
	if i.site == nil {
		return errNoSite(i.place.dir)
	}
	if !i.adopted() {
		return fmt.Errorf("%s does not exist, so the settings are still only on the hosts; run leasehold config adopt first", i.source("serve.yaml"))
	}
	return nil
}

// recallKubeadm sets kubeadm as for the first nodes, unless the flag is given. The site does not note the default, so that v0.3.1 can read it.
func (i *installation) recallKubeadm() {
	i.kubeadm = cmp.Or(i.kubeadm, i.site.Kubeadm)
	if i.kubeadm == "" && slices.ContainsFunc(i.site.Nodes, i.hasEtcdPort) {
		i.kubeadm = kubeadmPKI
	}
}

func (i *installation) addSite() error {
	noted, err := i.site.encode()
	i.out.put(filepath.Join(i.place.dir, siteFile), noted, 0o644)
	return err
}

func (i *installation) note(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); text != "" && !slices.Contains(i.notes, text) {
		i.notes = append(i.notes, text)
	}
}

// step adds a line of a shell script. Comments must have no quotes, lone brackets or operators: an interactive zsh does not take them
// for comments.
func (i *installation) step(format string, args ...any) {
	i.steps = append(i.steps, fmt.Sprintf(format, args...))
}

package pkidir

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/leasehold/leasehold/cmd/internal/printable"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/fileset"
)

// deliver adds a bundle for each node, and the steps that install them.
func (p *plan) deliver(kind string) error {
	if err := p.addUpdates(kind, p.cluster.Nodes); err != nil {
		return err
	}
	p.addDeliverySteps(kind)
	return nil
}

// addUpdates adds the bundles for configured hosts, or else the steps that adopt their settings and create the bundles.
func (p *plan) addUpdates(kind string, nodes []Node) error {
	if p.adopted() {
		return p.bundles().addBundles(kind, nodes...)
	}
	p.note("--dir has no copy of the hosts' configuration yet, so `leasehold config deliver` will first import it from the hosts. Each host needs the same version of leasehold as this machine")
	p.addAdoptionSteps(nodes, "")
	return nil
}

func (p *plan) addAdoptionSteps(nodes []Node, preferred string) {
	p.comment("Copy the settings of each host to this machine, and import them.")
	p.run("find . -maxdepth 1 -name '*%s' -delete", hostExport)
	for _, node := range nodes {
		p.add(fetchExport{node})
	}
	prefer := ""
	if preferred != "" {
		prefer = " --prefer " + printable.ShellWord(preferred)
	}
	p.run("leasehold config adopt%s%s ./*%s", p.dirFlag(), prefer, hostExport)
	p.run("rm ./*%s", hostExport)
}

func (p *plan) addDeliverySteps(kind string) {
	p.comment("Check each bundle on its host, show the changes, and install the bundles. The output says if a restart is needed.")
	p.addDelivery(deliverToHosts{}, kind, p.cluster.Nodes)
	p.run("%s", p.statusCommand())
}

// addDelivery adds a step that delivers the bundles of nodes too, and marks them as spent.
func (p *plan) addDelivery(s deliverToHosts, kind string, nodes []Node) {
	var bundles []string
	for _, node := range nodes {
		bundles = append(bundles, node.fileName(kind))
	}
	s.dirFlag, s.bundles = p.dirFlag(), append(bundles, s.bundles...)
	p.spent = append(p.spent, s.bundles...)
	p.add(s)
}

func (p *plan) statusCommand() string { return "leasehold status" + p.adminFlag() + " --wait 1m" }

// adminFlag selects the default kubeconfig if the administrator has moved adminFile.
func (d *Dir) adminFlag() string {
	if d.Out.Has(adminFile) {
		return " --kubeconfig " + adminFile
	}
	return ""
}

// memberScripts returns the scripts of unfinished changes of the members. Each change has its own besides deliver.sh, which the next
// command replaces.
func (d *Dir) memberScripts() (paths []string) {
	entries, _ := os.ReadDir(d.Place.Dir) // writing reports an error
	for _, entry := range entries {
		if match, _ := filepath.Match("members*.sh", entry.Name()); match {
			paths = append(paths, filepath.Join(d.Place.Dir, entry.Name()))
		}
	}
	return paths
}

// freeMemberScript returns a name for one more.
func (p *plan) freeMemberScript() string {
	path := filepath.Join(p.Place.Dir, "members.sh")
	for n := 2; p.Out.Has(path) || path == p.memberScript; n++ {
		path = filepath.Join(p.Place.Dir, fmt.Sprintf("members-%d.sh", n))
	}
	return path
}

// keepUnfinished warns of other changes of the members. v0.5.0 marked such a deliver.sh with a comment, and did not save it in advance.
func (p *plan) keepUnfinished() {
	unfinished := p.memberScripts()
	if script, _ := p.Out.Read(p.script()); strings.Contains(string(script), "# These steps change the members.\n") && fileset.Exists(p.previousSite()) {
		saved := p.freeMemberScript()
		p.Out.Put(saved, []byte(strings.TrimSuffix(string(script), printable.ShellWord(p.script())+"\n")+printable.ShellWord(saved)+"\n"), 0o700)
		unfinished = append(unfinished, saved)
	}
	for _, path := range unfinished {
		finish := "sh " + printable.ShellWord(path)
		if script, _ := p.Out.Read(path); memberFlag.Match(script) {
			finish = p.deliverCommand()
		}
		p.note("warning: an earlier membership change by `leasehold init` has not finished\n  - if you have undone that change, delete %s\n  - otherwise, finish it with: %s", printable.ShellWord(path), finish)
	}
}

// addScript saves the steps.
func (p *plan) addScript() {
	p.keepUnfinished()
	for _, path := range []string{p.script(), p.memberScript} {
		if path != "" {
			p.Out.Put(path, p.scriptAt(path), 0o700)
		}
	}
}

// scriptAt returns the steps as a script that passes its arguments to config deliver. Once it has succeeded, it deletes the bundles, because
// they contain keys, and itself.
func (p *plan) scriptAt(path string) []byte {
	here, _ := filepath.Abs(".") // it fails only without a working directory
	steps := []step{localCommand("set -e"), localCommand("cd " + printable.ShellWord(here))}
	for _, s := range p.steps {
		if delivery, ok := s.(deliverToHosts); ok {
			steps = append(steps, previewOnly(delivery))
		}
	}
	steps = append(append(steps, p.steps...), localCommand("rm -f -- "+strings.Join(p.spent, " ")+" "+printable.ShellWord(path)))
	return []byte("#!/bin/sh\n" + strings.Join(render(p.cluster, steps, ` "$@"`), "\n") + "\n")
}

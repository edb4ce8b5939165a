package pkidir

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/cluster"
)

// A command that needs more than new bundles saves its steps as a script. config deliver without arguments does that work too. It takes only
// the IDs from a script and never runs it, because the directory may have been copied or moved.

var (
	memberFlag = regexp.MustCompile(` --(add|remove) ([a-z0-9.-]+)`)
	adoptStep  = regexp.MustCompile(`(?m)^leasehold config adopt.*?(?: --prefer (\S+))? \./\*`)
)

// installScript exists from init until the first successful delivery.
func (d *Dir) installScript() string { return filepath.Join(d.Place.Dir, "install.sh") }

// adoptPending runs the steps of config adopt, if they are the last that were saved. rebuilt is set after those of init --adopt.
func (d *Delivery) adoptPending(ctx context.Context, stdin io.Reader, stdout, stderr io.Writer) (rebuilt bool, err error) {
	script, _ := d.Out.Read(d.script()) // it is usually missing
	step := adoptStep.FindStringSubmatch(string(script))
	if step == nil || d.DryRun {
		return false, nil
	}
	hosts, err := ReadCluster(d.Place.Dir)
	if rebuilt = hosts == nil && err == nil; rebuilt {
		hosts, err = d.hostsToAdopt()
	}
	if err != nil {
		return false, err
	}
	p := plan{Dir: &d.Dir}
	p.addAdoptionSteps(hosts.Nodes, step[1])
	command := exec.CommandContext(ctx, "sh", "-ec", strings.Join(render(hosts, p.steps, ""), "\n"))
	command.Stdin, command.Stdout, command.Stderr = stdin, stdout, stderr
	if err := command.Run(); err != nil {
		return false, fmt.Errorf("no host was changed, because importing the hosts' settings failed (%w); to skip the import, delete %s", err, d.script())
	}
	return rebuilt, os.Remove(d.script()) // or a later delivery would overrule newer changes on the hosts
}

// takeMemberChanges sets Add and Remove from the unfinished runs of init, and returns their scripts. A node that has joined is not new.
func (c *runningCluster) takeMemberChanges(ctx context.Context) (scripts []string) {
	var added, removed []string
	if c.Out.Has(c.installScript()) && len(c.cluster.retired) == 0 {
		added = strings.Split(c.cluster.list(func(node Node) string { return node.ID }), ",")
	}
	for _, path := range c.memberScripts() {
		script, _ := c.Out.Read(path)                                               // an empty one changes nothing
		for _, flag := range memberFlag.FindAllStringSubmatch(string(script), -1) { // a script of v0.5.0 has none, and stays
			scripts = append(scripts, path, c.previousSite())
			switch id := flag[2]; {
			case flag[1] == "add" && c.cluster.node(id) != nil:
				added = append(added, id)
			case flag[1] == "remove" && c.cluster.node(id) == nil && c.cluster.knows(id):
				removed = append(removed, id)
			}
		}
	}
	if len(added)+len(removed) == 0 {
		return scripts
	}
	members, _ := c.members(ctx) // a new cluster has none
	isMember := func(id string) bool {
		return slices.ContainsFunc(members, func(m cluster.MemberStatus) bool { return m.ID == id && m.Role != "awaited" })
	}
	if c.Add = slices.DeleteFunc(added, isMember); len(removed) > 0 { // each delivery removes one
		c.Delivery.Remove = removed[max(0, slices.IndexFunc(removed, isMember))]
	}
	return scripts
}

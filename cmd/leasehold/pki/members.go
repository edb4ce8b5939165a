package pki

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
)

// plan sets site and members.
func (i *installation) plan(hosts []string) (err error) {
	if len(hosts) == 0 {
		return errors.New("no hosts specified; for example: leasehold init host1 host2 host3")
	}
	if i.place.dir == "" {
		return errors.New("--dir must not be empty")
	}
	replacing := i.place.flags.Changed("replace")
	if replacing && len(hosts) > 1 {
		return errors.New("--replace takes exactly one host; replace one node at a time")
	}
	i.join = i.join || replacing
	switch {
	case i.join && i.site == nil:
		return errNoSite(i.place.dir)
	case i.join && (len(i.balancers) > 0 || i.noPackage && !i.site.NoPackage):
		return fmt.Errorf("--name and --no-package cannot be used with --join, which reads them from %s", filepath.Join(i.place.dir, siteFile))
	case i.join:
		if len(i.site.Nodes) == 1 { // or it could bootstrap a second cluster if it lost its data
			i.site.Nodes[0].Joined = true
		}
		i.members = slices.Clone(i.site.Nodes)
		i.recallKubeadm()
	case i.site != nil || hasNodes(i.place.dir):
		return fmt.Errorf("%s already belongs to a cluster, so nothing was changed; use --join to add a node, --replace to replace one, "+
			"leasehold pki bundle to re-create a lost bundle, or another directory for a second cluster", i.place.dir)
	default:
		i.site = &site{NoPackage: i.noPackage}
	}
	if i.kubeadm != "" && i.site.NoPackage {
		return errors.New("--kubeadm cannot be used with --no-package, because it needs the package's systemd services")
	}
	if i.site.Kubeadm = ""; i.kubeadm != "" && i.kubeadm != kubeadmPKI {
		if i.site.Kubeadm, err = filepath.Abs(i.kubeadm); err != nil {
			return fmt.Errorf("--kubeadm: %w", err)
		}
	}
	for _, text := range i.balancers {
		at, err := parseAddress(text, proxyPort)
		if err != nil {
			return fmt.Errorf("--name: %w", err)
		}
		i.site.Balancers = append(i.site.Balancers, at)
	}
	if replacing {
		former, others, err := i.site.split(i.replace, i.place.dir)
		if err != nil {
			return fmt.Errorf("--replace: %w", err)
		}
		if len(others) == 0 {
			return fmt.Errorf("--replace: %s is the only node, so there is no cluster to join; see leasehold snapshot restore", former.ID)
		}
		i.former, i.members = &former, others
		i.retireFormer()
	}
	if count := len(i.members) + len(hosts); count > maxNodes {
		return fmt.Errorf("too many hosts (%d): specify at most %d, usually 3 or 5", count, maxNodes)
	}
	for _, text := range hosts {
		if err := i.addHost(text); err != nil {
			return err
		}
	}
	return i.site.validate()
}

func (i *installation) addHost(text string) error {
	user, at, err := parseHost(text)
	if err != nil {
		return err
	}
	for _, member := range i.members {
		if member.API.sameHost(at) && (member.API.port == at.port || !i.site.NoPackage) {
			if exists(i.previousSite()) && exists(i.script()) && member.Joined {
				return fmt.Errorf("%s is already node %s, and the last change has not finished: run sh %s, or undo it by renaming %s to %s",
					member.API, member.ID, i.script(), i.previousSite(), siteFile)
			}
			return fmt.Errorf("%s is already node %s: if it was reinstalled or lost its data, use --replace %[2]s; "+
				"if only its bundle is lost, see leasehold pki bundle --help", member.API, member.ID)
		}
	}
	if i.former != nil && i.former.API.sameHost(at) {
		user = cmp.Or(user, i.former.SSHUser)
	}
	i.site.add(user, at, i.join, i.place.dir)
	if i.former != nil && i.former.API == at {
		i.site.Nodes[len(i.site.Nodes)-1].Peer = i.former.Peer
	}
	return nil
}

// hasNodes reports whether dir has the certificates of a node. A second cluster of its peer authority could pose as the first.
func hasNodes(dir string) bool {
	entries, _ := os.ReadDir(dir) // writing reports a directory that cannot be used
	return slices.ContainsFunc(entries, func(entry os.DirEntry) bool { return exists(filepath.Join(dir, entry.Name(), "peer.crt")) })
}

func (i *installation) removeNode(hosts []string) error {
	switch {
	case len(hosts) > 0 || i.join || i.replace != "":
		return errors.New("--remove takes no host, and cannot be used with --join or --replace")
	case i.site == nil:
		return errNoSite(i.place.dir)
	}
	former, others, err := i.site.split(i.remove, i.place.dir)
	if err != nil {
		return fmt.Errorf("--remove: %w", err)
	}
	if len(others) == 0 {
		return fmt.Errorf("--remove: %s is the only node", former.ID)
	}
	if err := i.checkAdminStep(); err != nil {
		return err
	}
	i.former, i.members = &former, others
	i.retireFormer()
	i.tell(nil)
	return errors.Join(i.addSite(), i.addChangeSteps(nil))
}

func (i *installation) retireFormer() {
	i.site.node(i.former.ID).Retired = true
	i.site.setRetiredAside()
}

// inheritSettings gives a node the own settings of the one that it replaces on the same host.
func (i *installation) inheritSettings(node siteNode) error {
	if i.former == nil {
		return nil
	}
	names, err := i.out.list(i.source(i.former.ID))
	if node.API != i.former.API && len(names) > 0 {
		i.note("warning: %s does not get the settings in %s", node.ID, i.source(i.former.ID))
		return err
	}
	for _, name := range names {
		data, err := i.out.read(i.source(i.former.ID, name))
		if err != nil {
			return err
		}
		i.out.files = append(i.out.files, outputFile{i.source(node.ID, name), data, 0o600})
	}
	return err
}

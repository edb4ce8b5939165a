package kubernetes

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Annotations of the ConfigMap kubeadm-config, which kubeadm upgrade keeps.
const (
	// replacedNote holds the overrides that --replace-override has replaced, for --undo.
	replacedNote = "leasehold/replaced-overrides"
	// addressNote holds Leasehold's address if isLeasehold would not recognize it otherwise.
	addressNote = "leasehold/address"
)

const (
	group      = "coordination.k8s.io/"
	leases     = group + "leases"
	candidates = group + "leasecandidates"
	wholeGroup = group + "*"
)

// editOverrides returns the entries of --etcd-servers-overrides with Leasehold's first, or without it, and updates notes.
//
// An entry that names another etcd is a shard. kube-apiservers that disagree on where the Leases are elect two leaders, so such an entry
// is replaced only on request, and comes back with --undo.
func (o override) editOverrides(current []string, servers string, notes map[string]string) ([]string, error) {
	var kept, shards []string
	for _, entry := range current {
		resource, at, _ := strings.Cut(entry, "#")
		switch {
		case !strings.HasPrefix(resource, group):
			kept = append(kept, entry)
		case at == servers || at == notes[addressNote] || isLeasehold(at):
		case resource == leases || resource == wholeGroup || resource == candidates && o.candidates && !o.undo:
			shards = append(shards, entry)
		default:
			kept = append(kept, entry)
		}
	}
	shard := strings.Join(shards, ",")
	replaced := append(slices.DeleteFunc(entriesOf(notes[replacedNote]), func(noted string) bool {
		resource, _, _ := strings.Cut(noted, "#")
		return strings.Contains(shard, resource+"#")
	}), shards...)
	delete(notes, addressNote)
	delete(notes, replacedNote)
	switch {
	case shard != "" && o.undo:
		return nil, fmt.Errorf("the --etcd-servers-overrides entry %.300q was not removed, because its URL is not the one expected for Leasehold.\n"+
			"If the entry points to etcd rather than Leasehold, there is nothing to undo.\nIf the entry points to Leasehold, repeat this command with the entry's URL as --address", shard)
	case shard != "" && !o.replace:
		return nil, fmt.Errorf("kube-apiserver already has the override %.300q in --etcd-servers-overrides.\n"+
			"If the override points to Leasehold, repeat this command with the override's URL as --address.\nIf the override points to a separate etcd for Leases:\n"+
			"  1. Set the nodes' --move-etcd-endpoints to that etcd.\n  2. Run `leasehold move start`.\n  3. Repeat this command with --replace-override", shard)
	case o.replace && !o.undo && len(replaced) == 0:
		return nil, errors.New("--replace-override: kubeadm-config has no override for Leases. If kube-apiserver's manifests have such an override, add it to kubeadm-config first, so that --undo can restore it")
	case o.undo:
		return slices.Concat(replaced, kept), nil
	}
	for _, entry := range replaced {
		if !o.candidates && !strings.HasPrefix(entry, leases+"#") {
			return nil, fmt.Errorf("the --etcd-servers-overrides entry %.300q includes LeaseCandidates: add --lease-candidates to this command and to `leasehold move start`", entry)
		}
	}
	if len(replaced) > 0 {
		notes[replacedNote] = strings.Join(replaced, ",")
	}
	if !isLeasehold(servers) {
		notes[addressNote] = servers
	}
	return slices.Concat([]string{o.entry(servers)}, kept), nil
}

// isLeasehold reports whether all servers of an override have one of Leasehold's usual ports.
func isLeasehold(servers string) bool {
	for server := range strings.SplitSeq(servers, ";") {
		if !strings.HasSuffix(server, ":7642") && !strings.HasSuffix(server, ":7643") {
			return false
		}
	}
	return true
}

// entriesOf returns the entries of comma-separated lists.
func entriesOf(lists ...string) []string {
	return strings.FieldsFunc(strings.Join(lists, ","), func(r rune) bool { return r == ',' })
}

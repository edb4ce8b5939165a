package serve

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/admin"
	"github.com/leasehold/leasehold/httpapi/wallclock"
)

// settings is what all nodes of a cluster should have in common. The keys of Digest and Values are flags.
type settings struct {
	Time time.Time `json:"time"`
	// Digest describes the loaded files that control access. A missing key counts as a difference, also in v0.4.0.
	Digest map[string]string `json:"digest"`
	// Values is compared only between nodes that have the key, so that a version can add keys. v0.4.0 sends none.
	Values map[string]string `json:"values,omitempty"`
	// IssuerKeys says for each issuer's URL whether the node has keys. v0.4.0 sends none.
	IssuerKeys map[string]bool `json:"issuerKeys,omitempty"`
	EtcdPort   bool            `json:"etcdPort,omitempty"`
}

// peerCAFlag is the only key of settings.Values that has a file's digest.
const peerCAFlag = "peer-ca-file"

var (
	// accessFlags decide, with the files in settings.Digest, whom a node accepts.
	accessFlags = []string{
		"anonymous-auth", "authorization-kubeconfig", "etcd-client-names", "shared-ca", "tls-min-version",
		"requestheader-allowed-names", "requestheader-username-headers", "requestheader-uid-headers",
		"requestheader-group-headers", "requestheader-extra-headers-prefix",
	}
	// behaviorFlags are the other shared flags. Limits that depend on a machine's size are not among them.
	behaviorFlags = []string{
		"audit-log-path", "backup-dir", "backup-interval", "backup-retain", "collect-expired", "collect-expired-dry-run",
		"authorization-webhook-cache-authorized-ttl", "authorization-webhook-cache-unauthorized-ttl",
		"coordinated-leader-election", "election-timeout", "etcd-prefix", "feature-gates", "history-age", "lenient-microtime",
		"prefer-http2", "publish-identity",
	}
)

// sharedValues returns the values of the shared flags, in a form that is equal if their effect is.
func (c *Config) sharedValues() map[string]string {
	values := make(map[string]string)
	if c.flags == nil {
		return values
	}
	for _, flag := range slices.Concat(accessFlags, behaviorFlags) {
		value := c.flags.Lookup(flag).Value.String()
		switch flag {
		case "audit-log-path", "authorization-kubeconfig", "backup-dir":
			value = strconv.FormatBool(value != "")
		case "etcd-client-names", "requestheader-allowed-names":
			value = strings.Join(slices.Sorted(strings.SplitSeq(value, ",")), ",")
		case "feature-gates":
			off := func(gate string) bool { return gate == gateAllAlpha || !c.FeatureGates.enabled(gate) }
			value = strings.Join(slices.DeleteFunc(slices.Clone(knownGates), off), ",")
		}
		values[flag] = value
	}
	return values
}

func (a *account) settings() settings {
	own := settings{Digest: a.who.inForce(), Values: map[string]string{peerCAFlag: a.keeper.PeerDigest()}, EtcdPort: a.etcdPort}
	delete(own.Digest, "authorization-kubeconfig") // each node may have its own credentials and its own kube-apiserver
	maps.Copy(own.Digest, a.keeper.Digests())
	maps.Copy(own.Values, a.shared)
	own.IssuerKeys = make(map[string]bool)
	for url, err := range a.who.issuers.Health() {
		own.IssuerKeys[url] = err == nil
	}
	own.Time = wallclock.Now()
	return own
}

// differences returns the flags in which nodes differ, in order. The keys of nodes are IDs.
func differences(nodes map[string]settings) (all []admin.Difference) {
	inDigest := make(map[string]bool) // has every flag
	for _, node := range nodes {
		for flag := range node.Values {
			inDigest[flag] = false
		}
		for flag := range node.Digest {
			inDigest[flag] = true
		}
	}
	for _, flag := range slices.Sorted(maps.Keys(inDigest)) {
		byValue := make(map[string][]string)
		for _, id := range slices.Sorted(maps.Keys(nodes)) {
			value, reported := nodes[id].Values[flag]
			if inDigest[flag] {
				value, reported = nodes[id].Digest[flag], true
			}
			if reported {
				byValue[value] = append(byValue[value], id)
			}
		}
		if len(byValue) < 2 {
			continue
		}
		all = append(all, admin.Difference{
			Flag: flag, Files: inDigest[flag] || flag == peerCAFlag, Access: inDigest[flag] || slices.Contains(accessFlags, flag),
			Groups: slices.SortedFunc(maps.Values(byValue), func(a, b []string) int { return cmp.Or(len(b)-len(a), slices.Compare(a, b)) }),
		})
	}
	return all
}

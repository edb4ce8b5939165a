package serve

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/leasehold/leasehold/cmd/internal/admin"
	"github.com/leasehold/leasehold/cmd/internal/settings"
	"github.com/leasehold/leasehold/httpapi/wallclock"
)

// nodeSettings is what all nodes of a cluster should have in common. The keys of Digest and Values are flags.
type nodeSettings struct {
	Time time.Time `json:"time"`
	// Digest describes the loaded files that control access. A missing key counts as a difference.
	Digest map[string]string `json:"digest"`
	// Values is compared only between nodes that have the key, so that a version can add keys.
	Values map[string]string `json:"values,omitempty"`
	// IssuerKeys says for each issuer's URL whether the node has keys.
	IssuerKeys map[string]bool `json:"issuerKeys,omitempty"`
	EtcdPort   bool            `json:"etcdPort,omitempty"`
}

// peerCAFlag is the only key of nodeSettings.Values that has a file's digest. It does not affect clients.
const peerCAFlag = "peer-ca-file"

// sharedValues returns the values of the shared flags, in a form that is equal if their effect is.
func (c *Config) sharedValues() map[string]string {
	values := make(map[string]string)
	if c.flags == nil {
		return values
	}
	for _, flag := range settings.Keys() {
		class := settings.Of(flag)
		if !class.Shared() || class.Membership() || class.Input() && !class.Presence() { // files are compared by their digests
			continue
		}
		value := c.flags.Lookup(flag).Value.String()
		if class.Presence() {
			value = strconv.FormatBool(value != "")
		}
		switch flag {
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

func (s *statusReporter) settings() nodeSettings {
	own := nodeSettings{Digest: s.access.inForce(), Values: map[string]string{peerCAFlag: s.certificates.PeerDigest()}, EtcdPort: s.hasEtcdPort}
	delete(own.Digest, "authorization-kubeconfig") // each node may have its own credentials and its own kube-apiserver
	maps.Copy(own.Digest, s.certificates.Digests())
	maps.Copy(own.Values, s.sharedFlagValues)
	own.IssuerKeys = make(map[string]bool)
	for url, err := range s.access.issuers.Health() {
		own.IssuerKeys[url] = err == nil
	}
	own.Time = wallclock.Now()
	return own
}

// differences returns the flags in which nodes differ, in order. The keys of nodes are IDs.
func differences(nodes map[string]nodeSettings) (all []admin.Difference) {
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
			Flag: flag, Files: inDigest[flag] || flag == peerCAFlag, Access: inDigest[flag] || settings.Of(flag).Access() && flag != peerCAFlag,
			Groups: slices.SortedFunc(maps.Values(byValue), func(a, b []string) int { return cmp.Or(len(b)-len(a), slices.Compare(a, b)) }),
		})
	}
	return all
}

package settings

import (
	"slices"
	"strings"
)

// Class describes a setting. The zero value is that of an unknown key.
type Class uint16

const (
	mayDiffer Class = 1 << iota
	perNode
	shared
	local
	listener
	access
	input
	output
	membership
	presence
)

type group struct {
	class Class
	keys  string
}

// table has each flag once. Limits that depend on a machine's size may differ.
func table() []group {
	return []group{
		{shared | access | input, "authentication-config client-ca-file etcd-client-ca-file jwks-file peer-ca-file rbac-path " +
			"requestheader-client-ca-file revocation-file token-auth-file"},
		{shared | access | input | presence, "authorization-kubeconfig"},
		{shared | access, "anonymous-auth etcd-client-names requestheader-allowed-names requestheader-extra-headers-prefix " +
			"requestheader-group-headers requestheader-uid-headers requestheader-username-headers shared-ca tls-min-version"},
		{shared | output | presence, "audit-log-path backup-dir"},
		{shared, "authorization-webhook-cache-authorized-ttl authorization-webhook-cache-unauthorized-ttl backup-interval backup-retain " +
			"collect-expired collect-expired-dry-run coordinated-leader-election election-timeout etcd-prefix feature-gates history-age " +
			"lenient-microtime prefer-http2 publish-identity"},
		{shared | membership, "initial-cluster"},
		{perNode, "advertise-url id identity"},
		{perNode | membership, "peer-advertise"},
		{mayDiffer | membership, "join"},
		{mayDiffer | local, "join-as-nonvoter"},
		{mayDiffer | local | output, "bootstrap-marker-file"},
		{mayDiffer | listener, "debug-listen etcd-listen listen peer-listen"},
		{mayDiffer | output, "data-dir pid-file"},
		{mayDiffer | input, "config etcd-cert-file etcd-key-file move-etcd-cacert move-etcd-cert move-etcd-key peer-cert-file peer-key-file " +
			"pod-config pod-kubeconfig tls-cert-file tls-private-key-file"},
		{mayDiffer, "audit-log-maxage audit-log-maxbackup audit-log-maxsize audit-log-omit-renewals check history-bytes log-format log-level " +
			"max-in-flight max-watches move-etcd-endpoints pod-uid promote-at quota-bytes shutdown-delay shutdown-grace snapshot-bytes " +
			"tracing-endpoint tracing-sampling-rate-per-million trailing-bytes until-stdin-closes"},
	}
}

// Of returns the class of a flag, which is also a key of serve.yaml.
func Of(key string) Class {
	for _, g := range table() {
		if slices.Contains(strings.Fields(g.keys), key) {
			return g.class
		}
	}
	return 0
}

// Keys returns all keys, sorted.
func Keys() (keys []string) {
	for _, g := range table() {
		keys = append(keys, strings.Fields(g.keys)...)
	}
	slices.Sort(keys)
	return keys
}

// Shared reports whether the setting must match on all nodes. For an Input, that means the files' contents.
func (c Class) Shared() bool { return c&shared != 0 }

// Presence reports whether nodes need to agree only on whether the setting has a value.
func (c Class) Presence() bool { return c&presence != 0 }

// PerNode reports whether the setting cannot have one value for all nodes.
func (c Class) PerNode() bool { return c&perNode != 0 }

// Local reports whether a value says nothing about other nodes, even if most have it.
func (c Class) Local() bool { return c&(local|perNode) != 0 }

// Listener reports whether the value is an address to listen on.
func (c Class) Listener() bool { return c&listener != 0 }

// Access reports whether the setting decides whom a node accepts, or what they may do.
func (c Class) Access() bool { return c&access != 0 }

// Input reports whether the value names files that the node reads.
func (c Class) Input() bool { return c&input != 0 }

// Output reports whether the value is a path at which the node writes.
func (c Class) Output() bool { return c&output != 0 }

// Membership reports whether bundles derive the value from the list of members.
func (c Class) Membership() bool { return c&membership != 0 }

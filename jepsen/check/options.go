package check

import (
	"cmp"
	"io/fs"
	"slices"
	"strings"
	"time"
)

// Options describe the run where the history does not. The zero value judges strictly and requires no traffic.
type Options struct {
	// MinOperations and MinAcked are the least numbers of operations and acknowledged writes. A run with fewer is Invalid.
	MinOperations int
	MinAcked      int
	// Floors are the least numbers of operations that the store must have answered, by the prefix of the names of their processes.
	Floors map[string]int
	// MinHolders is the least number of leases that electors must have reported to hold.
	MinHolders int
	// NeedFaults makes a run without faults Invalid. Kinds are the kinds of faults that the run was meant to have.
	NeedFaults bool
	Kinds      []string
	// MayMiss accepts that a kind of fault never had an effect if another kind had one, as in one of many short runs.
	MayMiss bool
	// NeedStreams requires that each node's watches of everything reached the last revision.
	NeedStreams bool
	// Need lists guarantees as checker.guarantee. The run is Invalid if nothing was judged by one of them.
	Need []string
	// MaxOpen is the largest share of writes whose outcome may stay unknown; above it the verdict is Unknown. 0 means no limit.
	MaxOpen float64
	// Nodes are the names of all nodes. If empty, the history's operations and watches name them. Down is the number of further nodes that
	// stay down.
	Nodes []string
	Down  int

	// Ended lists the node processes that ended although the harness had not ended them.
	Ended []End
	// NodeLogs has the file NODE/stderr.log for each node. If it is nil, the logged changes of holders are not judged.
	NodeLogs fs.FS

	// Own lists the key prefixes to judge. An empty list means all keys.
	Own []string
	// Foreign lists the prefixes of keys that writers outside the history change, besides the leases that electors hold.
	Foreign []string
	// Peer means that the server is a kube-apiserver. Only the guarantees of Kubernetes are judged.
	Peer bool

	// Recovery is how long writes may stay unacknowledged after a fault last touched the leader or a majority. Default 10 s.
	Recovery time.Duration
	// Settle is how long a write without an answer may still take effect after its client gave up and the last fault ended. Default 5 s.
	Settle time.Duration
	// Patience is how long a call may stay open. Default 60 s.
	Patience time.Duration
	// Slow is the lag from which the reader of a watch counts as slow. If such a reader misses an event, W10 is broken and not W3. Default 5 s.
	Slow time.Duration
	// Coordination is how long the server may take to elect the right candidate once no fault is active and no candidate comes or goes.
	// Default 40 s: client-go waits up to 30 s before it repeats a failed watch.
	Coordination time.Duration
	// Remembers means that nodes keep minutes of past revisions, so that a node must not answer 410 for a recent one.
	Remembers bool

	// Heartbeat is the period at which each lease whose key begins with HeartbeatKeys is renewed; HeartbeatMissed is how many
	// renewals in a row may be missed. A period of zero judges none.
	Heartbeat       time.Duration
	HeartbeatKeys   string
	HeartbeatMissed int

	// LinearOperations and LinearTimeout bound the check with porcupine. Defaults 1,000,000 and 60 s. A negative LinearOperations skips it.
	LinearOperations int
	LinearTimeout    time.Duration
	// Findings is the most findings that a checker reports for each guarantee. Default 20.
	Findings int
}

// End is the end of a node's process that the harness had not ended.
type End struct {
	Node string
	At   int64 // nanoseconds into the history
}

func (o Options) withDefaults() Options {
	o.Recovery = cmp.Or(o.Recovery, 10*time.Second)
	o.Settle = cmp.Or(o.Settle, 5*time.Second)
	o.Patience = cmp.Or(o.Patience, 60*time.Second)
	o.Slow = cmp.Or(o.Slow, 5*time.Second)
	o.Coordination = cmp.Or(o.Coordination, 40*time.Second)
	o.LinearOperations = cmp.Or(o.LinearOperations, 1_000_000)
	o.LinearTimeout = cmp.Or(o.LinearTimeout, 60*time.Second)
	o.Findings = cmp.Or(o.Findings, 20)
	return o
}

// own reports whether a key is to be judged.
func (o *Options) own(key string) bool {
	return len(o.Own) == 0 || hasAnyPrefix(key, o.Own)
}

func hasAnyPrefix(key string, prefixes []string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
}

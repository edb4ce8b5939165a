package report

// Promise describes the check that a code stands for.
type Promise struct {
	Code  string
	Title string
	Text  string
}

// promise returns the check with a code. If the code is unknown, the check has no text.
func promise(code string) Promise {
	for _, p := range promises {
		if p.Code == code {
			return p
		}
	}
	return Promise{Code: code, Title: "guarantee " + code}
}

var promises = [...]Promise{
	{"V1", "valid resourceVersions", "A resourceVersion is a positive integer."},
	{"V2", "unique resourceVersions", "Each write gets a resourceVersion that is unique in the whole store, even across failures."},
	{"V3", "later writes have higher versions", "If write A was acknowledged before write B was sent, A has a lower resourceVersion than B."},
	{"V4", "versions never decrease", "A node's current resourceVersion never decreases, unless the node restarts."},
	{"V5", "no-op writes", "A write that changes nothing creates no resourceVersion and no watch event."},
	{"O1", "create only if absent", "A create succeeds if the object does not exist, and fails with AlreadyExists if it does."},
	{"O2", "conditional updates", "An update succeeds only if the object still has the resourceVersion that the client read. Otherwise it fails with Conflict."},
	{"O3", "atomic patches", "A patch is atomic, so it loses no concurrent write."},
	{"O4", "atomic deletes", "A delete takes effect only if the request's preconditions hold. The object is removed only once, and the deletion has its own resourceVersion."},
	{"O5", "linearizable reads", "A read on any node reflects all writes that were acknowledged before the read was sent."},
	{"O6", "stable UIDs", "An object keeps its UID and creation time until it is deleted, and a recreated object has a new UID."},
	{"O7", "accurate errors", "A NotFound, AlreadyExists or Conflict error matches the object's state at some moment between the request and the response."},
	{"L1", "linearizable lists", "A list is a complete snapshot of one moment between the request and the response."},
	{"L2", "consistent stale lists", "A list with resourceVersion=0 may be stale, but is a complete snapshot, and is never older than an earlier list from the same node."},
	{"L3", "lists with NotOlderThan", "A list with resourceVersionMatch=NotOlderThan is never older than the requested resourceVersion."},
	{"L4", "lists with Exact", "A list with resourceVersionMatch=Exact shows the state at exactly the requested resourceVersion, or fails with 410."},
	{"L5", "consistent pages", "All pages of a list come from the same snapshot, even if different nodes serve them. Each object appears exactly once."},
	{"W1", "ordered events", "A watch delivers changes in the order of their resourceVersions."},
	{"W2", "no duplicate events", "A watch delivers no change twice."},
	{"W3", "no missing events", "A watch skips no matching change between two events that it delivered."},
	{"W4", "no invented events", "Each watch event matches the content and resourceVersion of a write that took effect."},
	{"W5", "correct event types", "An event is ADDED if the object starts to match the watch's selector, DELETED if it stops matching, and otherwise MODIFIED."},
	{"W6", "watches resume without a gap", "A watch that resumes on any node continues with the next change, or fails with 410."},
	{"W7", "accurate bookmarks", "A bookmark comes after all events up to its resourceVersion."},
	{"W8", "complete initial events", "A watch with initial events delivers the complete state, then one bookmark, then the later changes."},
	{"W9", "watches from a future version", "A watch from a future resourceVersion delivers only changes after that version."},
	{"W10", "slow readers skip nothing", "The server may close the watch of a slow reader, but never skips events on a watch that stays open."},
	{"W11", "events are durable", "Once a watch has delivered a change, that change survives even if all nodes lose power."},
	{"A1", "requests apply at most once", "A request takes effect at most once, and exactly once if it was acknowledged."},
	{"A2", "rejected requests have no effect", "A request that got a definite error never takes effect."},
	{"A3", "safe retries", "A response has Retry-After only if the request had no effect."},
	{"A4", "no duplicate forwarding", "A node resends a request to the leader only if the first attempt had no effect."},
	{"E1", "atomic change of holder", "A Lease changes holder only through a write that specifies the Lease's current resourceVersion. Each takeover increases leaseTransitions by one."},
	{"E2", "one leader at a time", "Two leader-election clients never act as the holder of one Lease at the same time, unless a client is paused or has a skewed clock."},
	{"E3", "changes of holder are logged", "Each change of a Lease's holder is logged by some node, unless a node reports that it dropped log lines. Every logged change really happened."},
	{"H1", "a healthy holder keeps its Lease", "A leader-election client with client-go's default timings keeps its Lease when one node has a fault, or when another user floods the cluster with requests."},
	{"H2", "hosts keep their Leases", "When one node fails, no simulated host's Lease expires. Clients open at most 1.2 new connections, on average, for each connection they had to that node."},
	{"K1", "one command at a time", "With `leasehold lock`, the next holder's command starts only after all processes of the previous command have exited."},
	{"K2", "fencing tokens rise", "Each command run by `leasehold lock` gets a higher fencing token than the previous one."},
	{"K3", "correct exit codes", "`leasehold lock` returns its command's exit code, unless it loses the Lease or is terminated by an injected fault."},
	{"D1", "acknowledged writes are durable", "An acknowledged write survives any crash, including a power loss of all nodes."},
	{"D2", "reads are durable", "A value that a client read survives any crash, including a power loss of all nodes."},
	{"D3", "no reads from a deposed leader", "A deposed leader never serves a linearizable read from its stale state."},
	{"D4", "replicas agree", "All nodes that have applied the same log have the same state."},
	{"D5", "the cluster recovers", "While a majority of nodes is healthy, writes succeed again within a bounded time, every node catches up, and no request hangs."},
	{"C1", "holders are candidates", "The holder that the server elects for a Lease is always a LeaseCandidate for that Lease."},
	{"C2", "the right candidate is elected", "Once there has been no fault and no change to the candidates for 40 s, the holder is the LeaseCandidate with the lowest emulation version (ties go to the lowest binary version)."},
	{"C3", "a candidate is elected", "Once there has been no fault and no change to the candidates for 40 s, every Lease with candidates has a holder."},
	{"C4", "no election of stopped candidates", "The server never elects a LeaseCandidate whose client stopped long ago. It never deletes a Lease that still has a candidate."},
	{"I1", "one identity Lease for each node", "After the faults are healed, each running node holds and renews exactly one server identity Lease."},
	{"log", "no crashes", "No node panics or reports a data race. A node exits only because of an injected fault."},
}

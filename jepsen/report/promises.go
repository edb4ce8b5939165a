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
	{"V2", "unique resourceVersions", "Each write gets a resourceVersion that is unique in the whole store, despite any failure."},
	{"V3", "later writes have higher versions", "If one write was acknowledged before another was sent, it has the lower resourceVersion."},
	{"V4", "versions never decrease", "A running node never responds with an older state than it has responded with before."},
	{"V5", "no-op writes", "A write that changes nothing creates no resourceVersion and no watch event."},
	{"O1", "create only if absent", "A create succeeds if the object does not exist, and fails with AlreadyExists if it does."},
	{"O2", "conditional updates", "An update succeeds only if the object still has the resourceVersion that the client read. Otherwise it fails with Conflict."},
	{"O3", "atomic patches", "A patch is atomic, so it loses no concurrent write."},
	{"O4", "atomic deletes", "A delete removes an object once, only if its preconditions hold, and gets its own resourceVersion."},
	{"O5", "linearizable reads", "A read on any node is never older than a write that was acknowledged before the read was sent."},
	{"O6", "stable UIDs", "An object keeps its UID and creation time until it is deleted, and a recreated object has a new UID."},
	{"O7", "accurate errors", "A NotFound, AlreadyExists or Conflict error was true at some time between the request and the response."},
	{"L1", "linearizable lists", "A list shows the complete state at one time between its request and its response."},
	{"L2", "consistent stale lists", "A list with resourceVersion=0 shows one complete state, and one node's lists never go back in time."},
	{"L3", "lists with NotOlderThan", "A list with resourceVersionMatch=NotOlderThan never shows an older state."},
	{"L4", "lists with Exact", "A list with resourceVersionMatch=Exact shows exactly that state, or fails with 410."},
	{"L5", "consistent pages", "All pages of a list show the same state, and together each object once, whichever nodes serve them."},
	{"W1", "ordered events", "A watch delivers changes in the order of their resourceVersions."},
	{"W2", "no duplicate events", "A watch delivers no change twice."},
	{"W3", "no missing events", "A watch skips no matching change between two events that it delivered."},
	{"W4", "no invented events", "Each watch event is a write that took effect, with that content and resourceVersion."},
	{"W5", "correct event types", "ADDED, MODIFIED and DELETED are correct for the watch's selector."},
	{"W6", "watches resume without a gap", "A watch that resumes on any node continues with the next change, or fails with 410."},
	{"W7", "accurate bookmarks", "A bookmark comes after all events up to its resourceVersion."},
	{"W8", "complete initial events", "A watch with initial events delivers the complete state, then one bookmark, then the later changes."},
	{"W9", "watches from a future version", "A watch from a future resourceVersion delivers no change up to that version."},
	{"W10", "slow readers skip nothing", "The server may close the watch of a slow reader, but never drops events and continues."},
	{"W11", "events are durable", "A change that a watch delivered survives a power loss of all nodes."},
	{"A1", "at most once", "A request takes effect at most once, and exactly once if it was acknowledged."},
	{"A2", "rejections are final", "A request that got a definite error never takes effect."},
	{"A3", "safe retries", "A response has Retry-After only if the request had no effect."},
	{"A4", "no duplicate forwarding", "A node forwards a request again only if the first copy had no effect."},
	{"E1", "one holder in the store", "A Lease changes holder only by a write at its previous resourceVersion, and leaseTransitions rises by one."},
	{"E2", "one leader at a time", "Unless an elector is paused or has a wrong clock, no two electors believe at the same time that they hold a Lease."},
	{"E3", "changes of holder are logged", "The nodes' logs together name each change of a Lease's holder, or count it as dropped, and name no other."},
	{"H1", "a healthy holder keeps its Lease", "An elector with client-go's default timings keeps its Lease through the injected faults of one node, or floods by another user."},
	{"H2", "a fleet stays connected", "When one node fails, no host's Lease expires, and there are at most 1.2 reconnections for each connection of that node."},
	{"K1", "one command at a time", "No process of a command under leasehold lock still runs when the next command starts."},
	{"K2", "fencing tokens rise", "Each command under leasehold lock gets a higher fencing token than the previous one."},
	{"K3", "correct exit codes", "leasehold lock exits with its command's code, the code for a lost Lease, or the code of the injected fault."},
	{"D1", "acknowledged writes are durable", "An acknowledged write survives any crash, including a power loss of all nodes."},
	{"D2", "reads are durable", "A value that a client read survives any crash, including a power loss of all nodes."},
	{"D3", "no reads from a deposed leader", "A deposed leader never serves a linearizable read from its stale state."},
	{"D4", "replicas agree", "All nodes that have applied the same log have the same state."},
	{"D5", "the cluster recovers", "While a majority of nodes is healthy, writes succeed again within a bounded time, every node catches up, and no request hangs."},
	{"C1", "holders are candidates", "The server gives a Lease only to one of its LeaseCandidates."},
	{"C2", "the right candidate is elected", "After 40 s without faults or changes of candidates, the holder has the lowest emulation version, and then the lowest binary version."},
	{"C3", "a candidate is elected", "After 40 s without faults or changes of candidates, a Lease that has candidates has a holder."},
	{"C4", "no election of stopped candidates", "The server elects no candidate that stopped long ago, and deletes no Lease that has a candidate."},
	{"I1", "one identity Lease for each node", "After the faults, each running node has exactly one identity Lease, and renews it."},
	{"harness", "checkers agree", "The harness's two linearizability checkers reach the same result."},
	{"log", "no crashes", "A node never panics, reports a data race or exits, unless an injected fault explains it."},
}

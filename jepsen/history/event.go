package history

import "strconv"

// Type is the kind of a history line.
type Type string

const (
	Invoke Type = "invoke" // an operation was called
	OK     Type = "ok"     // the operation succeeded
	Fail   Type = "fail"   // the operation had no effect and never will: the server refused it, or it was never sent
	Info   Type = "info"   // the outcome is unknown: it may have taken effect, may do so later, or never

	Seen Type = "seen" // an open watch delivered an event
	End  Type = "end"  // an open watch ended

	Start Type = "start" // a fault began
	Stop  Type = "stop"  // a fault ended
	Probe Type = "probe" // a node reported its status
	Lead  Type = "lead"  // an elector believes that it holds its lease
	Yield Type = "yield" // an elector stopped believing that it holds its lease
	Stand Type = "stand" // a candidate for a coordinated lease is running and can answer
	Leave Type = "leave" // a candidate withdrew, or its process was paused
	Count Type = "count" // a node listed the identity Leases
)

// The operations.
const (
	Create = "create" // POST
	Update = "update" // PUT with a resourceVersion
	Put    = "put"    // PUT without one: it creates, or is refused as invalid
	Patch  = "patch"  // PATCH, with or without preconditions
	Delete = "delete" // DELETE of one object
	Get    = "get"
	List   = "list"
	Watch  = "watch"
)

// Writes reports whether an operation can change an object.
func Writes(f string) bool {
	switch f {
	case Create, Update, Put, Patch, Delete:
		return true
	}
	return false
}

// Event is one line of a history. Its Type determines which fields are set.
type Event struct {
	Index int64 `json:"i"` // line number, from 1
	Time  int64 `json:"t"` // nanoseconds since the history began, on one monotonic clock
	// Process names the part of the harness that the line is about or from, such as a client or an elector. A process has at most one
	// open operation. After Info its name is not used again.
	Process string `json:"p"`
	Type    Type   `json:"type"`
	F       string `json:"f,omitempty"`    // the operation, or the kind of the fault
	Node    string `json:"node,omitempty"` // the node that received the request

	Request *Request `json:"in,omitempty"`     // of Invoke
	Answer  *Answer  `json:"out,omitempty"`    // of OK, Fail and Info
	Change  *Change  `json:"seen,omitempty"`   // of Seen
	Fault   *Fault   `json:"fault,omitempty"`  // of Start and Stop
	Sample  *Sample  `json:"sample,omitempty"` // of Probe
	Tenure  *Tenure  `json:"lease,omitempty"`  // of Lead and Yield
	// Standing is set in Stand and Leave.
	Standing *Standing `json:"standing,omitempty"`
	Census   *Census   `json:"census,omitempty"` // of Count
	Note     string    `json:"note,omitempty"`   // for people; checkers read only the note of End, which is its reason
}

// Request is what an operation asks for.
type Request struct {
	// Key is namespace/name. A create with a generated name, a list and a watch have namespace/, or "" for all namespaces;
	// a list or watch of one name (field selector metadata.name) has namespace/name.
	Key string `json:"key,omitempty"`
	// ID identifies a write. The object carries it in the annotation IDAnnotation, so each version shows which write made it. Two writes
	// never share an ID, except where Same is set.
	ID string `json:"id,omitempty"`
	// Same marks a write that sends what the object already holds, and so should change nothing.
	Same bool `json:"same,omitempty"`
	// Generate marks a create whose name the server generates.
	Generate bool `json:"generate,omitempty"`
	// Revision is the resourceVersion sent: the precondition of a write, or the revision that a read or watch asks for ("" and "0" have
	// special meanings). UID is the uid sent as a precondition.
	Revision string `json:"rv,omitempty"`
	UID      string `json:"uid,omitempty"`
	// Match is resourceVersionMatch.
	Match string `json:"match,omitempty"`
	// Ahead marks a list from a revision that no client has seen yet. The server may wait for it, or answer that the revision is too large.
	Ahead bool `json:"ahead,omitempty"`
	// Group is the label GroupLabel: the value that a write sets, or the value that a list or watch selects by.
	Group string `json:"group,omitempty"`
	// Holder and Transitions are the values that a write puts into the spec. Append is the element that it adds at the end of the object's
	// elements. A create starts the elements with it.
	Holder      string `json:"holder,omitempty"`
	Transitions int32  `json:"transitions,omitempty"`
	Append      string `json:"append,omitempty"`

	Limit    int    `json:"limit,omitempty"`    // of a page
	Page     int    `json:"page,omitempty"`     // number of the page, from 0; pages of one list share Listing
	Listing  string `json:"listing,omitempty"`  // identifies the list that a page belongs to
	Initial  bool   `json:"initial,omitempty"`  // sendInitialEvents
	Bookmark bool   `json:"bookmark,omitempty"` // allowWatchBookmarks
}

// RevisionNumber returns Revision as a number, or 0 if the request names no revision.
func (r *Request) RevisionNumber() uint64 {
	if r.Revision == "" {
		return 0 // the common case, for which ParseUint would allocate an error
	}
	n, _ := strconv.ParseUint(r.Revision, 10, 64)
	return n
}

// Answer is the response to an operation. Code 0 means that no HTTP response came.
type Answer struct {
	Code int `json:"code,omitempty"`
	// Reason is the reason in the returned Status: AlreadyExists, Conflict, NotFound, Expired... Checkers need it to interpret a refusal: a
	// 404 for an unknown path says nothing about a Lease.
	Reason     string `json:"reason,omitempty"`
	RetryAfter bool   `json:"retryAfter,omitempty"` // the response had a Retry-After header
	Error      string `json:"error,omitempty"`      // for people
	// Malformed describes how the response violates the API's format, such as a resourceVersion that is not a number.
	Malformed string `json:"malformed,omitempty"`

	// Version is the object that a write or get returned. For a delete it has the uid of the deleted object, and Revision 0 unless the
	// server returned the revision of the deletion. A watch has none.
	Version  *Version  `json:"version,omitempty"`
	Revision uint64    `json:"rv,omitempty"`    // of a list
	Items    []Version `json:"items,omitempty"` // of a list, in the order received
	More     bool      `json:"more,omitempty"`  // a list has further pages
}

// Version is one version of an object, as a client saw it.
type Version struct {
	Key      string `json:"k"`
	UID      string `json:"u,omitempty"`
	Revision uint64 `json:"r"`
	// ID identifies the write that made this version. It is "" if the harness did not make it.
	ID          string `json:"id,omitempty"`
	Group       string `json:"g,omitempty"`
	Holder      string `json:"h,omitempty"`
	Transitions int32  `json:"n,omitempty"`
	// Elements are the object's finalizers in their order, without ElementPrefix. A JSON patch can append to finalizers, and no server
	// sorts them or removes duplicates.
	Elements []string `json:"el,omitempty"`
	// Created is the creationTimestamp in seconds since 1970.
	Created int64 `json:"c,omitempty"`
	// Digest is a hash of the whole object except kind, apiVersion and resourceVersion. It must be the same for all clients that see a
	// revision.
	Digest uint64 `json:"d,omitempty"`
}

// Change is one event of a watch.
type Change struct {
	Type    string   `json:"type"` // ADDED, MODIFIED, DELETED, BOOKMARK or ERROR
	Version *Version `json:"version,omitempty"`
	// Revision is set for a bookmark. InitialEnd marks the bookmark that ends the initial events.
	Revision   uint64 `json:"rv,omitempty"`
	InitialEnd bool   `json:"initialEnd,omitempty"`
	Code       int    `json:"code,omitempty"` // of an ERROR
	Reason     string `json:"reason,omitempty"`
	Malformed  string `json:"malformed,omitempty"`
}

// The reasons for which a watch ends, as the Note of End.
const (
	EndedByServer = "server" // the server closed it normally, as at a timeout
	EndedByClient = "client" // the client closed it because it had read enough
	EndedByError  = "error"  // the last event was an ERROR
	EndedByCut    = "cut"    // the connection broke
	// EndedBySilence means that the client closed the watch because no event came for long. Older histories record EndedByClient for it.
	EndedBySilence = "silence"
)

// Fault is a fault that the harness caused. Its Start and Stop have the same Name. If Stop repeats Nodes or Detail, its value replaces that
// of Start.
type Fault struct {
	Name   string            `json:"name"`            // unique in the run, kind and number: partition-leader-3
	Family string            `json:"family"`          // its colour in the report: kill, pause, partition, packet, disk, clock, member, load
	Nodes  []string          `json:"nodes,omitempty"` // the affected nodes
	Detail map[string]string `json:"detail,omitempty"`
	// Effect is set at Stop and names the evidence that the fault had an effect. It is "" if there is none.
	Effect string `json:"effect,omitempty"`
	Error  string `json:"error,omitempty"` // why the fault could not be caused
	// Struck is the time on the history's clock at which the fault was fully in force. It is set at Stop. It is 0 if the fault never was in
	// force, and in older histories.
	Struck int64 `json:"struck,omitempty"`
}

// Sample is the status that a node reported, or the error of the request for it.
type Sample struct {
	Role      string `json:"role,omitempty"`
	Leader    string `json:"leader,omitempty"`
	Term      uint64 `json:"term,omitempty"`
	Revision  uint64 `json:"rv,omitempty"`
	Commit    uint64 `json:"commit,omitempty"`
	Applied   uint64 `json:"applied,omitempty"`
	First     uint64 `json:"first,omitempty"`     // first index of its log: a follower that lacks an earlier entry needs a snapshot
	HashIndex uint64 `json:"hashIndex,omitempty"` // log index at which Hash was taken
	Hash      string `json:"hash,omitempty"`
	// Epoch counts how often a new cluster was restored from a backup. Terms and log indexes start again in each epoch.
	Epoch uint64 `json:"epoch,omitempty"`
	Ready bool   `json:"ready,omitempty"`
	Final bool   `json:"final,omitempty"` // taken after all faults were healed and the nodes had time to catch up
	Error string `json:"error,omitempty"`
}

// Standing describes a candidate for a coordinated lease, whose holder the server elects. The line's Process is the candidate's name, and
// the holder's name if it is elected.
type Standing struct {
	Key       string `json:"key"`
	Emulation string `json:"emulation"` // versions; each candidate has a different pair
	Binary    string `json:"binary"`
	At        int64  `json:"at"` // when the candidate reported it, on the history's clock
}

// Census is a node's list of the identity Leases, at a revision. Each node publishes itself with one identity Lease.
type Census struct {
	Revision uint64     `json:"rv"`
	Leases   []Identity `json:"leases"`
}

// Identity is one identity Lease.
type Identity struct {
	Name     string `json:"name"`
	Holder   string `json:"holder"`
	Revision uint64 `json:"rv"`
}

// Tenure describes an elector that holds a lease, or believes so. The line's Process is the elector's name.
type Tenure struct {
	Key     string `json:"key"`
	Holder  string `json:"holder"`
	Client  string `json:"client"`            // the host that runs the elector; Holder if its requests are in the history
	At      int64  `json:"at"`                // when the elector reported it, on the history's clock
	Disturb bool   `json:"disturb,omitempty"` // the harness pauses that host at times, or its clock runs at another rate
	// Cut means that the harness sometimes cuts that host off from all nodes. Such an elector may lose its lease, and must stop
	// believing in time.
	Cut      bool   `json:"cut,omitempty"`
	Duration int64  `json:"duration,omitempty"` // leaseDuration in nanoseconds
	Reason   string `json:"reason,omitempty"`   // set in Yield; older histories have none
	Token    uint64 `json:"token,omitempty"`    // the fencing token, if this is a callback of leaselock.Lead
}

// The reasons for which an elector stops believing that it holds its lease.
const (
	Resigned = "resigned" // it released the lease, or its work was over
	Lost     = "lost"     // it could not renew the lease in time, saw another holder, or died
)

// Names that the harness uses in objects.
const (
	IDAnnotation  = "jepsen/id"
	ElementPrefix = "jepsen/" // prefix of an element among the finalizers
	GroupLabel    = "group"
)

package serve

import (
	"io"
	"net/http"
	"sync/atomic"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/admin"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/printable"
	"github.com/leasehold/leasehold/httpapi/auth"
)

// doorway answers requests while a node opens its data directory, which lasts as long as its disk takes no writes. After open it
// passes every request on to the API's handler, door.
type doorway struct {
	who       *identities
	agreement *agreement                   // written before open
	settling  func() bool                  // pod.Settling, or nil; written before open
	door      atomic.Pointer[http.Handler] // nil until opened
	fault     atomic.Pointer[error]        // why the disk takes no writes, nil if it does
	pod       atomic.Value                 // string: what the node of a Pod waits for
}

func (d *doorway) awaitPod(reason string) { d.pod.Store(reason) }

// awaitDisk records why the node waits for its disk, or nil when the disk accepts writes again.
func (d *doorway) awaitDisk(reason error) {
	if reason == nil {
		d.fault.Store(nil)
		return
	}
	d.fault.Store(&reason)
}

// awaited says what the start waits for, "" for nothing.
func (d *doorway) awaited() string {
	if fault := d.fault.Load(); fault != nil {
		return "waiting until the disk accepts writes: " + (*fault).Error()
	}
	return ""
}

// open makes the doorway pass requests on to door.
func (d *doorway) open(door http.Handler) { d.door.Store(&door) }

func (d *doorway) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if door := d.door.Load(); door != nil {
		if r.URL.Path == "/readyz" {
			if r.URL.Query().Has("settled") && d.settling != nil && d.settling() {
				http.Error(w, "not ready: DNS caches may still have the previous Pod's address", http.StatusServiceUnavailable)
				return
			}
			d.adviseBalancer(w.Header())
		}
		(*door).ServeHTTP(w, r)
		return
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	switch r.URL.Path {
	case "/livez", "/healthz":
		_, _ = io.WriteString(w, "ok") // fails when the client is gone
	default:
		w.Header().Set("Retry-After", "1")
		w.WriteHeader(http.StatusServiceUnavailable)
		reason := "the data directory is being opened"
		if awaited, _ := d.pod.Load().(string); awaited != "" && d.informs(r) {
			reason = awaited
		}
		if fault := d.fault.Load(); fault != nil {
			reason = "waiting until the disk accepts writes"
			if d.informs(r) {
				reason += ": " + (*fault).Error()
			}
		}
		_, _ = io.WriteString(w, "not ready: "+printable.Line(reason)+"\n")
	}
}

// informs reports whether the user may read the status. Others must not see the fault, which names paths of this machine.
func (d *doorway) informs(r *http.Request) bool {
	user, err := d.who.authenticator.Authenticate(r)
	return err == nil && auth.Authorise(d.who.rights, user, auth.Action{Verb: "get", OnPath: true, Path: admin.StatusPath}) == nil
}

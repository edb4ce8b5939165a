package serve

import (
	"io"
	"net/http"
	"sync/atomic"

	"github.com/leasehold/leasehold/cmd/internal/admin"
	"github.com/leasehold/leasehold/cmd/internal/printable"
	"github.com/leasehold/leasehold/httpapi/auth"
)

// startupHandler serves the API port while the node opens its data directory, which can block until the disk accepts writes. Liveness
// checks succeed, and all other requests get 503. After setAPIHandler, it forwards requests to the API handler.
type startupHandler struct {
	access           *accessControl
	peerSettings     *settingsMonitor             // compares this node's settings with its peers'; must be set before setAPIHandler
	podDNSMayBeStale func() bool                  // whether DNS may still return the previous Pod's IP (nil outside a Pod); set before setAPIHandler
	apiHandler       atomic.Pointer[http.Handler] // nil until startup is complete
	diskErr          atomic.Pointer[error]        // why the disk rejects writes; nil if it accepts them
	podWaitReason    atomic.Value                 // holds a string that says what startup is waiting for; used only in a Pod
}

func (h *startupHandler) setPodWaitReason(reason string) { h.podWaitReason.Store(reason) }

// setDiskError records why the disk rejects writes. reason is nil once the disk accepts them again.
func (h *startupHandler) setDiskError(reason error) {
	if reason == nil {
		h.diskErr.Store(nil)
		return
	}
	h.diskErr.Store(&reason)
}

// waitStatus returns a status line for systemd while startup is blocked on the disk, and otherwise "".
func (h *startupHandler) waitStatus() string {
	if diskErr := h.diskErr.Load(); diskErr != nil {
		return "waiting until the disk accepts writes: " + (*diskErr).Error()
	}
	return ""
}

func (h *startupHandler) setAPIHandler(apiHandler http.Handler) { h.apiHandler.Store(&apiHandler) }

func (h *startupHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if apiHandler := h.apiHandler.Load(); apiHandler != nil {
		if r.URL.Path == "/readyz" {
			if r.URL.Query().Has("settled") && h.podDNSMayBeStale != nil && h.podDNSMayBeStale() {
				http.Error(w, "not ready: DNS caches may still resolve this Pod's name to the previous Pod's IP address", http.StatusServiceUnavailable)
				return
			}
			h.setAvoidHeader(w.Header())
		}
		(*apiHandler).ServeHTTP(w, r)
		return
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	switch r.URL.Path {
	case "/livez", "/healthz":
		_, _ = io.WriteString(w, "ok") // an error only means that the client has disconnected
	default:
		w.Header().Set("Retry-After", "1")
		w.WriteHeader(http.StatusServiceUnavailable)
		reason := "the data directory is being opened"
		if podReason, _ := h.podWaitReason.Load().(string); podReason != "" && h.mayReadStatus(r) {
			reason = podReason
		}
		if diskErr := h.diskErr.Load(); diskErr != nil {
			reason = "waiting until the disk accepts writes"
			if h.mayReadStatus(r) {
				reason += ": " + (*diskErr).Error()
			}
		}
		_, _ = io.WriteString(w, "not ready: "+printable.Line(reason)+"\n")
	}
}

// mayReadStatus reports whether the user may read the node status. Other users must not see error details, which contain local paths.
func (h *startupHandler) mayReadStatus(r *http.Request) bool {
	user, err := h.access.authenticator.Authenticate(r)
	return err == nil && auth.Authorise(h.access.localRBAC, user, auth.Action{Verb: "get", OnPath: true, Path: admin.StatusPath}) == nil
}

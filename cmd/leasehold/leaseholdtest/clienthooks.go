package leaseholdtest

import (
	"context"
	"encoding/json"
	"net/http"
	"path"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/leasehold/leasehold/httpapi/auth"
)

// RefuseRenewals answers 503 to each new update or patch of a Lease by the named clients, or by all clients if none is named. They can
// neither renew, take over nor release a Lease, but can still read, create and delete.
//
// A client-go leader stops leading after its RenewDeadline. Another client takes over after the LeaseDuration.
func (s *Server) RefuseRenewals(clients ...string) (undo func()) {
	s.t.Helper()
	return s.affect(refused, clients)
}

// Hang stops answering the named clients, or all clients if none is named. Their connections stay open, their requests wait and their
// watches fall silent, except open WebSockets. After undo the requests that still wait are served, and watches catch up.
//
// A client-go leader stops leading after its RenewDeadline. Another client takes over after the LeaseDuration.
func (s *Server) Hang(clients ...string) (undo func()) {
	s.t.Helper()
	return s.affect(hung, clients)
}

func (s *Server) affect(e effect, clients []string) (undo func()) {
	s.t.Helper()
	for _, client := range clients {
		if !s.knows(client) {
			s.t.Errorf("leaseholdtest: unknown client %q: use a name that was passed to Config", client)
			return func() {}
		}
	}
	return s.faults.add(e, clients...)
}

func (s *Server) knows(client string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, user := range s.tokens {
		if user.Name == client {
			return true
		}
	}
	return false
}

// withFaults applies Hang and RefuseRenewals to the requests for api.
func (s *Server) withFaults(api http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		client := auth.Anonymous
		if user, _ := s.authenticator.Authenticate(r.Clone(r.Context())); user != nil { // it edits the headers; api reports its errors
			client = user.Name
		}
		out := hangingWriter{w, r.Context(), &s.faults, client}
		if out.wait() != nil {
			panic(http.ErrAbortHandler)
		}
		if updatesLease(r) && s.faults.find(refused, client) != nil {
			refuse(out)
			return
		}
		api.ServeHTTP(out, r)
	}
}

func updatesLease(r *http.Request) bool {
	lease, _ := path.Match("/apis/coordination.k8s.io/v1/namespaces/*/leases/*", path.Clean(r.URL.Path))
	return lease && (r.Method == http.MethodPut || r.Method == http.MethodPatch)
}

// refuse sends no Retry-After, with which client-go would retry and hide the error from the code under test.
func refuse(w http.ResponseWriter) {
	status := apierrors.NewServiceUnavailable("leaseholdtest: rejected because the test called RefuseRenewals").Status()
	status.APIVersion, status.Kind = "v1", "Status"
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(http.StatusServiceUnavailable)
	_ = json.NewEncoder(w).Encode(status)
}

// hangingWriter holds an answer back while Hang applies to its client.
type hangingWriter struct {
	http.ResponseWriter
	ctx    context.Context
	faults *faults
	client string
}

func (w hangingWriter) wait() error {
	for w.ctx.Err() == nil {
		hang := w.faults.find(hung, w.client)
		if hang == nil {
			return nil
		}
		select {
		case <-hang.undone:
		case <-w.ctx.Done():
		}
	}
	return w.ctx.Err()
}

func (w hangingWriter) Write(p []byte) (int, error) {
	if err := w.wait(); err != nil {
		return 0, err
	}
	return w.ResponseWriter.Write(p)
}

// Unwrap lets http.ResponseController flush and hijack.
func (w hangingWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

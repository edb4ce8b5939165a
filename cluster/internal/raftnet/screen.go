package raftnet

import (
	"io"

	"github.com/hashicorp/raft"
)

// screen returns an error if an incoming call must not reach Raft.
func (t *Transport) screen(call raft.RPC) error {
	if req, ok := call.Command.(raft.WithRPCHeader); ok && t.Screen != nil {
		return t.Screen(req, t.raft.Load().CurrentTerm)
	}
	return nil
}

// reject responds with an error. The sender of a snapshot reads the response only after it has sent all data.
func reject(call raft.RPC, reason error) {
	if call.Reader == nil {
		call.Respond(nil, reason)
		return
	}
	go func() { // ends with the connection at the latest
		_, _ = io.Copy(io.Discard, call.Reader)
		call.Respond(nil, reason)
	}()
}

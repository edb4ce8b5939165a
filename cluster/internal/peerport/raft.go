package peerport

import (
	"context"
	"net"
)

// AcceptRaft waits for the next connection that a member has opened for Raft, until ctx ends or the port closes.
func (p *Port) AcceptRaft(ctx context.Context) (net.Conn, error) {
	select {
	case conn := <-p.raft:
		return conn.Conn, nil
	case <-ctx.Done():
	case <-p.ctx.Done():
	}
	return nil, errClosed
}

// DialRaft opens a connection for Raft to a member. Unless incarnation is empty, a node with another data directory rejects it.
func (p *Port) DialRaft(ctx context.Context, id, incarnation string) (net.Conn, error) {
	own := p.config.Introduce(id)
	if incarnation != "" {
		own.Expects, own.Strict = incarnation, true
	}
	return p.dial(ctx, id, protocolRaft, own.marks()...)
}

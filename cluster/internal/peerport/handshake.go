package peerport

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
)

var (
	// ErrNotMember says that this node knows no such member. It may lag behind its cluster.
	ErrNotMember = errors.New("not a member of the cluster")
	// ErrWrongPeer says that another node than the one that was dialed proved itself at the other end.
	ErrWrongPeer = errors.New("the peer's certificate names another node than expected")

	errNoAddress = errors.New("no peer address is known for this member")
)

// Handshaker authenticates both ends of a connection and negotiates its protocol: the first supported one that is offered. It calls
// verify once, with the names in the peer's certificate. These are proven only if the handshake succeeds, so verify must not act on them.
// As in TLS 1.3, the client finishes first: it learns of the server's rejection at its first read, and never learns the reason.
type Handshaker interface {
	Client(ctx context.Context, raw net.Conn, offered []string, verify func(protocol string, names []string) error) (net.Conn, error)
	Server(ctx context.Context, raw net.Conn, supported []string, verify func(protocol string, offered, names []string) error) (net.Conn, error)
}

// verifyCaller checks a caller's certificate. It returns the caller's ID, except for a join.
func (p *Port) verifyCaller(protocol string, names []string) (string, error) {
	switch protocol {
	case "":
		return "", errors.New("the peer did not request an application protocol (ALPN) in the TLS handshake")
	case protocolJoin:
		return "", accepts(names, "")
	}
	id, err := p.identify(names)
	if errors.Is(err, ErrNotMember) && protocol == protocolRaft && len(names) > 0 {
		return names[len(names)-1], nil // Config.AcceptRaft decides
	}
	return id, err
}

// identify returns the ID of the member at the other end. A certificate that names no member, or several, is an error.
func (p *Port) identify(names []string) (string, error) {
	var members []string
	for _, name := range names {
		if p.config.Member(name) && !slices.Contains(members, name) {
			members = append(members, name)
		}
	}
	switch len(members) {
	case 0:
		return "", fmt.Errorf("peer with a certificate for %v: %w", names, ErrNotMember)
	case 1:
		return members[0], nil
	}
	return "", fmt.Errorf("the peer's certificate must identify one member, but names several members: %v", members)
}

// accepts returns nil if the names of a verified certificate include id, or any node if id is "".
func accepts(names []string, id string) error {
	if len(names) == 0 || id != "" && !slices.Contains(names, id) {
		return fmt.Errorf("%w: %v", ErrWrongPeer, names)
	}
	return nil
}

package sim

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"net"
	"slices"
	"strings"
)

// plainHandshake replaces TLS for the node with this ID. It sends the three flights of TLS 1.3 without cryptography, so all
// simulated nodes have the same CA. It relies on the simulated network, where one read returns one write.
type plainHandshake string

// errAlert is what crypto/tls returns from a read after the peer has rejected the handshake.
var errAlert = &net.OpError{Op: "remote error", Err: errors.New("tls: bad certificate")}

func (id plainHandshake) Client(ctx context.Context, raw net.Conn, offered []string, verify func(protocol string, names []string) error) (net.Conn, error) {
	return handshake(ctx, raw, func(peer *string) error {
		if err := writeFlight(raw, offered...); err != nil {
			return err
		}
		response, err := readFlight(raw)
		if err != nil {
			return err
		}
		if err := verify(response[0], response[1:]); err != nil {
			return err
		}
		*peer = response[1]
		return writeFlight(raw, string(id))
	})
}

func (id plainHandshake) Server(ctx context.Context, raw net.Conn, supported []string, verify func(protocol string, offered, names []string) error) (net.Conn, error) {
	return handshake(ctx, raw, func(peer *string) error {
		offered, err := readFlight(raw)
		if err != nil {
			return err
		}
		i := slices.IndexFunc(supported, func(protocol string) bool { return slices.Contains(offered, protocol) })
		if i < 0 {
			return errors.New("no application protocol")
		}
		if err := writeFlight(raw, supported[i], string(id)); err != nil {
			return err
		}
		names, err := readFlight(raw)
		if err != nil {
			return err
		}
		*peer = names[0]
		return verify(supported[i], offered, names)
	})
}

// handshake runs one side's steps until ctx ends, and sends an alert if they fail.
func handshake(ctx context.Context, raw net.Conn, steps func(peer *string) error) (net.Conn, error) {
	stop := context.AfterFunc(ctx, func() { _ = raw.Close() })
	var peer string
	err := steps(&peer)
	if !stop() {
		return nil, ctx.Err()
	}
	if err != nil {
		raw.(*conn).out.end(errAlert)
		return nil, err
	}
	return securedConn{raw, peer}, nil
}

// securedConn stands for a *tls.Conn. The peer's certificate has only a name.
type securedConn struct {
	net.Conn
	peer string
}

func (c securedConn) ConnectionState() tls.ConnectionState {
	return tls.ConnectionState{PeerCertificates: []*x509.Certificate{{Subject: pkix.Name{CommonName: c.peer}}}}
}

func writeFlight(to net.Conn, fields ...string) error {
	_, err := to.Write([]byte(strings.Join(fields, "\n")))
	return err
}

func readFlight(from net.Conn) ([]string, error) {
	flight := make([]byte, 1<<10)
	n, err := from.Read(flight)
	return strings.Split(string(flight[:n]), "\n"), err
}

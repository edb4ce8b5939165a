package testbed

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"strings"
	"sync/atomic"

	"golang.org/x/net/dns/dnsmessage"
)

// nameServerAddress is the clients' address, which all nodes reach.
const nameServerAddress = "10.231.0.254"

// nameServer is the only DNS server of the nodes and the Front.
type nameServer struct {
	conn    net.PacketConn
	hosts   map[string]netip.Addr // by fully qualified name
	silent  atomic.Bool
	dropped atomic.Int64 // queries
	ended   chan struct{}
	restore func() error // the system's resolv.conf
}

func hostName(node string) string { return node + ".jepsen.test" }

// usesNames reports whether the proxy and the nodes reach the nodes by DNS names.
func (t *Testbed) usesNames() bool {
	return t.options.Front != nil && t.options.Front.Names && t.mode != Proxy && !t.runsEtcd()
}

// named returns an address of a node as the proxy and the other nodes know it.
func (t *Testbed) named(node, address string) string {
	if !t.usesNames() {
		return address
	}
	_, port, _ := net.SplitHostPort(address)
	return net.JoinHostPort(hostName(node), port)
}

// startNameServer starts the DNS server, and makes it that of the harness's mount namespace.
func (t *Testbed) startNameServer() (err error) {
	if !t.usesNames() {
		return nil
	}
	s := &nameServer{hosts: map[string]netip.Addr{}, ended: make(chan struct{})}
	for _, node := range t.order {
		s.hosts[hostName(node)+"."] = netip.MustParseAddrPort(t.net.addresses(node).public).Addr()
	}
	address := nameServerAddress
	if t.options.Direct {
		address = "127.0.0.1"
	}
	if s.conn, err = net.ListenPacket("udp", address+":53"); err != nil {
		return err
	}
	file := filepath.Join(t.secrets(), "resolv.conf")
	if err = replaceFile(file, []byte("nameserver "+address+"\n")); err == nil {
		s.restore, err = mountOver("/etc/resolv.conf", file)
	}
	if err != nil {
		return errors.Join(fmt.Errorf("failed to set up the harness's DNS server: %w", err), s.conn.Close())
	}
	t.names = s
	t.options.Env = append([]string{"GODEBUG=netdns=go"}, t.options.Env...) // the C library might ask a daemon of the machine
	go s.serve()
	return nil
}

// SilenceNameServer makes the DNS server drop all queries, or respond again. It returns how many it has dropped since the last call.
func (t *Testbed) SilenceNameServer(silent bool) int64 {
	t.names.silent.Store(silent)
	return t.names.dropped.Swap(0)
}

func (s *nameServer) serve() {
	defer close(s.ended)
	buffer := make([]byte, 1500)
	for {
		n, from, err := s.conn.ReadFrom(buffer)
		if err != nil {
			return
		}
		var m dnsmessage.Message
		if s.silent.Load() || m.Unpack(buffer[:n]) != nil || len(m.Questions) != 1 {
			s.dropped.Add(1)
			continue
		}
		q := m.Questions[0]
		m.Response, m.Authoritative, m.Additionals = true, true, nil
		if address, known := s.hosts[strings.ToLower(q.Name.String())]; !known {
			m.RCode = dnsmessage.RCodeNameError
		} else if q.Type == dnsmessage.TypeA {
			m.Answers = []dnsmessage.Resource{{Header: dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class}, Body: &dnsmessage.AResource{A: address.As4()}}}
		}
		if response, err := m.Pack(); err == nil {
			_, _ = s.conn.WriteTo(response, from) // the client retries
		}
	}
}

func (s *nameServer) close() error {
	if s == nil {
		return nil
	}
	err := errors.Join(s.conn.Close(), s.restore())
	<-s.ended
	return err
}

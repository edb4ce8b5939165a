package serve

import (
	"context"
	"errors"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"
	"syscall"

	"github.com/leasehold/leasehold/cmd/internal/settings"
)

// ports checks that the node could listen. Ports in use are no fault where the node runs already.
func (r *report) ports(config *Config, inUse bool) {
	all := []struct{ flag, address string }{
		{"listen", config.Listen}, {"peer-listen", config.PeerListen}, {"debug-listen", config.DebugListen}, {"etcd-listen", config.Etcd.Listen},
	}
	for i, each := range all {
		if each.address == "" || checkAddress(each.address) != nil {
			continue
		}
		for _, other := range all[:i] {
			if samePort(other.address, each.address) {
				r.fault(&settings.Fault{Flag: each.flag, Err: errors.New("must not use the same port as --" + other.flag)})
			}
		}
		err := tryPort(each.address)
		switch {
		case errors.Is(err, syscall.EADDRINUSE) && inUse:
			r.note("--%s: %s is in use, which is expected while the node is running", each.flag, each.address)
		case err != nil:
			r.fault(&settings.Fault{Flag: each.flag, Err: err})
		}
	}
	at := make(map[string]string) // member IDs by address
	for _, id := range slices.Sorted(maps.Keys(config.InitialCluster)) {
		address := config.InitialCluster[id]
		if other, twice := at[address]; twice {
			r.warn("--initial-cluster: %s and %s have the same address, %s: a new cluster would wait indefinitely for one of them", other, id, address)
		}
		at[address] = id
	}
}

var errTried = errors.New("port check finished without listening")

// tryPort returns an error if a process could not listen at an address now. It binds the port and never listens, which disturbs
// neither a node that listens there nor one that begins to. It skips host names other than localhost: resolving them needs the
// network.
func tryPort(address string) error {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return err
	}
	if _, err := netip.ParseAddr(host); err != nil && host != "" && host != "localhost" {
		return nil
	}
	config := net.ListenConfig{Control: func(network, address string, conn syscall.RawConn) error {
		if strings.HasPrefix(address, ":") {
			address = map[string]string{"tcp4": "0.0.0.0", "tcp6": "[::]"}[network] + address // net leaves out the address of all interfaces
		}
		at, err := netip.ParseAddrPort(address)
		if err != nil {
			return err
		}
		var bound error
		err = conn.Control(func(fd uintptr) { bound = syscall.Bind(int(fd), bindAddress(network, at)) })
		if err == nil {
			err = bound
		}
		if err == nil {
			err = errTried // ends the attempt before it listens
		}
		return err
	}}
	listener, err := config.Listen(context.Background(), "tcp", address)
	if errors.Is(err, errTried) {
		return nil
	}
	if err == nil {
		err = listener.Close()
	}
	return err
}

func bindAddress(network string, at netip.AddrPort) syscall.Sockaddr {
	if network == "tcp4" {
		return &syscall.SockaddrInet4{Port: int(at.Port()), Addr: at.Addr().As4()}
	}
	if at.Addr().IsUnspecified() {
		return &syscall.SockaddrInet6{Port: int(at.Port())}
	}
	return &syscall.SockaddrInet6{Port: int(at.Port()), Addr: at.Addr().As16()}
}

// samePort reports whether two listeners at these addresses would conflict.
func samePort(a, b string) bool {
	hostA, portA, errA := net.SplitHostPort(a)
	hostB, portB, errB := net.SplitHostPort(b)
	if errA != nil || errB != nil || portA != portB || portA == "0" {
		return false
	}
	return hostA == hostB || isWildcard(hostA) || isWildcard(hostB)
}

func isWildcard(host string) bool {
	address, err := netip.ParseAddr(host)
	return host == "" || err == nil && address.IsUnspecified()
}

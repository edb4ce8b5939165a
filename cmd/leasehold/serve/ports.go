package serve

import (
	"fmt"
	"net"
	"runtime"

	"golang.org/x/net/netutil"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/process"
)

// ports are a node's listeners. etcd is nil without --etcd-listen.
type ports struct {
	api, peer, etcd net.Listener
	turns           *turns // of the handshakes on api and etcd
}

// openPorts opens the ports and adds each to parts. The etcd port has a quarter of the limit on open files to itself, so that the clients
// of one port cannot lock out those of the other.
func openPorts(config Config, room *budget, parts *started) (open ports, err error) {
	listen := func(part, flag, address string) (net.Listener, error) {
		listener, err := net.Listen("tcp", address)
		if err != nil {
			return nil, fmt.Errorf("--%s: %w", flag, err)
		}
		parts.logger.Debug("listening", "flag", "--"+flag, "address", listener.Addr().String())
		parts.add(part, func() { listener.Close() })
		return listener, nil
	}
	apiConnections, etcdConnections, err := connectionLimits(config)
	if err != nil {
		return ports{}, err
	}
	if open.api, err = listen("API port", "listen", config.Listen); err != nil {
		return ports{}, err
	}
	if open.peer, err = listen("peer port", "peer-listen", config.PeerListen); err != nil {
		return ports{}, err
	}
	open.turns = newTurns(runtime.GOMAXPROCS(0))
	if config.Etcd.Listen != "" {
		if open.etcd, err = listen("etcd port", "etcd-listen", config.Etcd.Listen); err != nil {
			return ports{}, err
		}
		open.etcd = &greeter{netutil.LimitListener(open.etcd, etcdConnections), open.turns}
	}
	open.api = &greeter{room.listen(open.api, apiConnections), open.turns}
	return open, nil
}

// connectionLimits returns how many connections the API port and the etcd port may have.
func connectionLimits(config Config) (api, etcd int, err error) {
	most, err := process.MaxConnections(1)
	if config.Etcd.Listen == "" {
		return most, 0, err
	}
	return most - most/4, max(1, most/4), err
}

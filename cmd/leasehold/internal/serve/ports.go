package serve

import (
	"fmt"
	"net"
	"runtime"

	"golang.org/x/net/netutil"

	"github.com/leasehold/leasehold/cmd/internal/process"
)

// ports are a node's listeners. The etcd listener is nil unless --etcd-listen is set.
type ports struct {
	api, peer, etcd net.Listener
	scheduler       *handshakeScheduler // shared by the TLS handshakes of the API port and the etcd port
}

// openPorts opens the listeners and adds each to components, which closes them at shutdown. The open file limit bounds the total number of
// connections. A quarter of them is reserved for the etcd port, so that the clients of one port cannot lock out the clients of the other.
func openPorts(config Config, limiter *memoryLimiter, components *componentStack) (listeners ports, err error) {
	listen := func(name, flag, address string) (net.Listener, error) {
		listener, err := net.Listen("tcp", address)
		if err != nil {
			return nil, fmt.Errorf("--%s: %w", flag, err)
		}
		components.logger.Debug("listening", "flag", "--"+flag, "address", listener.Addr().String())
		components.add(name, func() { listener.Close() })
		return listener, nil
	}
	apiConnections, etcdConnections, err := connectionLimits(config)
	if err != nil {
		return ports{}, err
	}
	if listeners.api, err = listen("API port", "listen", config.Listen); err != nil {
		return ports{}, err
	}
	if listeners.peer, err = listen("peer port", "peer-listen", config.PeerListen); err != nil {
		return ports{}, err
	}
	listeners.scheduler = newHandshakeScheduler(runtime.GOMAXPROCS(0))
	if config.Etcd.Listen != "" {
		if listeners.etcd, err = listen("etcd port", "etcd-listen", config.Etcd.Listen); err != nil {
			return ports{}, err
		}
		listeners.etcd = &handshakeListener{netutil.LimitListener(listeners.etcd, etcdConnections), listeners.scheduler}
	}
	listeners.api = &handshakeListener{limiter.limitListener(listeners.api, apiConnections), listeners.scheduler}
	return listeners, nil
}

func connectionLimits(config Config) (api, etcd int, err error) {
	total, err := process.MaxConnections(1)
	if config.Etcd.Listen == "" {
		return total, 0, err
	}
	return total - total/4, max(1, total/4), err
}

package testbed

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
)

// haproxyConfig has the settings of docs/deploy/balancers/haproxy.cfg. etcd's /readyz makes a linearizable read.
const haproxyConfig = `global
    maxconn 1000
listen etcd
    bind %s
    mode tcp
    balance roundrobin
    timeout connect 1s
    retries 2
    option redispatch 1
    timeout client 24h
    timeout server 24h
    option tcpka
    option httpchk GET /readyz
    timeout check 1s
    default-server check check-ssl verify required ca-file %q inter 500ms fastinter 100ms fall 2 rise 2 on-marked-down shutdown-sessions
`

// startHAProxy starts HAProxy before the members of etcd, and returns its URL.
func (t *Testbed) startHAProxy(ctx context.Context) (string, error) {
	address, err := t.frontAddress()
	if err != nil {
		return "", err
	}
	config := fmt.Sprintf(haproxyConfig, address, t.CAFile())
	for _, node := range t.order {
		at := t.net.addresses(node)
		_, checkPort, _ := strings.Cut(at.public, ":") // not the etcd port, whose packets Carrier counts
		config += fmt.Sprintf("    server %s %s port %s\n", node, at.publicEtcd, checkPort)
	}
	return "https://" + address, t.runHAProxy(ctx, config)
}

func (t *Testbed) runHAProxy(ctx context.Context, config string) error {
	file := filepath.Join(t.frontDir(), "haproxy.cfg")
	if err := replaceFile(file, []byte(config)); err != nil {
		return err
	}
	if _, err := t.run(ctx, t.options.Front.HAProxy, "-c", "-f", file); err != nil {
		return err
	}
	return t.startInFront("haproxy", t.options.Front.HAProxy, "-db", "-f", file)
}

package serve

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/testkit/commandtest"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup"
)

// alone returns the configuration of a node that forms a cluster by itself, on free ports.
func alone(t *testing.T) Config {
	dir := t.TempDir()
	_, err := setup.Make(dir, []string{"n1"}, time.Now())
	require.NoError(t, err)
	file := func(name string) string { return filepath.Join(dir, name) }
	config, err := parse(t, []string{
		"--id", "n1", "--data-dir", file("data"), "--listen", "127.0.0.1:0", "--peer-listen", "127.0.0.1:0", "--initial-cluster", "n1=127.0.0.1:1",
		"--tls-cert-file", file("n1/server.crt"), "--tls-private-key-file", file("n1/server.key"), "--client-ca-file", file("ca.crt"),
		"--peer-cert-file", file("n1/peer.crt"), "--peer-key-file", file("n1/peer.key"), "--peer-ca-file", file("peer-ca.crt"),
	}, nil, "")
	require.NoError(t, err)
	require.NoError(t, config.Validate())
	config.Complete()
	return config
}

// stopLog calls serving once a node serves, and holds all lines that it logs.
type stopLog struct {
	commandtest.Text
	serving func()
}

func (l *stopLog) Write(line []byte) (int, error) {
	if l.serving != nil && strings.Contains(string(line), "serving: version") {
		l.serving()
	}
	return l.Text.Write(line)
}

// stopped returns the components that were stopped, in order.
func (l *stopLog) stopped() (parts []string) {
	for _, found := range regexp.MustCompile(`stopping: part="?([^"\n]+)`).FindAllStringSubmatch(l.String(), -1) {
		parts = append(parts, found[1])
	}
	return parts
}

func (l *stopLog) logger() hclog.Logger {
	return hclog.New(&hclog.LoggerOptions{Output: l, Level: hclog.Debug})
}

var (
	partsBeforeNode = []string{"API server", "traces", "SIGHUP handler", "audit log", "token and RBAC reloader", "certificate reloader", "profiles", "peer port", "API port"}
	partsOfNode     = []string{"watches", "memory management", "client certificate recheck", "controllers", "identity Lease", "requests", "election observer", "move", "etcd server", "Lease holder log", "revocation exchange", "node", "status socket", "member settings comparison", "data disk metrics", "backups"}
)

func TestANodeStopsItsPartsInTheReverseOrderOfTheirStart(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	log := &stopLog{serving: stop}
	require.NoError(t, serve(ctx, alone(t), nil, nil, log.logger()))
	assert.Equal(t, append(partsOfNode, partsBeforeNode...), log.stopped())
	assert.Less(t, strings.Index(log.String(), "stopping: part=node"), strings.Index(log.String(), "stopped\n"), "the node closes without an error")
}

func TestAPartThatFailsToStartStopsThoseBeforeIt(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer taken.Close()
	file := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(file, nil, 0o600))
	for name, c := range map[string]struct {
		spoil   func(*Config)
		fault   string
		stopped []string
	}{
		"API port":  {func(c *Config) { c.Listen = taken.Addr().String() }, "--listen", nil},
		"profiles":  {func(c *Config) { c.DebugListen = taken.Addr().String() }, "--debug-listen", []string{"peer port", "API port"}},
		"audit log": {func(c *Config) { c.Audit.Path = filepath.Join(file, "audit.log") }, "--audit-log-path", partsBeforeNode[4:]},
		"node":      {func(c *Config) { c.DataDir = file }, "not a directory", partsBeforeNode},
	} {
		t.Run(name, func(t *testing.T) {
			config := alone(t)
			c.spoil(&config)
			log := &stopLog{}
			require.ErrorContains(t, serve(t.Context(), config, nil, nil, log.logger()), c.fault)
			assert.Equal(t, c.stopped, log.stopped())
		})
	}
}

package dev

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cluster/durable"
	"github.com/leasehold/leasehold/cmd/internal/printable"
)

// control is the content of DIR/control: how to reach the leasehold dev that runs the cluster of DIR. The file exists while it
// runs.
type control struct {
	Address string `json:"address"`
	Token   string `json:"token"`
}

// serveControl accepts requests to restart a node, on a loopback port and with the token in DIR/control.
func (d *devCluster) serveControl(ctx context.Context) (closeControl func(), err error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	c := control{Address: listener.Addr().String(), Token: rand.Text()}
	data, err := json.Marshal(c)
	if err != nil {
		return nil, err
	}
	path := d.layout.Path("control")
	if err := durable.WriteSecret(path, data); err != nil {
		listener.Close()
		return nil, err
	}
	mux := http.NewServeMux()
	mux.HandleFunc("POST /restart/{k}", func(w http.ResponseWriter, r *http.Request) {
		if subtle.ConstantTimeCompare([]byte(r.Header.Get("Authorization")), []byte("Bearer "+c.Token)) != 1 {
			http.Error(w, "invalid token", http.StatusForbidden)
			return
		}
		reached, err := d.restart(r.Context(), r.PathValue("k"))
		if err != nil {
			http.Error(w, err.Error(), http.StatusConflict)
			return
		}
		_, _ = io.WriteString(w, reached) // fails when the client is gone
	})
	server := &http.Server{
		Handler:           mux,
		ReadHeaderTimeout: 5 * time.Second,
		BaseContext:       func(net.Listener) context.Context { return ctx }, // so that a restart under way ends too
	}
	go func() { _ = server.Serve(listener) }() // ends with ErrServerClosed
	return func() {
		server.Close()
		os.Remove(path)
	}, nil
}

// restart starts node k, after stopping it if it runs. It waits until the node serves, or only until it is alive if no majority
// runs. It returns which of the two it waited for.
func (d *devCluster) restart(ctx context.Context, text string) (string, error) {
	k, err := strconv.Atoi(text)
	if err != nil || k < 1 || k > d.layout.Nodes {
		return "", fmt.Errorf("node %q does not exist: the nodes are 1 to %d", text, d.layout.Nodes)
	}
	d.restarts[k].Lock()
	defer d.restarts[k].Unlock()
	if err := d.stopNode(k); err != nil {
		d.say("%v", err)
	}
	if err := d.startNode(k); err != nil {
		return "", err
	}
	path, reached := "/readyz", "is ready"
	if d.running() <= d.layout.Nodes/2 {
		path, reached = "/livez", "is running, and will be ready once a majority of the nodes is running"
	}
	if err := d.awaitNode(ctx, k, path); err != nil {
		return "", err
	}
	if err := ctx.Err(); err != nil {
		return "", err
	}
	d.say("%s: %s", d.layout.ID(k), reached)
	return reached, nil
}

// stopNode stops node k if it runs.
func (d *devCluster) stopNode(k int) error {
	d.mu.Lock()
	p := d.nodes[k]
	if p != nil {
		d.leaving[p] = true
	}
	d.mu.Unlock()
	if p == nil {
		return nil
	}
	return p.stop(stopGrace)
}

// running returns how many nodes run.
func (d *devCluster) running() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	n := 0
	for _, p := range d.nodes {
		if p.running() {
			n++
		}
	}
	return n
}

func devRestartCommand() *cobra.Command {
	var dir string
	command := &cobra.Command{
		Use:   "restart NUMBER",
		Short: "Restart a node of a running development cluster",
		Long: `Restart a node of the cluster that "leasehold dev" is running, for example to
test how a client handles a failover.

The node is stopped first if it is running. The command waits until the node is
ready. If too few nodes are running for a quorum, it waits only until the node
has started.`,
		Example: `  # Restart node-2
  leasehold dev restart 2

  # Restart node-1 of the cluster in another directory
  leasehold dev restart 1 --dir second`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 {
				return errors.New("specify the number of one node, for example: leasehold dev restart 2")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			return askRestart(cmd, dir, strings.TrimPrefix(args[0], "node-"))
		},
	}
	command.Flags().StringVar(&dir, "dir", ".leasehold", "directory of the development cluster")
	return command
}

func askRestart(cmd *cobra.Command, dir, k string) error {
	data, err := os.ReadFile(filepath.Join(dir, "control"))
	if err != nil {
		return fmt.Errorf("no development cluster is running in %s (start one with `leasehold dev`, or set --dir): %w", dir, err)
	}
	var c control
	if err := json.Unmarshal(data, &c); err != nil {
		return fmt.Errorf("%s: %w", filepath.Join(dir, "control"), err)
	}
	request, err := http.NewRequestWithContext(cmd.Context(), http.MethodPost, "http://"+c.Address+"/restart/"+url.PathEscape(k), nil)
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+c.Token)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return fmt.Errorf("the development cluster in %s is not responding: %w", dir, err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return fmt.Errorf("lost the connection to the development cluster in %s: %w", dir, err)
	}
	if response.StatusCode != http.StatusOK {
		return errors.New(strings.TrimSpace(string(body)))
	}
	fmt.Fprintln(cmd.OutOrStdout(), printable.Line(fmt.Sprintf("node-%s %s", k, body)))
	return nil
}

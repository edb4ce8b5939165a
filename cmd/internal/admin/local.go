package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"github.com/hashicorp/go-hclog"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cmd/internal/printable"
)

// statusSocket is a Unix socket in the data directory that answers GET of StatusPath with the status of all members. The mode of the
// file admits only root and the user that runs the server; there is no other check.
const statusSocket = "status.sock"

// maxSocketPath is a length, in bytes, that every system allows for the path of a socket.
const maxSocketPath = 100

// socketAddress returns an address for a socket in dir. If the path is too long, the address goes through /proc/self/fd, which only
// Linux has. The caller must call release when it has no more use for the address.
func socketAddress(dir string) (address string, release func(), err error) {
	if path := filepath.Join(dir, statusSocket); len(path) <= maxSocketPath {
		return path, func() {}, nil
	}
	opened, err := os.Open(dir)
	if err != nil {
		return "", nil, err
	}
	return fmt.Sprintf("/proc/self/fd/%d/%s", opened.Fd(), statusSocket), func() { opened.Close() }, nil
}

// ServeLocally serves statusSocket until stop is called, with what members returns. This process must hold the data directory, since a socket that is there is
// replaced. If the file system takes no sockets, a warning is logged and the node serves without one.
func ServeLocally(dir string, members func(context.Context) ([]Node, error), logger hclog.Logger) (stop func()) {
	address, release, err := socketAddress(dir)
	if err != nil {
		logger.Warn("failed to create the status socket, so `leasehold status --data-dir` will not work", "error", err)
		return func() {}
	}
	listener, own, err := listenPrivately(address)
	if err != nil {
		release()
		logger.Warn("failed to create the status socket, so `leasehold status --data-dir` will not work", "error", err)
		return func() {}
	}
	mux := http.NewServeMux()
	mux.HandleFunc("GET "+StatusPath, func(w http.ResponseWriter, r *http.Request) {
		nodes, err := members(r.Context())
		if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(nodes) // fails when the caller is gone
	})
	server := &http.Server{Handler: mux, ReadHeaderTimeout: Timeout, IdleTimeout: Timeout}
	go func() { _ = server.Serve(listener) }() // ends with ErrServerClosed
	return func() {
		removeOwn(address, own)
		server.Close()
		release()
	}
}

// removeOwn removes a socket unless another process has put its own there. The listener must still be open: it keeps the file system from
// giving the other socket the same inode number.
func removeOwn(address string, own os.FileInfo) {
	if there, err := os.Lstat(address); err == nil && os.SameFile(there, own) {
		_ = os.Remove(address) // the next process replaces one that is left
	}
}

// listenPrivately listens on a socket that only this process's user, and root, may connect to. The process's umask ensures that from
// the moment when the file exists. Closing the listener does not remove the file, which own describes.
func listenPrivately(address string) (_ net.Listener, own os.FileInfo, err error) {
	if there, err := os.Lstat(address); err == nil && there.Mode().IsRegular() && there.Size() > 0 {
		return nil, nil, fmt.Errorf("%s in the data directory is not a socket: move or delete it", statusSocket)
	}
	if err := os.Remove(address); err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, nil, err
	}
	listener, err := net.ListenUnix("unix", &net.UnixAddr{Name: address, Net: "unix"})
	if err != nil {
		return nil, nil, err
	}
	listener.SetUnlinkOnClose(false)
	if err := os.Chmod(address, 0o600); err != nil {
		return nil, nil, errors.Join(err, listener.Close())
	}
	if own, err = os.Lstat(address); err != nil {
		return nil, nil, errors.Join(err, listener.Close())
	}
	return listener, own, nil
}

// AskLocally asks the node that uses a data directory of this machine.
func AskLocally(ctx context.Context, dir string) ([]Node, error) {
	address, release, err := socketAddress(dir)
	if err != nil {
		return nil, explainLocally(dir, err)
	}
	defer release()
	ctx, cancel := context.WithTimeout(ctx, 2*Timeout)
	defer cancel()
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, "unix", address)
	}}}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://node"+StatusPath, nil)
	if err != nil {
		return nil, err
	}
	response, err := client.Do(request)
	if err != nil {
		return nil, explainLocally(dir, err)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		said, _ := io.ReadAll(io.LimitReader(response.Body, 4<<10)) // it only explains
		return nil, starting{fmt.Errorf("--data-dir: the node that uses %s responded with %d: %s",
			printable.Line(dir), response.StatusCode, printable.Line(strings.TrimSpace(string(said))))}
	}
	var nodes []Node
	if err := json.NewDecoder(response.Body).Decode(&nodes); err != nil {
		return nil, starting{fmt.Errorf("--data-dir: failed to read the response from the node that uses %s: %w", printable.Line(dir), err)}
	}
	for i := range nodes {
		if strings.HasSuffix(nodes[i].Error, cluster.ErrNotTold.Error()) {
			nodes[i].Barred = cluster.ErrNotTold
		}
	}
	return nodes, nil
}

package datadir

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/leasehold/leasehold/cluster/durable"
	"github.com/leasehold/leasehold/cluster/internal/raftstore"
)

const incarnationFile = "incarnation"

// incarnation returns the random name of a data directory. A directory without a log gets a new name even if it has
// one. Either no peer knows the old name, because a node creates its log before it talks to peers; or the log is lost,
// and with it the votes and acknowledgements that the node gave under that name.
func incarnation(dir string) (string, error) {
	_, err := os.Stat(filepath.Join(dir, raftstore.BoltFile))
	switch {
	case err == nil:
		return IncarnationOf(dir)
	case !errors.Is(err, fs.ErrNotExist):
		return "", err
	}
	name := rand.Text()
	return name, durable.WriteShared(filepath.Join(dir, incarnationFile), []byte(name+"\n"))
}

// IncarnationOf returns the name by which a cluster knows a data directory that holds data.
func IncarnationOf(dir string) (string, error) {
	path := filepath.Join(dir, incarnationFile)
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return "", fmt.Errorf("%s is missing: %w", path, raftstore.ErrDamaged)
	}
	if err != nil {
		return "", err
	}
	name := strings.TrimSpace(string(data))
	if name == "" {
		return "", fmt.Errorf("%s is empty: %w", path, raftstore.ErrDamaged)
	}
	return name, nil
}

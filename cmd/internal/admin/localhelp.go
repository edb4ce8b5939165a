package admin

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cmd/internal/printable"
	"github.com/leasehold/leasehold/cmd/internal/process"
)

// whereKubeconfig says how to get a kubeconfig.
const whereKubeconfig = "To create a kubeconfig, run `leasehold kubeconfig --user NAME --group system:masters --server URL` in the directory that contains the cluster's pki/ directory"

// starting marks an error of AskLocally that disappears when the node has started.
type starting struct{ error }

// MayBeStarting reports whether an error of AskLocally may disappear when the node has started.
func MayBeStarting(err error) bool {
	_, is := errors.AsType[starting](err)
	return is
}

// explainLocally returns an error that says why the node of a data directory cannot be asked, and what to do instead.
func explainLocally(dir string, err error) error {
	inUse, _ := cluster.InUse(dir) // if the lock cannot be read, err decides
	info, missing := os.Stat(dir)
	name := printable.Line(dir)
	switch {
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("--data-dir: only root and the user that runs the server may query the node that uses %s. Run this as %s, or use a kubeconfig.\n%s",
			name, owner(dir), whereKubeconfig)
	case errors.Is(missing, fs.ErrNotExist):
		return starting{fmt.Errorf("--data-dir: %s does not exist", name)}
	case missing != nil || !info.IsDir():
		return fmt.Errorf("--data-dir: %s is not a directory", name)
	case inUse:
		return starting{fmt.Errorf("--data-dir: the node that uses %s does not respond on its status socket. It may still be starting, its version may be too old, or it may have failed to create the socket.\nTry again, check the node's log, or use a kubeconfig. %s", name, whereKubeconfig)}
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ECONNREFUSED):
		return starting{fmt.Errorf("--data-dir: no node is running with %s. Start the node, or check its log if it failed to start", name)}
	}
	return starting{fmt.Errorf("--data-dir: failed to query the node that uses %s: %w", name, err)}
}

// owner returns the name of the user that a data directory belongs to.
func owner(dir string) string {
	info, err := os.Stat(dir)
	if err != nil {
		return "that user"
	}
	return process.OwnerName(info)
}

package datadir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/leasehold/leasehold/cluster/durable"
)

// differsFile is the file in a data directory that says why its node must not serve any more.
const differsFile = "differs"

// ErrDiffers says that this node's state is wrong: a majority of the members has another state at the same index of the
// log. The cause is a fault of memory, of a disk or of this program, and no answer of this node can be relied on.
var ErrDiffers = errors.New("the state of this node differs from that of the others, so it cannot continue: check the machine's memory and disk, then resynchronize it from its peers (`leasehold repair`)")

// NoteDiffering notes why the node of a data directory must not start from it again, and returns the path of the note.
func NoteDiffering(dir string, why error) (note string, err error) {
	note = filepath.Join(dir, differsFile)
	return note, durable.WriteShared(note, []byte(why.Error()+"\n"))
}

// NotDiffering returns ErrDiffers if NoteDiffering has noted it in a data directory.
func NotDiffering(dir string) error {
	path := filepath.Join(dir, differsFile)
	why, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return fmt.Errorf("the file %s marks this node as corrupt (%s): %w", path, strings.TrimSpace(strings.TrimSuffix(strings.TrimSpace(string(why)), ": "+ErrDiffers.Error())), ErrDiffers)
}

package holders

import (
	"errors"
	"fmt"
	"os"
	"syscall"

	"github.com/leasehold/leasehold/cluster/durable"
)

// positionFile begins with a dot, so that it does not make a data directory count as used.
const positionFile = ".holder-log"

// position is how far the node has logged. An older position only repeats lines, so its file is not synced.
type position struct {
	revision     uint64 // the last one read; 0 if unknown
	dropped      uint64 // lines that were dropped and are not reported yet
	firstDropped uint64 // the revision of the first of them
}

// readPosition returns the zero value if the file is missing or corrupt.
func readPosition(path string) (p position) {
	data, _ := os.ReadFile(path)
	if _, err := fmt.Sscanf(string(data), "%d %d %d", &p.revision, &p.dropped, &p.firstDropped); err != nil || string(data) != p.line() {
		return position{}
	}
	return p
}

// write overwrites the file in place, which also works on a full disk.
func (p position) write(path string) error {
	line := p.line()
	file, err := os.OpenFile(path, os.O_WRONLY|syscall.O_NOFOLLOW, 0)
	if err != nil {
		return durable.WriteShared(path, []byte(line))
	}
	_, err = file.WriteString(line)
	return errors.Join(err, file.Truncate(int64(len(line))), file.Close())
}

func (p position) line() string {
	return fmt.Sprintf("%020d %020d %020d\n", p.revision, p.dropped, p.firstDropped)
}

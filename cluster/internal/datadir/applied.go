package datadir

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/leasehold/leasehold/cluster/durable"
	"github.com/leasehold/leasehold/cluster/internal/lineage"
)

// appliedFile names an entry that the node has applied. Raft does not store its commit index, so after a restart only this file tells
// which entries must never be replaced. Any earlier value is still true, so the file is not synced, and is ignored if it is corrupt.
const appliedFile = "applied"

// ReadApplied returns what WriteApplied stored for this incarnation, or the zero value.
func ReadApplied(dir, incarnation string) (p lineage.Point) {
	data, _ := os.ReadFile(filepath.Join(dir, appliedFile))
	if _, err := fmt.Sscanf(string(data), "%d %d %d", &p.Index, &p.Term, &p.Leader); err != nil || string(data) != appliedLine(incarnation, p) {
		return lineage.Point{}
	}
	return p
}

// WriteApplied overwrites the file in place.
func WriteApplied(dir, incarnation string, p lineage.Point) error {
	path, line := filepath.Join(dir, appliedFile), appliedLine(incarnation, p)
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
		return durable.WriteShared(path, []byte(line))
	}
	if err != nil {
		return err
	}
	_, err = file.WriteString(line)
	return errors.Join(err, file.Close())
}

// appliedLine always has the same length.
func appliedLine(incarnation string, p lineage.Point) string {
	numbers := fmt.Sprintf("%020d %020d %010d", p.Index, p.Term, p.Leader)
	return fmt.Sprintf("%s %08x\n", numbers, crc32.ChecksumIEEE([]byte(numbers+incarnation)))
}

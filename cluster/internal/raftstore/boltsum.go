package raftstore

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/leasehold/leasehold/cluster/durable"
)

// boltSum is the suffix of the file that holds the checksum of the whole bolt file while no process uses the bolt file.
// The other checks do not notice every change: a changed page number may lead to an older page with the same keys. A
// node writes the checksum when it stops in good order, and the next one deletes it before it writes to the log; a node
// that was killed leaves none. The checksum's file also has the number of the last transaction, because a version that
// does not know the checksum leaves it in place.
const boltSum = ".sum"

// sealBolt writes the checksum of a bolt file that has been closed.
func sealBolt(path string) error {
	meta, err := verifyMeta(path)
	if err != nil {
		return err
	}
	sum, err := sumOf(path)
	if err != nil {
		return err
	}
	return durable.WriteShared(path+boltSum, []byte(sealText(meta.transaction, sum)))
}

// sealText returns one line: the transaction, the checksum, and a checksum of these two.
func sealText(transaction uint64, sum uint32) string {
	text := fmt.Sprintf("%d %08x", transaction, sum)
	return fmt.Sprintf("%s %08x\n", text, crc32.Checksum([]byte(text), castagnoli))
}

// checkSeal returns an error if a bolt file has changed since its checksum was written. It ignores a checksum that is
// missing, damaged, or of another transaction.
func checkSeal(path string) error {
	text, err := os.ReadFile(path + boltSum)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	meta, err := verifyMeta(path)
	if err != nil {
		return err
	}
	var transaction uint64
	var sum uint32
	if n, _ := fmt.Sscanf(string(text), "%d %x", &transaction, &sum); n < 2 || transaction != meta.transaction || string(text) != sealText(transaction, sum) {
		return nil
	}
	switch now, err := sumOf(path); {
	case err != nil:
		return err
	case now != sum:
		return fmt.Errorf("%s: the file has changed since the node stopped: %w", path, ErrDamaged)
	}
	return nil
}

// unseal deletes the checksum durably. It must be called before the bolt file is written to.
func unseal(path string) error {
	err := os.Remove(path + boltSum)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return errors.Join(err, durable.Dir(filepath.Dir(path)))
}

func sumOf(path string) (uint32, error) {
	file, err := os.Open(path)
	if err != nil {
		return 0, err
	}
	defer file.Close()
	sum := crc32.New(castagnoli)
	_, err = io.Copy(sum, file)
	return sum.Sum32(), err
}

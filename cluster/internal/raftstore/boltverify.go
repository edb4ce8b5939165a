package raftstore

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"os"
	"path/filepath"
	"runtime/debug"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
	boltdb "github.com/hashicorp/raft-boltdb/v2"
	bolterrors "go.etcd.io/bbolt/errors"
)

// verifyBolt checks the file, every entry of the log in it or in its segments, and that the log goes on from
// the snapshot without a gap. Damage makes bolt panic or fault in a goroutine of its own, where no caller can recover.
// So verifyPages checks all pages before bolt reads one.
func verifyBolt(path string, snapshot *raft.SnapshotMeta) (err error) {
	unlock, err := shareBolt(path) // pages that another process moves meanwhile would look like damage
	if err != nil {
		return err
	}
	defer unlock()
	conf, err := verifyPages(path)
	if err != nil {
		return err
	}
	if err := errors.Join(verifyNames(conf), checkSums(conf)); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer recoverDamage(path, &err)
	store, err := boltdb.New(boltdb.Options{Path: path, BoltOptions: boltOptions(true)})
	if err != nil {
		return refuse(path, err)
	}
	defer store.Close()
	current, err := checkedStable{store}.GetUint64([]byte(KeyCurrentTerm))
	if err != nil && !NotFound(err) {
		return fmt.Errorf("%s: %w", path, Damaged(err))
	}
	voted, _, err := newVoteStore(store).vote()
	if err != nil && !NotFound(err) {
		return fmt.Errorf("%s: %w", path, Damaged(err))
	}
	if voted > current { // raft stores a term before it votes in it
		return fmt.Errorf("%s: the stored vote is for term %d, which is after the current term %d: %w", path, voted, current, ErrDamaged)
	}
	if list, migrated := conf[keySegments]; migrated {
		err = verifySegments(filepath.Dir(path), list, snapshot)
	} else {
		err = verifyEntries(path, store, snapshot)
	}
	if err != nil {
		return err
	}
	return checkSeal(path) // last, because its error does not say what is damaged
}

// shareBolt takes the lock that bolt takes to read a file. It also excludes versions that do not lock the data directory.
func shareBolt(path string) (unlock func() error, err error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	for deadline := time.Now().Add(LockTimeout); ; time.Sleep(50 * time.Millisecond) {
		err = syscall.Flock(int(file.Fd()), syscall.LOCK_SH|syscall.LOCK_NB)
		switch {
		case err == nil:
			return file.Close, nil
		case !errors.Is(err, syscall.EWOULDBLOCK):
			return nil, errors.Join(fmt.Errorf("lock %s: %w", path, err), file.Close())
		case time.Now().After(deadline):
			return nil, errors.Join(refuse(path, bolterrors.ErrTimeout), file.Close())
		}
	}
}

func verifyEntries(path string, store *boltdb.BoltStore, snapshot *raft.SnapshotMeta) error {
	var base uint64 // the snapshot covers the entries up to here, so the log may lack some of them
	if snapshot != nil {
		base = snapshot.Index
	}
	first, err := store.FirstIndex()
	if err != nil {
		return refuse(path, err)
	}
	last, err := store.LastIndex()
	if err != nil {
		return refuse(path, err)
	}
	if first > base {
		first = base + 1 // so that a gap after the snapshot is noticed
	}
	log := checkedLog{store}
	for index := first; index <= last; index++ {
		err := log.GetLog(index, new(raft.Log))
		if err != nil && !(index <= base && errors.Is(err, raft.ErrLogNotFound)) {
			return fmt.Errorf("%s: entry %d: %w", path, index, Damaged(err))
		}
	}
	return nil
}

// verifyMeta checks both of bolt's meta pages and returns the content of the later one. If one is damaged, bolt
// silently uses the other. That may be the older one, and the last transaction, with a vote or an acknowledged entry,
// would be lost. (A crash leaves both whole: a meta page's content is smaller than a sector.)
func verifyMeta(path string) (newest boltMeta, err error) {
	file, err := os.Open(path)
	if err != nil {
		return newest, err
	}
	defer file.Close()
	pageSize := int64(os.Getpagesize())
	for page := range int64(2) {
		// A page's header of 16 bytes, then the meta: magic, version, page size, flags (4 bytes each), root bucket (16),
		// freelist, high water mark, transaction (8 each), and the FNV-1a sum of all that.
		var meta [64]byte
		_, err := file.ReadAt(meta[:], page*pageSize+boltHeader)
		if err != nil && !errors.Is(err, io.EOF) {
			return newest, fmt.Errorf("read %s: %w", path, err)
		}
		sum := fnv.New64a()
		_, _ = sum.Write(meta[:56])
		number := binary.NativeEndian.Uint64
		if binary.NativeEndian.Uint32(meta[0:]) != 0xED0CDAED || number(meta[56:]) != sum.Sum64() {
			return newest, fmt.Errorf("%s: invalid meta page %d: %w", path, page, ErrDamaged)
		}
		says := boltMeta{
			pageSize: int64(binary.NativeEndian.Uint32(meta[8:])), root: number(meta[16:]), high: number(meta[40:]), transaction: number(meta[48:]),
		}
		pageSize = says.pageSize
		if page == 0 || says.transaction > newest.transaction {
			newest = says
		}
	}
	return newest, nil
}

// verifyNames returns an error if a key differs from one of our keys in exactly one byte. Any other unknown key may be
// a newer version's.
func verifyNames(conf map[string][]byte) error {
	known := []string{KeyCurrentTerm, keyVote}
	for _, value := range []string{keyOwner, keySegments, KeyAddresses, KeyAdmission, KeyBound, KeyForming, KeyPeers, KeyPlacement} {
		known = append(known, value, value+sumSuffix)
	}
	for name := range conf {
		for _, known := range known {
			if differing(name, known) == 1 {
				return fmt.Errorf("found the key %q, which looks like a corrupted form of %s: %w", name, known, ErrDamaged)
			}
		}
	}
	return nil
}

// differing counts the bytes in which two names differ. If their lengths differ, it counts all of b.
func differing(a, b string) (n int) {
	if len(a) != len(b) {
		return len(b)
	}
	for i := range len(a) {
		if a[i] != b[i] {
			n++
		}
	}
	return n
}

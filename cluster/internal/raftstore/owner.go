package raftstore

import (
	"fmt"
	"path/filepath"
	"runtime/debug"

	boltdb "github.com/hashicorp/raft-boltdb/v2"
)

// Claim makes sure that the stores, in directory dir, belong to node id, and marks new ones. With another node's stores, as when two
// volumes are swapped, a node would forget its own votes and acknowledgements.
func (s *Stores) Claim(dir, id string) error {
	owner, err := s.Stable.Get([]byte(keyOwner))
	switch {
	case NotFound(err) || err == nil && len(owner) == 0:
		return s.Stable.Set([]byte(keyOwner), []byte(id))
	case err != nil:
		return err
	case string(owner) != id:
		return fmt.Errorf("%s holds the data of node %s", filepath.Join(dir, BoltFile), owner)
	}
	return nil
}

// OwnerOf returns the ID of the node whose data dir holds, "" if it cannot be read.
func OwnerOf(dir string) string { return Peek(dir, keyOwner) }

// Peek returns a value of a closed stable store that may be corrupt, "" if it cannot be read.
func Peek(dir, key string) string {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() { _ = recover() }() // bolt panics on damage
	store, err := boltdb.New(boltdb.Options{Path: filepath.Join(dir, BoltFile), BoltOptions: boltOptions(true)})
	if err != nil {
		return ""
	}
	defer store.Close()
	data, err := store.Get([]byte(key))
	if err != nil {
		return ""
	}
	return string(data)
}

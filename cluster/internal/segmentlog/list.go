package segmentlog

import (
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft-wal/types"
)

// list says which segments make up the log. It is stored as JSON. All segments but the last are sealed.
type list struct {
	types.PersistentState
	// Reached is the last index at an orderly stop. The log cannot be shorter until the segments change.
	Reached uint64 `json:",omitempty"`
}

func decodeList(dir string, data []byte) (*list, error) {
	l := &list{}
	if len(data) == 0 {
		return l, nil
	}
	if err := json.Unmarshal(data, l); err != nil {
		return nil, &DamageError{dir, fmt.Sprintf("failed to decode the list of log segments: %v", err)}
	}
	return l, nil
}

// listStore is the library's types.MetaStore.
type listStore struct {
	dir     string
	save    func([]byte) error
	watch   func(operation string) (done func()) // may be nil
	current atomic.Pointer[list]                 // as it is stored

	mu     sync.Mutex // orders the changes, and guards failed
	failed error
}

// change stores an edited list. It first creates the file of a new segment, so that a listed segment without a whole
// file is always damage. After a failure the stored list is unknown, and all further changes fail.
func (s *listStore) change(edit func(next *list)) (err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.failed != nil {
		return s.failed
	}
	defer func() { s.failed = err }()
	current := s.current.Load()
	next := *current
	edit(&next)
	if next.NextSegmentID != current.NextSegmentID {
		if err := s.create(next.Segments[len(next.Segments)-1]); err != nil {
			return err
		}
	}
	data, err := json.Marshal(next)
	if err != nil {
		return err
	}
	if err := s.save(data); err != nil {
		return err
	}
	s.current.Store(&next)
	return nil
}

func (s *listStore) create(segment types.SegmentInfo) error {
	if s.watch != nil {
		defer s.watch("create a segment in " + s.dir)()
	}
	return createSegment(s.dir, segment)
}

// failure returns why a change has failed. The library only logs that when it begins a segment in the background.
func (s *listStore) failure() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.failed
}

func (s *listStore) Load(string) (types.PersistentState, error) {
	return s.current.Load().PersistentState, nil
}

func (s *listStore) CommitState(state types.PersistentState) error {
	return s.change(func(next *list) { next.PersistentState, next.Reached = state, 0 })
}

func (s *listStore) GetStable([]byte) ([]byte, error) { return nil, errors.ErrUnsupported }
func (s *listStore) SetStable(_, _ []byte) error      { return errors.ErrUnsupported }
func (s *listStore) Close() error                     { return nil }

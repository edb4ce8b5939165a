package fsm

import (
	"crypto/sha256"
	"encoding/binary"
)

// Hash returns the applied index and a digest of the objects, the revision, the sessions and (from feature level 2) the members, but not
// the history. Machines with the same applied index have the same digest. Hash reads every object, but does not block ApplyBatch.
func (m *Machine) Hash() (index uint64, digest uint64) {
	s := m.capture()
	return s.view.index, s.hash()
}

func (s *snapshot) hash() uint64 {
	h := sha256.New()
	buffer := binary.AppendUvarint(nil, s.view.state.revision)
	for _, session := range s.sessions {
		buffer = session.appendTo(buffer)
	}
	for _, id := range s.ended {
		buffer = append(buffer, id[:]...)
	}
	if s.view.level > LevelFirst {
		buffer = s.view.appendLevelFields(appendMap(buffer, s.view.dataDirIDs))
	}
	s.view.state.root.each(func(object *Object) bool {
		h.Write(buffer)
		buffer = object.appendTo(buffer[:0])
		return true
	})
	h.Write(buffer)
	return binary.BigEndian.Uint64(h.Sum(nil))
}

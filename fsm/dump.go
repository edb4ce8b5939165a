package fsm

import "io"

// Dump writes state as a snapshot at the given log index and term, without history, sessions or members. The snapshot's revision is the revision
// argument, which must be at least the state's. A machine that restores the snapshot treats all older revisions as expired.
func Dump(to io.Writer, state *State, revision, index, term uint64) error {
	s := snapshot{view: &view{
		state:        &State{revision: revision, root: state.root},
		window:       window{oldest: revision, newest: revision},
		historyLimit: DefaultHistoryBytes,
		index:        index,
		term:         term,
	}}
	if state.Move().Revision != 0 {
		// During a migration, the store may be read-only. Older versions would ignore that, so raise the level to make them reject the snapshot.
		s.view.level = LevelMove
	}
	return s.write(to)
}

// Load reads the state from a snapshot. An error wraps either ErrSnapshot or the reader's error.
func Load(from io.Reader) (*State, error) {
	view, _, err := readSnapshot(from)
	if err != nil {
		return nil, err
	}
	return view.state, nil
}

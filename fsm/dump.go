package fsm

import "io"

// Dump writes a snapshot that holds a state at an index and term of the log, without history, sessions or members.
// revision takes the place of the state's own and must be at least that. If it is higher, all older revisions have
// expired in the machine that restores the snapshot.
func Dump(to io.Writer, state *State, revision, index, term uint64) error {
	s := snapshot{view: &view{
		state:  &State{revision: revision, root: state.root},
		window: window{oldest: revision, newest: revision},
		limit:  DefaultHistoryBytes,
		index:  index,
		term:   term,
	}}
	if state.Move().Revision != 0 {
		s.view.level = LevelMove // an earlier version would take writes in every phase
	}
	return s.write(to)
}

// Load reads the state of a snapshot. Errors: ErrSnapshot, those of from.
func Load(from io.Reader) (*State, error) {
	view, _, err := readSnapshot(from)
	if err != nil {
		return nil, err
	}
	return view.state, nil
}

package fsm

// Without returns a state like s, at the same revision, but without the object under key.
func (s *State) Without(key Key) *State {
	id := string(key.appendID(nil))
	var e treeEditor
	e.start(s.root)
	if e.find(id) == nil {
		return s
	}
	e.remove(id)
	return &State{revision: s.revision, root: e.root}
}

// With returns a state like s, at the same revision, in which object is added or replaces the object with the same key.
func (s *State) With(object *Object) *State {
	id := string(object.Key.appendID(nil))
	var e treeEditor
	e.start(s.root)
	if e.find(id) == nil {
		e.insert(id, object)
	} else {
		e.replace(object)
	}
	return &State{revision: s.revision, root: e.root}
}

package check

import (
	"strings"

	"github.com/leasehold/leasehold/jepsen/history"
)

// scope is the selection of a list or watch.
type scope struct {
	key   string // "" for all objects, namespace/ or namespace/name
	group string // "" for all groups
}

func scopeOf(request *history.Request) scope { return scope{request.Key, request.Group} }

// contains reports whether a key is in the scope, whatever the group of its object.
func (s scope) contains(key string) bool {
	return s.key == "" || s.key == key || s.key == namespaceOf(key)
}

// matches reports whether the object exists after an entry and has the scope's group.
func (s scope) matches(e *entry) bool { return e.exists() && (s.group == "" || e.Group == s.group) }

// firstMissing compares a list, or the initial events of a watch, with the state at its revision. It returns the entry of the first object
// that was certainly in the scope and is not shown, or nil.
func (l *log) firstMissing(s scope, revision uint64, answered int64, shown map[string]bool) *entry {
	for _, o := range l.objectsIn[s.key] {
		if shown[o.key] || o.uncertain(answered) {
			continue
		}
		if e := o.at(revision); s.matches(e) && (!o.foreign || l.covering(e.Revision, revision) != nil) {
			return e
		}
	}
	return nil
}

// namespaceOf returns the namespace of a key with its slash.
func namespaceOf(key string) string { return key[:strings.IndexByte(key, '/')+1] }

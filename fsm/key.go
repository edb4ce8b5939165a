package fsm

// Key identifies an object. Keys, and therefore all lists, are sorted bytewise by resource and then by namespace/name.
//
// Resource must not contain NUL, and Namespace must not contain a slash. The machine does not check this: an invalid key could collide with
// another key, but the replicas would still agree.
type Key struct {
	Resource  string // the plural name in the URL path, for example "leases"
	Namespace string
	Name      string
}

// String returns namespace/name, for logs and errors.
func (k Key) String() string { return k.Namespace + "/" + k.Name }

// appendID appends the key's id, the string by which the tree sorts objects: resource, NUL, namespace/name. NUL sorts before every other
// byte, so all ids of "leases" come before those of "leases-x".
func (k Key) appendID(dst []byte) []byte {
	dst = append(dst, k.Resource...)
	dst = append(dst, 0)
	dst = append(dst, k.Namespace...)
	dst = append(dst, '/')
	return append(dst, k.Name...)
}

// cloneWithUID returns k's id and copies of k and uid, which all share one new allocation. A lookup reads the id and then compares the UID,
// so it is faster if both are adjacent in memory.
func (k Key) cloneWithUID(uid string) (id string, key Key, clonedUID string) {
	size := len(k.Resource) + len(k.Namespace) + len(k.Name) + 2
	buffer := string(append(k.appendID(make([]byte, 0, size+len(uid))), uid...))
	namespaceStart := len(k.Resource) + 1
	nameStart := namespaceStart + len(k.Namespace) + 1
	return buffer[:size], Key{Resource: buffer[:namespaceStart-1], Namespace: buffer[namespaceStart : nameStart-1], Name: buffer[nameStart:size]}, buffer[size:]
}

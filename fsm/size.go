package fsm

// objectOverhead is the number of bytes charged to the quota for each object, in addition to its key and data. The real memory overhead is about 256
// bytes. The rest leaves room for existing objects to grow slightly, which is allowed even when the quota is reached (see store.Quota).
const objectOverhead = 1 << 10

// Size returns the number of bytes charged to a quota for the object. It is not part of snapshots or state hashes, so a new release may change the formula.
func (o *Object) Size() int64 {
	return int64(objectOverhead + len(o.Key.Resource) + len(o.Key.Namespace) + len(o.Key.Name) + len(o.UID) + len(o.Data))
}

// Bytes returns the sum of the sizes of all objects.
func (s *State) Bytes() int64 {
	if s.root == nil {
		return 0
	}
	return s.root.bytes
}

// BytesIn returns the sum of the sizes of the objects that Scan yields for a resource and a namespace, without visiting them all.
func (s *State) BytesIn(resource, namespace string) int64 {
	from, to := idRange(resource, namespace, "")
	return s.root.bytesBefore(to) - s.root.bytesBefore(from)
}

// bytesBefore returns the sum of the sizes of the objects whose id is less than id.
func (n *node) bytesBefore(id string) (bytes int64) {
	if n == nil {
		return 0
	}
	for !n.leaf() {
		i := n.childIndex(id)
		for _, child := range n.children[:i] {
			bytes += child.bytes
		}
		n = n.children[i]
	}
	for _, object := range n.objects[:n.index.search(id)] {
		bytes += object.Size()
	}
	return bytes
}

// LargestNamespace returns the namespace with the largest total object size across all resources, and that size. A tie goes to the name
// that sorts first. Objects without a namespace are counted under "".
func (s *State) LargestNamespace() (namespace string, bytes int64) {
	sums := make(map[string]int64)
	s.root.sumByNamespace(sums)
	for name, sum := range sums {
		if sum > bytes || sum == bytes && name < namespace {
			namespace, bytes = name, sum
		}
	}
	return namespace, bytes
}

// sumByNamespace adds the sizes of the objects in n's subtree to sums. It uses the cached total of a subtree that has only one namespace.
func (n *node) sumByNamespace(sums map[string]int64) {
	if n == nil {
		return
	}
	if first, last := n.keyRange(); first.Resource == last.Resource && first.Namespace == last.Namespace {
		sums[first.Namespace] += n.bytes
		return
	}
	for _, child := range n.children {
		child.sumByNamespace(sums)
	}
	for _, object := range n.objects {
		sums[object.Key.Namespace] += object.Size()
	}
}

// keyRange returns the keys of the first and the last object in n's subtree.
func (n *node) keyRange() (first, last Key) {
	left, right := n, n
	for !left.leaf() { // all leaves have the same depth, so right reaches a leaf when left does
		left, right = left.children[0], right.children[len(right.children)-1]
	}
	return left.objects[0].Key, right.objects[len(right.objects)-1].Key
}

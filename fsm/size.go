package fsm

// objectOverhead is what each object counts besides its key and data, in bytes. A quarter of it is the memory of the version and of its
// place in the tree. The rest pays in advance for the growth that a full store still allows (see store.Quota).
const objectOverhead = 1 << 10

// Size returns what the object counts towards a quota, in bytes. Sizes are neither stored nor hashed, so versions may differ in them.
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
	from, to := bounds(resource, namespace, "")
	return s.root.bytesBefore(to) - s.root.bytesBefore(from)
}

// bytesBefore returns the sum of the sizes of the objects whose id is less than id.
func (n *node) bytesBefore(id string) (bytes int64) {
	if n == nil {
		return 0
	}
	for !n.leaf() {
		i := n.slot(id)
		for _, child := range n.children[:i] {
			bytes += child.bytes
		}
		n = n.children[i]
	}
	for _, object := range n.objects[:n.index.lower(id)] {
		bytes += object.Size()
	}
	return bytes
}

// LargestNamespace returns the namespace whose objects of all resources have the largest sum of sizes, and that sum. Among equal ones
// it returns the first by name. Objects without a namespace count as one with the empty name.
func (s *State) LargestNamespace() (namespace string, bytes int64) {
	sums := make(map[string]int64)
	s.root.sum(sums)
	for name, sum := range sums {
		if sum > bytes || sum == bytes && name < namespace {
			namespace, bytes = name, sum
		}
	}
	return namespace, bytes
}

// sum adds the sizes below n to those of their namespaces. It does not visit the objects of a node that lies within one namespace.
func (n *node) sum(sums map[string]int64) {
	if n == nil {
		return
	}
	if first, last := n.ends(); first.Resource == last.Resource && first.Namespace == last.Namespace {
		sums[first.Namespace] += n.bytes
		return
	}
	for _, child := range n.children {
		child.sum(sums)
	}
	for _, object := range n.objects {
		sums[object.Key.Namespace] += object.Size()
	}
}

// ends returns the keys of the first and the last object below n.
func (n *node) ends() (first, last Key) {
	left, right := n, n
	for !left.leaf() { // all leaves have the same depth
		left, right = left.children[0], right.children[len(right.children)-1]
	}
	return left.objects[0].Key, right.objects[len(right.objects)-1].Key
}

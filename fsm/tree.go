package fsm

// nodeSlots is a node's capacity in objects or children. A full node is split at once. A higher value makes the tree shallower, but each
// change copies more.
const nodeSlots = 32

// node is a node of a copy-on-write B+ tree ordered by id (see Key.appendID). A node is immutable once readers can reach it through a State.
// Until then, only the treeEditor whose editToken is in the owner field may modify it.
type node struct {
	owner *editToken
	count int   // objects at and below this node
	bytes int64 // total Object.Size of the objects at and below this node

	// index has one id per slot. In a leaf, ids[i] is the id of objects[i]. In an inner node, ids[i] is a separator: it is <= every id in
	// children[i] and > every id in children[i-1]. An inner node's ids[0] is unused.
	index    *idIndex
	objects  []*Object // set only in a leaf
	children []*node   // set only in an inner node
}

// editToken identifies the treeEditor that created a node. Tokens are compared by pointer, so the struct needs a nonzero size to be unique.
type editToken struct{ _ byte }

func (n *node) leaf() bool { return n.children == nil }

// newLeaf allocates the node together with its slots, so that copying the path to a leaf costs one allocation per level.
func newLeaf(owner *editToken) *node {
	allocation := &struct {
		node
		slots [nodeSlots]*Object
	}{}
	allocation.owner = owner
	allocation.objects = allocation.slots[:0]
	return &allocation.node
}

func newInner(owner *editToken) *node {
	allocation := &struct {
		node
		slots [nodeSlots]*node
	}{}
	allocation.owner = owner
	allocation.children = allocation.slots[:0]
	return &allocation.node
}

// copyFor returns a copy of n that belongs to owner, so that the treeEditor holding that token may modify it.
func (n *node) copyFor(owner *editToken) *node {
	var c *node
	if n.leaf() {
		c = newLeaf(owner)
		c.objects = append(c.objects, n.objects...)
	} else {
		c = newInner(owner)
		c.children = append(c.children, n.children...)
	}
	c.count, c.bytes, c.index = n.count, n.bytes, n.index
	return c
}

// childIndex returns the index of the child whose subtree contains id, or would contain it.
func (n *node) childIndex(id string) int {
	i := n.index.search(id)
	if i < n.index.count && n.index.ids[i] == id {
		return i
	}
	return i - 1
}

// position returns the slot of id in the leaf n, and whether id was found. If it was not found, i is the slot at which to insert it.
func (n *node) position(id string) (i int, found bool) {
	i = n.index.search(id)
	return i, i < n.index.count && n.index.ids[i] == id
}

// find returns the object under id, or nil.
func (n *node) find(id string) *Object {
	if n == nil {
		return nil
	}
	for !n.leaf() {
		n = n.children[n.childIndex(id)]
	}
	if i, found := n.position(id); found {
		return n.objects[i]
	}
	return nil
}

// rank returns how many objects have an id less than id.
func (n *node) rank(id string) int {
	if n == nil {
		return 0
	}
	rank := 0
	for !n.leaf() {
		i := n.childIndex(id)
		for _, child := range n.children[:i] {
			rank += child.count
		}
		n = n.children[i]
	}
	return rank + n.index.search(id)
}

// scan yields the objects with from <= id < to in order. It stops and returns false as soon as yield returns false.
func (n *node) scan(from, to string, yield func(*Object) bool) bool {
	if n == nil {
		return true
	}
	if n.leaf() {
		first, last := n.index.search(from), n.index.search(to)
		for i := first; i < last; i++ {
			if !yield(n.objects[i]) {
				return false
			}
		}
		return true
	}
	for i := n.childIndex(from); i < len(n.children); i++ {
		if i > 0 && n.index.ids[i] >= to {
			break
		}
		if !n.children[i].scan(from, to, yield) {
			return false
		}
	}
	return true
}

// each yields all objects in order, until yield returns false.
func (n *node) each(yield func(*Object) bool) bool {
	if n == nil {
		return true
	}
	for _, child := range n.children {
		if !child.each(yield) {
			return false
		}
	}
	for _, object := range n.objects {
		if !yield(object) {
			return false
		}
	}
	return true
}

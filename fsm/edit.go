package fsm

import "slices"

// treeEditor modifies a tree by copy-on-write, so the original tree is unchanged. It copies each node before the first change to that
// node's subtree, and afterwards modifies the copy in place. It must not be used after its root was published.
type treeEditor struct {
	root  *node
	token *editToken // marks the nodes that this editor has created, and may therefore modify in place
	path  []pathStep // from the root to the object that find last returned
}

// pathStep is a node on the path from the root to an object, and the slot at which the path continues.
type pathStep struct {
	node *node
	slot int
}

func (e *treeEditor) start(root *node) { e.root, e.token = root, new(editToken) }

// find returns the object under id, or nil, and remembers the path to it for replace.
func (e *treeEditor) find(id string) *Object {
	e.path = e.path[:0]
	n := e.root
	if n == nil {
		return nil
	}
	for !n.leaf() {
		i := n.childIndex(id)
		e.path = append(e.path, pathStep{n, i})
		n = n.children[i]
	}
	i, found := n.position(id)
	if !found {
		return nil
	}
	e.path = append(e.path, pathStep{n, i})
	return n.objects[i]
}

// replace puts object in place of the object that the last find returned. The tree must not have changed since.
func (e *treeEditor) replace(object *Object) {
	last := e.path[len(e.path)-1]
	sizeDelta := object.Size() - last.node.objects[last.slot].Size()
	link := &e.root
	for _, step := range e.path {
		n := e.makeWritable(link)
		n.bytes += sizeDelta
		if n.leaf() {
			n.objects[step.slot] = object
			return
		}
		link = &n.children[step.slot]
	}
}

// makeWritable replaces *link with a copy unless this editor already owns the node, and returns the owned node.
func (e *treeEditor) makeWritable(link **node) *node {
	if (*link).owner != e.token {
		*link = (*link).copyFor(e.token)
	}
	return *link
}

// insert adds object under id, which must not exist in the tree.
func (e *treeEditor) insert(id string, object *Object) {
	if e.root == nil {
		e.root = newLeaf(e.token)
		e.root.index = newIndex(0)
	}
	right, separator := e.insertBelow(&e.root, id, object)
	if right == nil {
		return
	}
	root := newInner(e.token)
	root.count, root.bytes = e.root.count+right.count, e.root.bytes+right.bytes
	root.children = append(root.children, e.root, right)
	root.index = newIndex(1, []string{"", separator})
	e.root = root
}

// insertBelow inserts into the subtree at *link. If the subtree's root becomes full, insertBelow splits it and returns the new right sibling.
func (e *treeEditor) insertBelow(link **node, id string, object *Object) (right *node, separator string) {
	n := e.makeWritable(link)
	n.count++
	n.bytes += object.Size()
	var rightmost bool // whether the insertion was into the node's last slot
	if n.leaf() {
		i := n.index.search(id)
		rightmost = i == n.index.count
		n.objects = slices.Insert(n.objects, i, object)
		n.index = n.index.withID(i, id)
	} else {
		i := n.childIndex(id)
		child, childSeparator := e.insertBelow(&n.children[i], id, object)
		if child == nil {
			return nil, ""
		}
		rightmost = i+1 == n.index.count
		n.children = slices.Insert(n.children, i+1, child)
		n.index = n.index.withID(i+1, childSeparator)
	}
	if n.index.count < nodeSlots {
		return nil, ""
	}
	if rightmost {
		return e.split(n, nodeSlots-1) // move only the last slot, so that inserting ids in ascending order leaves nearly full nodes
	}
	return e.split(n, nodeSlots/2)
}

// split moves the slots [at:] of n into a new right sibling, and returns that node and its first id.
func (e *treeEditor) split(n *node, at int) (right *node, separator string) {
	if n.leaf() {
		right = newLeaf(e.token)
		right.objects = append(right.objects, n.objects[at:]...)
		right.count = len(right.objects)
		for _, object := range right.objects {
			right.bytes += object.Size()
		}
		clear(n.objects[at:])
		n.objects = n.objects[:at]
	} else {
		right = newInner(e.token)
		right.children = append(right.children, n.children[at:]...)
		for _, child := range right.children {
			right.count += child.count
			right.bytes += child.bytes
		}
		clear(n.children[at:])
		n.children = n.children[:at]
	}
	n.count -= right.count
	n.bytes -= right.bytes
	ids := n.index.all()
	right.index = newIndex(n.index.first, ids[at:])
	n.index = newIndex(n.index.first, ids[:at])
	return right, ids[at]
}

// remove deletes the object under id, which must exist in the tree.
func (e *treeEditor) remove(id string) {
	e.removeBelow(&e.root, id, e.root.find(id).Size())
	for !e.root.leaf() && len(e.root.children) == 1 {
		e.root = e.root.children[0]
	}
	if e.root.index.count == 0 {
		e.root = nil
	}
}

func (e *treeEditor) removeBelow(link **node, id string, size int64) {
	n := e.makeWritable(link)
	n.count--
	n.bytes -= size
	if n.leaf() {
		i := n.index.search(id)
		n.objects = slices.Delete(n.objects, i, i+1)
		n.index = n.index.withoutID(i)
		return
	}
	i := n.childIndex(id)
	e.removeBelow(&n.children[i], id, size)
	switch remaining := n.children[i].index.count; {
	case remaining == 0:
		e.removeChild(n, i)
	case i > 0 && n.children[i-1].index.count+remaining <= nodeSlots/2:
		e.merge(n, i-1)
	case i+1 < len(n.children) && remaining+n.children[i+1].index.count <= nodeSlots/2:
		e.merge(n, i)
	}
}

// merge moves the slots of child i+1 into child i.
func (e *treeEditor) merge(n *node, i int) {
	left, right := e.makeWritable(&n.children[i]), n.children[i+1]
	ids := slices.Concat(left.index.all(), right.index.all())
	if left.leaf() {
		left.objects = append(left.objects, right.objects...)
	} else {
		left.children = append(left.children, right.children...)
		ids[left.index.count] = n.index.ids[i+1]
	}
	left.index = newIndex(left.index.first, ids)
	left.count += right.count
	left.bytes += right.bytes
	e.removeChild(n, i+1)
}

func (e *treeEditor) removeChild(n *node, i int) {
	n.children = slices.Delete(n.children, i, i+1)
	n.index = n.index.withoutID(i)
}

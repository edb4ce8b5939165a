package fsm

// idIndex contains the sorted ids (encoded keys) of a tree node's entries. It is immutable, so copies of a node can share it.
//
// The ids of a node have a long common prefix and are scattered in memory, so comparing each one would be a cache miss. idIndex therefore
// stores abbreviated keys: the eight bytes after the common prefix, as integers that sort like the ids. A search compares full ids only if
// their abbreviated keys are equal. With 100,000 objects, this saves a quarter of the lookup time.
type idIndex struct {
	first       int // where searches start: 0 in a leaf, and 1 in an inner node, whose ids[0] is unused
	count       int
	prefixLen   int // length of the common prefix of ids[first:count]
	abbreviated [nodeSlots]uint64
	ids         [nodeSlots]string
}

func newIndex(first int, parts ...[]string) *idIndex {
	x := &idIndex{first: first}
	for _, part := range parts {
		x.count += copy(x.ids[x.count:], part)
	}
	if x.count <= first {
		return x
	}
	x.prefixLen = commonPrefix(x.ids[first], x.ids[x.count-1])
	for i := first; i < x.count; i++ {
		x.abbreviated[i] = abbreviate(x.ids[i][x.prefixLen:])
	}
	return x
}

func (x *idIndex) withID(i int, id string) *idIndex {
	return newIndex(x.first, x.ids[:i], []string{id}, x.ids[i:x.count])
}

func (x *idIndex) withoutID(i int) *idIndex { return newIndex(x.first, x.ids[:i], x.ids[i+1:x.count]) }

func (x *idIndex) all() []string { return x.ids[:x.count] }

// search returns the position of the first id in ids[first:count] that is >= id, or the end of that range if there is none.
func (x *idIndex) search(id string) int {
	if x.count <= x.first {
		return x.first
	}
	if prefix := x.ids[x.first][:x.prefixLen]; len(id) < x.prefixLen || id[:x.prefixLen] != prefix {
		if id < prefix {
			return x.first
		}
		return x.count
	}
	wanted := abbreviate(id[x.prefixLen:])
	low, high := x.first, x.count
	for low < high {
		middle := int(uint(low+high) >> 1)
		if x.abbreviated[middle] < wanted {
			low = middle + 1
		} else {
			high = middle
		}
	}
	high = low
	for high < x.count && x.abbreviated[high] == wanted { // a linear scan is enough: usually at most one id matches
		high++
	}
	return low + lowerBound(x.ids[low:high], id)
}

// lowerBound returns the position of the first element of the sorted ids that is >= id.
func lowerBound(ids []string, id string) int {
	low, high := 0, len(ids)
	for low < high {
		middle := int(uint(low+high) >> 1)
		if ids[middle] < id {
			low = middle + 1
		} else {
			high = middle
		}
	}
	return low
}

// abbreviate returns the first eight bytes of s, padded with zeros, as a big-endian integer.
func abbreviate(s string) uint64 {
	if len(s) >= 8 {
		return uint64(s[0])<<56 | uint64(s[1])<<48 | uint64(s[2])<<40 | uint64(s[3])<<32 |
			uint64(s[4])<<24 | uint64(s[5])<<16 | uint64(s[6])<<8 | uint64(s[7])
	}
	var number uint64
	for i := range len(s) {
		number |= uint64(s[i]) << (56 - 8*i)
	}
	return number
}

func commonPrefix(a, b string) int {
	n := 0
	for n < min(len(a), len(b)) && a[n] == b[n] {
		n++
	}
	return n
}

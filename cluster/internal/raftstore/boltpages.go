package raftstore

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
)

// boltPages reads the tree of pages of a bolt file without bolt, and checks every value before it uses it. Bolt trusts
// what it reads. At a start it reads in a goroutine of its own, where a panic or a fault ends the process without a
// word about the file. Pages have no checksums. But bolt writes the elements of a page one after the other without a
// gap, so a changed count, size or place is noticed.
//
// The layout is that of go.etcd.io/bbolt, internal/common. Numbers are in the machine's byte order. A page begins with
// its number (8 bytes), flags and count of elements (2 each), and the number of further pages that it takes (4).
// Elements of 16 bytes follow, then their keys and values.
type boltPages struct {
	path string
	file *os.File
	size int64    // of a page, in bytes
	used []bool   // by page number: whether the page has been read
	meta boltMeta // of the last transaction

	spare []byte // memory of a page that is no longer needed, for the next read
}

// boltMeta is the part of a meta page that is needed here.
type boltMeta struct {
	pageSize    int64  // in bytes
	root        uint64 // page of the root bucket
	high        uint64 // the numbers of all pages in use are below this
	transaction uint64
}

const (
	boltHeader   = 16 // bytes of a page's header, of an element, and of a bucket's
	boltBranch   = 1
	boltLeaf     = 2
	boltIsBucket = 1 // flag of a leaf's element
)

// leaf is called with each key and value of a bucket, in order. It must not keep the slices.
type leaf func(key, value []byte, isBucket bool) error

// verifyPages checks the pages of a bolt file with the buckets logs and conf, and returns the content of conf. Errors
// wrap ErrDamaged, or are those of the file system.
func verifyPages(path string) (conf map[string][]byte, err error) {
	meta, err := verifyMeta(path)
	if err != nil {
		return nil, err
	}
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return nil, err
	}
	b := &boltPages{path: path, file: file, size: meta.pageSize, meta: meta}
	if meta.high > uint64(info.Size()/b.size) {
		return nil, b.fault("file is truncated: %d bytes is too small for %d pages", info.Size(), meta.high)
	}
	b.used = make([]bool, meta.high)
	conf = make(map[string][]byte)
	buckets := map[string]leaf{
		"conf": func(key, value []byte, isBucket bool) error {
			if isBucket {
				return b.fault("key %q is a bucket, expected a value", key)
			}
			conf[string(key)] = bytes.Clone(value)
			return nil
		},
		"logs": func(key, _ []byte, isBucket bool) error {
			if isBucket || len(key) != 8 {
				return b.fault("key %x is not a valid log index", key)
			}
			return nil
		},
	}
	err = b.tree(meta.root, nil, nil, func(key, value []byte, isBucket bool) error {
		inside, known := buckets[string(key)]
		if !known || !isBucket || len(value) < boltHeader {
			return b.fault("unexpected or invalid bucket %q", key)
		}
		delete(buckets, string(key)) // a second bucket of this name is a fault
		switch root := binary.NativeEndian.Uint64(value); {
		case (root == 0) != (len(value) > boltHeader):
			return b.fault("bucket %q has an invalid header", key)
		case root == 0:
			return b.inline(value[boltHeader:], inside)
		default:
			return b.tree(root, nil, nil, inside)
		}
	})
	if err == nil && len(buckets) > 0 {
		err = b.fault("a required bucket is missing")
	}
	return conf, err
}

func (b *boltPages) fault(format string, args ...any) error {
	return fmt.Errorf("%s: %s: %w", b.path, fmt.Sprintf(format, args...), ErrDamaged)
}

// tree reads a page and all pages below it. Their keys must be at least least, and less than limit; nil is no bound.
func (b *boltPages) tree(number uint64, least, limit []byte, each leaf) error {
	page, flags, count, err := b.page(number)
	if err != nil {
		return err
	}
	switch flags {
	case boltLeaf:
		end, err := b.leaf(page, count, least, limit, each)
		if err != nil {
			return err
		}
		err = b.rest(page, end)
		b.spare = page // no caller keeps a part of it
		return err
	case boltBranch:
		return b.branch(page, count, least, limit, each)
	}
	return b.fault("page %d: flags %x indicate neither a branch nor a leaf", number, flags)
}

func (b *boltPages) branch(page []byte, count int, least, limit []byte, each leaf) error {
	if count == 0 {
		return b.fault("page %d: branch page has no elements", binary.NativeEndian.Uint64(page))
	}
	keys, children := make([][]byte, count), make([]uint64, count)
	end := boltHeader * (count + 1)
	for i := range count {
		element := page[boltHeader*(i+1):]
		key, err := b.next(page, &end, boltHeader*(i+1), binary.NativeEndian.Uint32(element), binary.NativeEndian.Uint32(element[4:]))
		if err != nil {
			return err
		}
		keys[i], children[i] = key, binary.NativeEndian.Uint64(element[8:])
	}
	for i, key := range keys {
		upper := limit
		if i+1 < count {
			upper = keys[i+1]
		}
		if bytes.Compare(key, least) < 0 || upper != nil && bytes.Compare(key, upper) >= 0 {
			return b.fault("page %d: keys are out of order", binary.NativeEndian.Uint64(page))
		}
		if err := b.tree(children[i], key, upper, each); err != nil {
			return err
		}
	}
	return b.rest(page, end)
}

// leaf checks the elements of a leaf page, calls each with them, and returns the offset where they end.
func (b *boltPages) leaf(page []byte, count int, least, limit []byte, each leaf) (end int, err error) {
	end = boltHeader * (count + 1)
	for i := range count {
		at := boltHeader * (i + 1)
		element := page[at:]
		flags := binary.NativeEndian.Uint32(element)
		key, err := b.next(page, &end, at, binary.NativeEndian.Uint32(element[4:]), binary.NativeEndian.Uint32(element[8:]))
		if err != nil {
			return end, err
		}
		value, err := b.next(page, &end, end, 0, binary.NativeEndian.Uint32(element[12:]))
		if err != nil {
			return end, err
		}
		switch order := bytes.Compare(key, least); {
		case len(key) == 0:
			return end, b.fault("page %d: element %d has no key", binary.NativeEndian.Uint64(page), i)
		case flags > boltIsBucket:
			return end, b.fault("page %d: element %d has unknown flags %x", binary.NativeEndian.Uint64(page), i, flags)
		case order < 0 || order == 0 && i > 0 || limit != nil && bytes.Compare(key, limit) >= 0:
			return end, b.fault("page %d: keys are out of order", binary.NativeEndian.Uint64(page))
		}
		if err := each(key, value, flags == boltIsBucket); err != nil {
			return end, err
		}
		least = key
	}
	return end, nil
}

// rest returns an error unless the page has only zeros from end on, as bolt writes it.
func (b *boltPages) rest(page []byte, end int) error {
	for _, left := range page[end:] {
		if left != 0 {
			return b.fault("page %d: unexpected data after the last element", binary.NativeEndian.Uint64(page))
		}
	}
	return nil
}

// next returns the length bytes at from+distance of a page and moves end behind them. They must begin at end, where the
// bytes before them ended.
func (b *boltPages) next(page []byte, end *int, from int, distance, length uint32) ([]byte, error) {
	if from+int(distance) != *end || *end+int(length) > len(page) {
		return nil, b.fault("page %d: an element has an invalid offset or length", binary.NativeEndian.Uint64(page))
	}
	part := page[*end : *end+int(length)]
	*end += int(length)
	return part, nil
}

// inline checks a leaf page that is stored in a bucket's value. Its page number is 0.
func (b *boltPages) inline(page []byte, each leaf) error {
	if len(page) < boltHeader {
		return b.fault("an inline bucket is truncated")
	}
	flags, count := binary.NativeEndian.Uint16(page[8:]), int(binary.NativeEndian.Uint16(page[10:]))
	if binary.NativeEndian.Uint64(page) != 0 || flags != boltLeaf || boltHeader*(count+1) > len(page) {
		return b.fault("an inline bucket is not a valid leaf page")
	}
	end, err := b.leaf(page, count, nil, nil, each)
	if err == nil && end != len(page) {
		err = b.fault("an inline bucket has unexpected data after its last element")
	}
	return err
}

// page reads a page together with its overflow pages. It returns an error if one of them has been read before.
func (b *boltPages) page(number uint64) (page []byte, flags uint16, count int, err error) {
	if number < 2 || number >= b.meta.high {
		return nil, 0, 0, b.fault("page %d: page number is out of range", number)
	}
	page, err = b.read(number, 1)
	if err != nil {
		return nil, 0, 0, err
	}
	flags, count = binary.NativeEndian.Uint16(page[8:]), int(binary.NativeEndian.Uint16(page[10:]))
	more := uint64(binary.NativeEndian.Uint32(page[12:]))
	if at := binary.NativeEndian.Uint64(page); at != number || more >= b.meta.high-number {
		return nil, 0, 0, b.fault("page %d: invalid header with ID %d and %d overflow pages", number, at, more)
	}
	for i := range more + 1 {
		if b.used[number+i] {
			return nil, 0, 0, b.fault("page %d: referenced more than once", number+i)
		}
		b.used[number+i] = true
	}
	if more > 0 {
		page, err = b.read(number, more+1)
	}
	if err == nil && boltHeader*(count+1) > len(page) {
		err = b.fault("page %d: %d elements exceed the page size", number, count)
	}
	return page, flags, count, err
}

func (b *boltPages) read(number, pages uint64) ([]byte, error) {
	page := b.spare
	if b.spare = nil; int64(cap(page)) < int64(pages)*b.size {
		page = make([]byte, int64(pages)*b.size)
	}
	page = page[:int64(pages)*b.size]
	if _, err := b.file.ReadAt(page, int64(number)*b.size); errors.Is(err, io.EOF) {
		return nil, b.fault("file is truncated within page %d", number)
	} else if err != nil {
		return nil, fmt.Errorf("read %s: %w", b.path, err)
	}
	return page, nil
}

package filekind

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"os"
	"regexp"
	"slices"
)

// Kind is what a file holds, in words that complete "FILE is".
type Kind string

// Kinds of files.
const (
	None       Kind = "missing or empty"
	Directory  Kind = "a directory"
	Special    Kind = "a pipe, socket or device"
	Unreadable Kind = "a file that this user cannot read"

	Backup       Kind = "a Leasehold backup" // of any format, whole or not
	EtcdSnapshot Kind = "an etcd snapshot"
	Bolt         Kind = "an etcd snapshot or another bbolt database"
	SQLite       Kind = "an SQLite database"
	Compressed   Kind = "a compressed file"
	PEM          Kind = "a certificate or key in PEM"
	Kubeconfig   Kind = "a kubeconfig"

	Text  Kind = "a text file"
	Zeros Kind = "a file that starts with zeros" // a power loss can leave one
	Data  Kind = "a file of unknown format"
)

// HeadBytes is how much of a file decides its kind.
const HeadBytes = 64 << 10

// Of returns the kind of the file at path. It follows symbolic links. If path leads to no file, for whatever reason, the kind is None.
func Of(path string) Kind {
	kind, _ := Head(path)
	return kind
}

// Head is Of, and also returns up to HeadBytes from the start of a regular file.
func Head(path string) (Kind, []byte) {
	info, err := os.Stat(path)
	switch {
	case err != nil:
		return None, nil
	case info.IsDir():
		return Directory, nil
	case !info.Mode().IsRegular():
		return Special, nil
	case info.Size() == 0:
		return None, nil
	}
	file, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return None, nil
	}
	if err != nil {
		return Unreadable, nil
	}
	defer file.Close()
	head, err := io.ReadAll(io.LimitReader(file, HeadBytes))
	if err != nil {
		return Unreadable, nil
	}
	kind := OfHead(head)
	if kind == Bolt && info.Size()%512 == 32 { // etcd appends a SHA-256 to the pages of a snapshot
		kind = EtcdSnapshot
	}
	return kind, head
}

const (
	backupMagic = "LEASEHOLD BACKUP " // the format's version follows
	boltMagic   = 0xED0CDAED          // follows the 16 bytes of the first page's header
)

var (
	compressedMagic = []string{"\x1f\x8b", "PK\x03\x04", "\x28\xb5\x2f\xfd", "\xfd7zXZ\x00"} // gzip, zip, zstd, xz
	kubeconfigKey   = regexp.MustCompile(`(?m)^\s*"?(clusters|current-context)"?:`)
)

// OfHead returns the kind of a file or stream that begins with head: HeadBytes, or all that there is.
func OfHead(head []byte) Kind {
	begins := func(magic string) bool { return bytes.HasPrefix(head, []byte(magic)) }
	switch {
	case len(head) == 0:
		return None
	case begins(backupMagic):
		return Backup
	case len(head) >= 20 && binary.NativeEndian.Uint32(head[16:]) == boltMagic:
		return Bolt
	case begins("SQLite format 3\x00"):
		return SQLite
	case slices.ContainsFunc(compressedMagic, begins):
		return Compressed
	case len(bytes.TrimLeft(head, "\x00")) == 0:
		return Zeros
	case slices.ContainsFunc(head, func(b byte) bool { return b < '\t' }):
		return Data
	case begins("-----BEGIN "):
		return PEM
	case kubeconfigKey.Match(head):
		return Kubeconfig
	}
	return Text
}

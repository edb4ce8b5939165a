package reload

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// File is the content of a file at one read.
type File struct {
	Path string
	Data []byte
}

// Fixed returns a Part.Paths for paths that never change.
func Fixed(paths ...string) func() ([]string, error) {
	return func() ([]string, error) { return paths, nil }
}

// stamp is the metadata of a part's files. Nearly every change of a file changes it.
type stamp []fileStamp

type fileStamp struct {
	path              string
	inode             uint64
	size              int64
	modified, changed unix.Timespec // changed covers the mode and the owner, and cannot be set back
}

// stat returns the present stamp, or nil after an error.
func (p *part) stat() stamp {
	paths, err := p.Paths()
	if err != nil {
		return nil
	}
	all := make(stamp, len(paths))
	for i, path := range paths {
		var info unix.Stat_t
		if unix.Stat(path, &info) != nil {
			return nil
		}
		all[i] = fileStamp{path, info.Ino, info.Size, info.Mtim, info.Ctim}
	}
	return all
}

// large reports whether it is too expensive to read the files at each poll.
func (s stamp) large() bool {
	var bytes int64
	for _, file := range s {
		bytes += max(file.size, bytesPerFile)
	}
	return bytes > largeBytes
}

// digest identifies the paths and contents of files, or the error of reading them. A file's time is less reliable: it may be set back, or
// stay the same when a symbolic link is pointed to another file.
type digest [sha256.Size]byte

func (p *part) read() (files []File, _ digest, err error) {
	read := p.Read
	if read == nil {
		read = readAll
	}
	paths, err := p.Paths()
	if err == nil {
		files, err = read(paths)
	}
	hash := sha256.New()
	fmt.Fprintln(hash, err)
	for _, file := range files {
		fmt.Fprintf(hash, "%q %d\n", file.Path, len(file.Data))
		hash.Write(file.Data)
	}
	return files, digest(hash.Sum(nil)), err
}

// maxBytes bounds the files of one part.
const maxBytes = 64 << 20

func readAll(paths []string) ([]File, error) {
	var files []File
	left := int64(maxBytes)
	for _, path := range paths {
		data, err := readUpTo(path, left)
		if err != nil {
			return nil, err
		}
		left -= int64(len(data))
		files = append(files, File{path, data})
	}
	return files, nil
}

func readUpTo(path string, most int64) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	data, err := io.ReadAll(io.LimitReader(file, most+1))
	if err == nil && int64(len(data)) > most {
		err = fmt.Errorf("%s: the files exceed the total size limit of %d bytes", path, maxBytes)
	}
	return data, err
}

// contentDigest returns Status.Digest. Nodes of different versions compare it, so it must not change.
func contentDigest(files []File) string {
	each := make([]string, len(files))
	for i, file := range files {
		one := sha256.Sum256(file.Data)
		each[i] = string(one[:])
	}
	slices.Sort(each)
	all := sha256.Sum256([]byte(strings.Join(each, "")))
	return hex.EncodeToString(all[:])
}

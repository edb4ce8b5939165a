// Package fileset writes files that belong together: each appears whole or not at all, and none is replaced unless the caller allows it.
package fileset

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/cluster/durable"
	"github.com/leasehold/leasehold/cmd/internal/filekind"
	"github.com/leasehold/leasehold/cmd/internal/smallfile"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/bundle"
)

// Set collects files, so that none is replaced before all have been written beside their place.
type Set struct {
	Force  bool
	Files  []File
	Remedy string // for files that exist, if it is not --force

	replaced map[string]int // by path, the index in Files of each that may replace another without Force
	removed  []string       // files to delete, after the others are in place
	Dirs     []string       // directories to create then
}

// File is one file of a Set.
type File struct {
	Path string
	Data []byte
	mode fs.FileMode
}

// Secret reports whether only its owner may read a new file.
func (f File) Secret() bool { return f.mode&0o044 == 0 }

// Add adds a new file. Without Force, it replaces none.
func (o *Set) Add(path string, data []byte, mode fs.FileMode) {
	o.Files = append(o.Files, File{path, data, mode})
}

// Public adds a file that all users can read.
func (o *Set) Public(path string, data []byte) { o.Add(path, data, 0o644) }

// Put adds a file that may replace another, on the disk or from an earlier put.
func (o *Set) Put(path string, data []byte, mode fs.FileMode) {
	o.removed = slices.DeleteFunc(o.removed, func(other string) bool { return other == path })
	if k, ok := o.replaced[path]; ok {
		o.Files[k].Data = data
		return
	}
	if o.replaced == nil {
		o.replaced = map[string]int{}
	}
	o.replaced[path] = len(o.Files)
	o.Add(path, data, mode)
}

// Remove deletes a file, if it exists, after the others are in place.
func (o *Set) Remove(path string) {
	if o.Has(path) {
		o.removed = append(o.removed, path)
	}
}

func (o *Set) mayReplace(path string) bool {
	_, ok := o.replaced[path]
	return ok || o.Force
}

// Has, Read and List see the files as they will be after Write.
func (o *Set) Has(path string) bool {
	return !slices.Contains(o.removed, path) && (o.index(path) >= 0 || Exists(path))
}

func (o *Set) index(path string) int {
	return slices.IndexFunc(o.Files, func(file File) bool { return file.Path == path })
}

func (o *Set) Read(path string) ([]byte, error) {
	if slices.Contains(o.removed, path) {
		return nil, &fs.PathError{Op: "open", Path: path, Err: fs.ErrNotExist}
	}
	if k := o.index(path); k >= 0 {
		return o.Files[k].Data, nil
	}
	if err := CheckRegular(path); err != nil {
		return nil, err
	}
	return smallfile.ReadUpTo(path, bundle.Limit)
}

// List returns the relative paths of the files below a directory, in order. It follows symbolic links.
func (o *Set) List(dir string) ([]string, error) {
	names, err := listBelow(dir, ".")
	for _, file := range o.Files {
		if name, ok := strings.CutPrefix(file.Path, filepath.Clean(dir)+"/"); ok {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return slices.Contains(o.removed, filepath.Join(dir, name)) }), err
}

// IsHidden reports whether a relative path is hidden, or the backup of an editor.
func IsHidden(name string) bool {
	return strings.Contains("/"+name, "/.") || strings.HasSuffix(name, "~")
}

func listBelow(top, dir string) (names []string, err error) {
	const deepest = 4 // it also ends a loop of links
	entries, err := os.ReadDir(filepath.Join(top, dir))
	if errors.Is(err, fs.ErrNotExist) || strings.Count(dir, "/") >= deepest {
		return nil, nil
	}
	for _, entry := range entries {
		name := filepath.Join(dir, entry.Name())
		if entry.Name() == ".git" || entry.Name() == "lost+found" {
			continue
		}
		below := []string{name}
		info, err := os.Stat(filepath.Join(top, name))
		if err == nil && info.IsDir() {
			below, err = listBelow(top, name)
		}
		if err != nil && !IsHidden(name) { // an editor's lock is a link to nothing
			return nil, err
		}
		names = append(names, below...)
	}
	return names, err
}

// Write puts all files in place, each complete and synced to the disk or not at all.
func (o *Set) Write() error {
	if err := o.check(); err != nil {
		return err
	}
	var written []*durable.File
	var made []string // directories, each after its parent
	defer func() {
		for _, file := range written {
			_ = file.Discard()
		}
		for _, dir := range slices.Backward(made) {
			_ = os.Remove(dir) // fails if files were put in place
		}
	}()
	for _, file := range o.Files {
		made = append(made, missing(filepath.Dir(file.Path))...)
		if err := os.MkdirAll(filepath.Dir(file.Path), 0o700); err != nil {
			return fmt.Errorf("nothing was changed: %w", err)
		}
		next, err := durable.Prepare(file.Path, file.Data, file.mode)
		if err != nil {
			return fmt.Errorf("nothing was changed: %w", err)
		}
		written = append(written, next)
	}
	if err := o.check(); err != nil { // a file may have appeared during the syncs
		return err
	}
	for i, file := range written {
		if err := file.Replace(); err != nil {
			o.takeBack(o.Files[:i])
			return err
		}
	}
	var faults []error
	for _, dir := range o.Dirs {
		faults = append(faults, os.MkdirAll(dir, 0o700))
	}
	for _, path := range o.removed {
		faults = append(faults, os.Remove(path))
	}
	return errors.Join(faults...)
}

// missing returns the directories of a path that do not exist, the highest first.
func missing(dir string) []string {
	if _, err := os.Lstat(dir); !errors.Is(err, fs.ErrNotExist) || dir == filepath.Dir(dir) {
		return nil
	}
	return append(missing(filepath.Dir(dir)), dir)
}

// takeBack removes files that were put in place, unless they may have replaced others.
func (o *Set) takeBack(placed []File) {
	for _, file := range placed {
		if !o.mayReplace(file.Path) {
			_ = os.Remove(file.Path) // a file that stays is named by the next run
		}
	}
}

// check returns an error if a file exists, unless Force is set. It names the kind of a file that is not in PEM.
func (o *Set) check() error {
	var there []string
	for _, file := range o.Files {
		if err := CheckRegular(file.Path); err != nil {
			return err
		}
		if _, err := os.Lstat(file.Path); err != nil || o.mayReplace(file.Path) {
			continue
		}
		name := file.Path
		if kind := filekind.Of(file.Path); kind != filekind.None && kind != filekind.PEM {
			name += " (" + string(kind) + ")"
		}
		there = append(there, name)
	}
	if len(there) > 0 {
		verb := "exists"
		if len(there) > 1 {
			verb = "exist"
		}
		return fmt.Errorf("%s already %s, so nothing was changed; %s", strings.Join(there, ", "), verb, cmp.Or(o.Remedy, "use --force to overwrite"))
	}
	return nil
}

// CheckRegular returns an error for what --force must not replace either: a rename would put a regular file in the place of a device.
func CheckRegular(path string) error {
	if kind := filekind.Of(path); kind == filekind.Directory || kind == filekind.Special {
		return fmt.Errorf("%s is %s, not a regular file; nothing was changed", path, kind)
	}
	return nil
}

// Exists reports whether there is a file, or a link to nothing, at path.
func Exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

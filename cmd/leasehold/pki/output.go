package pki

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/bundle"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/filekind"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/smallfile"
	"github.com/leasehold/leasehold/fsm/durable"
)

// output collects files, so that none is replaced before all have been written beside their place.
type output struct {
	force  bool
	files  []outputFile
	remedy string // for files that exist, if it is not --force

	replaced map[string]int // by path, the index in files of each that may replace another without force
	removed  []string       // files to delete, after the others are in place
	dirs     []string       // directories to create then
}

type outputFile struct {
	path string
	data []byte
	mode fs.FileMode
}

// pair adds a certificate, readable by all users, and its key, readable by its owner. The key is replaced first: a node that
// reads the files in between finds a pair that does not match, and retries.
func (o *output) pair(at KeyPair, cert, key []byte) {
	o.files = append(o.files, outputFile{at.Key, key, 0o600}, outputFile{at.Cert, cert, 0o644})
}

func (o *output) public(path string, data []byte) {
	o.files = append(o.files, outputFile{path, data, 0o644})
}

// put adds a file that may replace another, on the disk or from an earlier put.
func (o *output) put(path string, data []byte, mode fs.FileMode) {
	o.removed = slices.DeleteFunc(o.removed, func(other string) bool { return other == path })
	if k, ok := o.replaced[path]; ok {
		o.files[k].data = data
		return
	}
	if o.replaced == nil {
		o.replaced = map[string]int{}
	}
	o.replaced[path] = len(o.files)
	o.files = append(o.files, outputFile{path, data, mode})
}

func (o *output) remove(path string) {
	if o.has(path) {
		o.removed = append(o.removed, path)
	}
}

func (o *output) mayReplace(path string) bool {
	_, ok := o.replaced[path]
	return ok || o.force
}

// has, read and list see the files as they will be after write.
func (o *output) has(path string) bool {
	return !slices.Contains(o.removed, path) && (o.index(path) >= 0 || exists(path))
}

func (o *output) index(path string) int {
	return slices.IndexFunc(o.files, func(file outputFile) bool { return file.path == path })
}

func (o *output) read(path string) ([]byte, error) {
	if slices.Contains(o.removed, path) {
		return nil, &fs.PathError{Op: "open", Path: path, Err: fs.ErrNotExist}
	}
	if k := o.index(path); k >= 0 {
		return o.files[k].data, nil
	}
	if err := checkRegular(path); err != nil {
		return nil, err
	}
	return smallfile.ReadUpTo(path, bundle.Limit)
}

// list returns the relative paths of the files below a directory, in order. It follows symbolic links.
func (o *output) list(dir string) ([]string, error) {
	names, err := listBelow(dir, ".")
	for _, file := range o.files {
		if name, ok := strings.CutPrefix(file.path, filepath.Clean(dir)+"/"); ok {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return slices.Contains(o.removed, filepath.Join(dir, name)) }), err
}

// isHidden reports whether a relative path is hidden, or the backup of an editor.
func isHidden(name string) bool {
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
		if err != nil && !isHidden(name) { // an editor's lock is a link to nothing
			return nil, err
		}
		names = append(names, below...)
	}
	return names, err
}

// write puts all files in place, each complete and synced to the disk or not at all.
func (o *output) write() error {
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
	for _, file := range o.files {
		made = append(made, missing(filepath.Dir(file.path))...)
		if err := os.MkdirAll(filepath.Dir(file.path), 0o700); err != nil {
			return fmt.Errorf("nothing was changed: %w", err)
		}
		next, err := durable.Prepare(file.path, file.data, file.mode)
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
			o.takeBack(o.files[:i])
			return err
		}
	}
	var faults []error
	for _, dir := range o.dirs {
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
func (o *output) takeBack(placed []outputFile) {
	for _, file := range placed {
		if !o.mayReplace(file.path) {
			_ = os.Remove(file.path) // a file that stays is named by the next run
		}
	}
}

// check returns an error if a file exists, unless force is set. It names the kind of a file that is not in PEM.
func (o *output) check() error {
	var there []string
	for _, file := range o.files {
		if err := checkRegular(file.path); err != nil {
			return err
		}
		if _, err := os.Lstat(file.path); err != nil || o.mayReplace(file.path) {
			continue
		}
		name := file.path
		if kind := filekind.Of(file.path); kind != filekind.None && kind != filekind.PEM {
			name += " (" + string(kind) + ")"
		}
		there = append(there, name)
	}
	if len(there) > 0 {
		verb := "exists"
		if len(there) > 1 {
			verb = "exist"
		}
		return fmt.Errorf("%s already %s, so nothing was changed; %s", strings.Join(there, ", "), verb, cmp.Or(o.remedy, "use --force to overwrite"))
	}
	return nil
}

// checkRegular returns an error for what --force must not replace either: a rename would put a regular file in the place of a device.
func checkRegular(path string) error {
	if kind := filekind.Of(path); kind == filekind.Directory || kind == filekind.Special {
		return fmt.Errorf("%s is %s, not a regular file; nothing was changed", path, kind)
	}
	return nil
}

// tell writes all files, records their certificates in dir, and prints their paths.
func (o *output) tell(cmd *cobra.Command, dir string) error {
	if err := o.checkNotRevoked(dir); err != nil {
		return err
	}
	if err := o.writeAndRecord(dir, cmd.ErrOrStderr()); err != nil {
		return err
	}
	for _, file := range o.files {
		fmt.Fprintln(cmd.OutOrStdout(), file.path)
	}
	return nil
}

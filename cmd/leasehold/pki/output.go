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

	"github.com/leasehold/leasehold/cmd/leasehold/internal/filekind"
	"github.com/leasehold/leasehold/fsm/durable"
)

// output collects files, so that none is replaced before all have been written beside their place.
type output struct {
	force  bool
	files  []outputFile
	remedy string // for files that exist, if it is not --force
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
	return nil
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
		if !o.force {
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
		if _, err := os.Lstat(file.path); err != nil || o.force {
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

// tell writes all files and prints their paths.
func (o *output) tell(cmd *cobra.Command) error {
	if err := o.write(); err != nil {
		return err
	}
	for _, file := range o.files {
		fmt.Fprintln(cmd.OutOrStdout(), file.path)
	}
	return nil
}

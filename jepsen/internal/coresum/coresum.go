// Package coresum names a state of the core, the packages below fsm and cluster, by a hash of their Go files without tests. This
// command prints the same hash:
//
//	git ls-files 'fsm/*.go' 'cluster/*.go' ':!*_test.go' ':!*/testdata/*' | xargs sha256sum | sha256sum
package coresum

import (
	"archive/zip"
	"bytes"
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os/exec"
	"slices"
	"strings"
)

var core = []string{"cluster", "fsm"}

// OfTree returns the hash of the core in a checkout. The error wraps fs.ErrNotExist if the tree has no core.
func OfTree(tree fs.FS) (string, error) {
	var paths []string
	for _, dir := range core {
		err := fs.WalkDir(tree, dir, func(path string, entry fs.DirEntry, err error) error {
			if err == nil && !entry.IsDir() && isSource(path) {
				paths = append(paths, path)
			}
			return err
		})
		if err != nil {
			return "", err
		}
	}
	slices.Sort(paths)
	sums := sha256.New()
	for _, path := range paths {
		text, err := fs.ReadFile(tree, path)
		if err != nil {
			return "", err
		}
		// git converts line ends in some checkouts.
		fmt.Fprintf(sums, "%x  %s\n", sha256.Sum256(bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n"))), path)
	}
	return fmt.Sprintf("%x", sums.Sum(nil)), nil
}

// isSource leaves out tests, and files that Go ignores, such as those of editors.
func isSource(path string) bool {
	return strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go") && !strings.Contains(path, "/testdata/") && !strings.Contains(path, "/.")
}

// OfCommit returns the hash of the core at a commit of the repository around the working directory.
func OfCommit(commit string) (string, error) {
	root, err := exec.Command("git", "rev-parse", "--show-toplevel").Output()
	if err != nil {
		return "", fmt.Errorf("find the repository: %w", err)
	}
	command := exec.Command("git", append([]string{"archive", "--format=zip", "-0", "--end-of-options", commit}, core...)...)
	command.Dir = strings.TrimSpace(string(root))
	archive, err := command.Output()
	if err != nil {
		return "", fmt.Errorf("read commit %s: %w", commit, err)
	}
	tree, err := zip.NewReader(bytes.NewReader(archive), int64(len(archive)))
	if err != nil {
		return "", fmt.Errorf("read commit %s: %w", commit, err)
	}
	return OfTree(tree)
}

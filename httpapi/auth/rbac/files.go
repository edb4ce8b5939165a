package rbac

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// maxFiles bounds what is read, so that a wrong path cannot take all memory.
const maxFiles = 10000

// Files returns the files that a path names: the path itself, or the files of a directory that end in .yaml, .yml or .json, in
// order. It skips hidden files and subdirectories, so that it returns the files of a mounted ConfigMap once: their names are links
// into a hidden directory. A directory may have no such files, but the path must exist.
func Files(path string) ([]string, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if !info.IsDir() {
		return []string{path}, nil
	}
	entries, err := os.ReadDir(path)
	if err != nil {
		return nil, err
	}
	var files []string
	for _, entry := range entries {
		name := filepath.Join(path, entry.Name())
		if strings.HasPrefix(entry.Name(), ".") || !slices.Contains([]string{".yaml", ".yml", ".json"}, strings.ToLower(filepath.Ext(name))) {
			continue
		}
		if !entry.Type().IsRegular() { // a link may lead to a directory
			info, err := os.Stat(name)
			if err != nil {
				return nil, err
			}
			if info.IsDir() {
				continue
			}
		}
		files = append(files, name)
	}
	if len(files) > maxFiles {
		return nil, fmt.Errorf("%s exceeds the limit of %d files", path, maxFiles)
	}
	return files, nil
}

package filekind

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// CheckLinks returns an error if path, or a directory above it, is a dangling symbolic link, such as one to a volume that is not mounted.
// Such a path looks missing, but no directory can be created there.
func CheckLinks(path string) error {
	for path = filepath.Clean(path); path != filepath.Dir(path); path = filepath.Dir(path) {
		if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if target, err := os.Readlink(path); err == nil {
			return fmt.Errorf("%s is a symbolic link to %s, which does not exist", path, target)
		}
	}
	return nil
}

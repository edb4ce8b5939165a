package durable

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// Share gives a directory's group access to files that this node has made in it, if the directory is shared: the next run may be another
// user's. A shared directory has the set-group-ID bit and lets its group write, as volumes with Kubernetes' fsGroup do. In other
// directories files stay accessible to their owner alone.
func Share(paths ...string) error {
	var problems []error
	for _, path := range paths {
		above, err := os.Stat(filepath.Dir(path))
		if err != nil || above.Mode()&fs.ModeSetgid == 0 || above.Mode()&0o020 == 0 {
			problems = append(problems, err)
			continue
		}
		made, err := os.Stat(path)
		if err != nil {
			problems = append(problems, err)
			continue
		}
		shared := made.Mode() | made.Mode().Perm()&0o700>>3
		if shared == made.Mode() {
			continue
		}
		if err := os.Chmod(path, shared); !errors.Is(err, fs.ErrPermission) { // another user's file, from before it was shared
			problems = append(problems, err)
		}
	}
	return errors.Join(problems...)
}

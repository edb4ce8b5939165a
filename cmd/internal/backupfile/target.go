package backupfile

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/leasehold/leasehold/cluster/backup"
	"github.com/leasehold/leasehold/cmd/internal/filekind"
	"github.com/leasehold/leasehold/cmd/internal/printable"
)

// Target is the FILE that a command saves a backup to. Without --force it replaces only a backup or an empty file.
type Target struct {
	File  string
	Force bool
}

// Register adds --force.
func (t *Target) Register(flags *pflag.FlagSet) {
	flags.BoolVar(&t.Force, "force", false, "replace FILE even if it is not a Leasehold backup")
}

// Check returns an error if a save would destroy a file of another kind. Call it before any work.
func (t *Target) Check() error {
	if t.File == StandardStream {
		return nil
	}
	kind := filekind.Of(t.File)
	if kind == filekind.Directory {
		return fmt.Errorf("%s is a directory: specify a file name", t.File)
	}
	if t.Force || isInherited(t.File) || kind == filekind.None || kind == filekind.Special || kind == filekind.Backup {
		return nil
	}
	return fmt.Errorf("%s is %s, and saving the backup would overwrite it: choose another file, or add --force", t.File, kind)
}

// Save saves what write produces. The returned writer is for the command's report: standard error if the backup went to standard output.
func (t *Target) Save(cmd *cobra.Command, write func(io.Writer) error) (backup.Manifest, io.Writer, error) {
	if t.File == StandardStream {
		manifest, err := backup.Send(cmd.OutOrStdout(), write)
		if err != nil {
			err = fmt.Errorf("failed to write the backup to standard output: %w", err)
		}
		return manifest, cmd.ErrOrStderr(), err
	}
	tell := cmd.OutOrStdout()
	if isStandardOutput(t.File) {
		tell = cmd.ErrOrStderr()
	}
	// A file may have appeared since the command began, and may appear during a long download.
	if err := t.Check(); err != nil {
		return backup.Manifest{}, tell, err
	}
	manifest, err := backup.Save(t.File, func(w io.Writer) error { return errors.Join(write(w), t.Check()) })
	return manifest, tell, err
}

// Name returns how a message names the target.
func (t *Target) Name() string {
	if t.File == StandardStream {
		return "to standard output"
	}
	return printable.Line(t.File)
}

// maxLinks is how many symbolic links Linux follows.
const maxLinks = 40

// isInherited reports whether a path leads to a descriptor of this process, such as /dev/stdout. backup.Save continues at its offset,
// and replaces nothing.
func isInherited(path string) bool {
	own := "/proc/" + strconv.Itoa(os.Getpid()) + "/"
	for range maxLinks {
		target, err := os.Readlink(path)
		if err != nil {
			break
		}
		dir, err := filepath.EvalSymlinks(filepath.Dir(path))
		if err != nil {
			break
		}
		if strings.HasPrefix(dir, own) && filepath.Base(dir) == "fd" {
			return true
		}
		if path = target; !filepath.IsAbs(target) {
			path = filepath.Join(dir, target)
		}
	}
	return false
}

// isStandardOutput reports whether a path is another name of standard output, such as /dev/stdout.
func isStandardOutput(path string) bool {
	there, err := os.Stat(path)
	if err != nil {
		return false
	}
	output, err := os.Stdout.Stat()
	return err == nil && os.SameFile(there, output)
}

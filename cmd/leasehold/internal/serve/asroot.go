package serve

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/leasehold/leasehold/cmd/internal/backups"
	"github.com/leasehold/leasehold/cmd/internal/printable"
	"github.com/leasehold/leasehold/cmd/internal/process"
	"github.com/leasehold/leasehold/httpapi/controllers"
)

// chownInterval is how often new files are chowned to the data directory's owner. If the process is killed, newer files stay owned by root.
const chownInterval = time.Second

// preserveFileOwnership keeps files usable by the data directory's owner when root runs the node, by mistake or in a container. New files
// are chowned to that owner every chownInterval, at shutdown, and whenever chownNewFiles is called.
func preserveFileOwnership(config Config, components *componentStack, logger hclog.Logger) (chownNewFiles func()) {
	dataFiles := process.Borrow(config.DataDir)
	if dataFiles == nil {
		return func() {}
	}
	logger.Warn("running as root in another user's data directory; new files will be owned by that user",
		"directory", config.DataDir, "owner", dataFiles.Owner())
	backupFiles, auditFiles := dataFiles.Beside(config.BackupDir, backups.Prefix(config.ID)), (*process.Borrowed)(nil)
	if config.Audit.Path != "-" {
		auditFiles = dataFiles.Beside(config.Audit.Path, "")
	}
	var warnOnce sync.Once
	chownNewFiles = func() {
		if err := errors.Join(dataFiles.GiveBack(), auditFiles.GiveBack(), backupFiles.GiveBack()); err != nil {
			warnOnce.Do(func() {
				logger.Warn("failed to change the owner of new files; they remain owned by root", "error", err)
			})
		}
	}
	stopLoop := process.Background(context.Background(), func(ctx context.Context) {
		for ctx.Err() == nil {
			controllers.Pause(ctx, chownInterval)
			chownNewFiles()
		}
	})
	components.addWithStopTimeout(process.ReadGrace, "file ownership", func() {
		stopLoop()
		chownNewFiles()
	})
	return chownNewFiles
}

// withOwnershipHint adds a chown command to a permission error, if the file is owned by another user. dir is the data directory.
func withOwnershipHint(err error, dir string) error {
	pathErr, ok := errors.AsType[*fs.PathError](err)
	if !ok || !errors.Is(pathErr, fs.ErrPermission) {
		return err
	}
	info, statErr := os.Stat(pathErr.Path)
	currentUser := process.UserName(os.Geteuid())
	if statErr != nil || process.OwnerName(info) == currentUser {
		return err
	}
	return fmt.Errorf("%w; the file is owned by user %s. To run the node as user %s, run `chown -R %d %s` as root",
		err, process.OwnerName(info), currentUser, os.Geteuid(), printable.ShellWord(dir))
}

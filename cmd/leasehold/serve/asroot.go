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

	"github.com/leasehold/leasehold/cmd/leasehold/internal/backups"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/printable"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/process"
	"github.com/leasehold/leasehold/httpapi/controllers"
)

// giveBackEvery is how long a new file stays root's, which matters if the process is killed.
const giveBackEvery = time.Second

// borrowFiles lets root run a node in another user's data directory, by mistake or in a container, and leaves the files usable for that
// user. giveBack gives them back at once; the part that it adds does so for the last time when it stops.
func borrowFiles(config Config, parts *started, logger hclog.Logger) (giveBack func()) {
	data := process.Borrow(config.DataDir)
	if data == nil {
		return func() {}
	}
	logger.Warn("running as root in another user's data directory; new files will be owned by that user",
		"directory", config.DataDir, "owner", data.Owner())
	saved, audit := data.Beside(config.BackupDir, backups.Prefix(config.ID)), (*process.Borrowed)(nil)
	if config.Audit.Path != "-" {
		audit = data.Beside(config.Audit.Path, "")
	}
	var once sync.Once
	giveBack = func() {
		if err := errors.Join(data.GiveBack(), audit.GiveBack(), saved.GiveBack()); err != nil {
			once.Do(func() {
				logger.Warn("failed to change the owner of new files; they remain owned by root", "error", err)
			})
		}
	}
	stopLoop := process.Background(context.Background(), func(ctx context.Context) {
		for ctx.Err() == nil {
			controllers.Pause(ctx, giveBackEvery)
			giveBack()
		}
	})
	parts.addWithin(process.ReadGrace, "file ownership", func() {
		stopLoop()
		giveBack()
	})
	return giveBack
}

// explainOwner adds the remedy to an error about a file in dir that belongs to another user.
func explainOwner(err error, dir string) error {
	denied, ok := errors.AsType[*fs.PathError](err)
	if !ok || !errors.Is(denied, fs.ErrPermission) {
		return err
	}
	info, failed := os.Stat(denied.Path)
	self := process.UserName(os.Geteuid())
	if failed != nil || process.OwnerName(info) == self {
		return err
	}
	return fmt.Errorf("%w; it is owned by %s: to run the node as %s, run `chown -R %d %s` as root",
		err, process.OwnerName(info), self, os.Geteuid(), printable.ShellWord(dir))
}

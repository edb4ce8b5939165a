package serve

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/leasehold/leasehold/cmd/internal/process"
	"github.com/leasehold/leasehold/fsm"
)

// hangingStore blocks backups until ended is closed, as a mount does whose server is gone.
type hangingStore struct {
	*fsm.Machine
	ended <-chan struct{}
}

func (s hangingStore) Ready() error {
	<-s.ended
	return errShuttingDown
}

func TestABackupThatHangsDoesNotKeepTheProcess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		config := &Config{BackupDir: t.TempDir(), BackupInterval: time.Hour, BackupRetain: 1, ShutdownGrace: 20 * time.Second}
		var told strings.Builder
		_, stop := startBackups(t.Context(), hangingStore{fsm.New(fsm.Options{}), t.Context().Done()}, nil, nil, config, process.NewLogger(&told, "info", "text"))
		synctest.Wait()
		start := time.Now()
		stop()
		assert.Equal(t, config.ShutdownGrace, time.Since(start))
		assert.Contains(t, told.String(), "scheduled backups")
	})
}

package process

import (
	"fmt"
	"math"
	"syscall"
)

const (
	// ownFiles is how many file descriptors are reserved for peer connections, the log, snapshots, backups and certificates.
	// Without them a node could write no snapshot and would end, and a balancer would consider all nodes dead and cut all
	// connections to them.
	ownFiles = 256
	// CarriedFiles is how many file descriptors a connection through the balancer takes: a socket to each side.
	CarriedFiles = 2
)

// MaxConnections returns how many client connections, of each file descriptors, leave ownFiles free. If the process's limit is
// low, it reserves half of that instead.
func MaxConnections(each int) (int, error) {
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil {
		return 0, fmt.Errorf("failed to read the open file limit: %w", err)
	}
	most := int(min(files.Cur, math.MaxInt32)) // there may be no limit
	return max(1, max(most-ownFiles, most/2)/each), nil
}

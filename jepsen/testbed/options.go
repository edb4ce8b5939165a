package testbed

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
)

// Options describe a testbed.
type Options struct {
	Binary string   // path of the server
	Former string   // path of an earlier version, which all nodes run first; "" for none
	Nodes  int      // 3 if 0; they are named n1, n2...
	Mode   Mode     // Auto if empty
	Dir    string   // for all files; created if it is missing, kept afterwards
	Flags  []string // of serve, for every start of every node
	Env    []string // likewise; nodes inherit the harness's environment without LEASEHOLD_*
	Etcd   bool     // nodes open their etcd ports

	RoundTrip time.Duration // added between any two nodes
	DiskBytes int64         // of each node's disk in mode Root; 1 GiB if 0
	Front     *Front        // what stands between clients and nodes; nil for nothing

	// Direct connects all processes over the loopback interface and keeps their data in plain directories, so that the harness adds no CPU
	// time to theirs. Network faults, RoundTrip, full disks and power losses are then impossible.
	Direct bool

	// OnExit is called for each process that ends without the harness having ended it, from its own goroutine, before anything else
	// notices. It must not call the testbed. It may be nil.
	OnExit func(Exit)
	Logger hclog.Logger // may be nil
}

// Exit is the end of a process that the harness did not end.
type Exit struct {
	Node string
	Life int      // which start of that node it was, from 1
	Fate string   // "exit status 70"
	Tail []string // the log's last lines
}

// String returns a description in one line.
func (e Exit) String() string {
	last := "no output"
	if len(e.Tail) > 0 {
		last = e.Tail[len(e.Tail)-1]
	}
	return fmt.Sprintf("%s exited or was killed, but not by the harness (times started: %d; %s); last log line: %s", e.Node, e.Life, e.Fate, last)
}

// maxNodes is far below the limits of addresses and ports. No cluster under test is larger.
const maxNodes = 9

// validate checks the options, fills in defaults, and makes the paths absolute.
func (o *Options) validate() error {
	o.Nodes, o.Mode, o.Logger = cmp.Or(o.Nodes, 3), cmp.Or(o.Mode, Auto), cmp.Or(o.Logger, hclog.NewNullLogger())
	info, err := os.Stat(o.Binary)
	switch {
	case o.Nodes < 1 || o.Nodes > maxNodes:
		return fmt.Errorf("invalid number of nodes %d; must be 1 to %d", o.Nodes, maxNodes)
	case o.Dir == "":
		return errors.New("a directory for the nodes' files is required")
	case o.RoundTrip < 0:
		return fmt.Errorf("invalid round-trip time %s; must not be negative", o.RoundTrip)
	case o.Direct && o.RoundTrip > 0:
		return errors.New("cannot add round-trip latency, because this run connects the nodes directly over loopback")
	case err != nil:
		return fmt.Errorf("invalid server binary: %w", err)
	case info.IsDir() || info.Mode()&0o111 == 0:
		return fmt.Errorf("invalid server binary: %s is not an executable file", o.Binary)
	}
	if o.Binary, err = filepath.Abs(o.Binary); err != nil {
		return err
	}
	o.Dir, err = filepath.Abs(o.Dir)
	return err
}

// environment returns the environment of a node's process.
func (o *Options) environment(more ...string) []string {
	inherited := slices.DeleteFunc(os.Environ(), func(setting string) bool { return strings.HasPrefix(setting, "LEASEHOLD_") })
	return slices.Concat(inherited, o.Env, more)
}

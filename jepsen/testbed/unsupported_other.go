//go:build !linux

package testbed

import (
	"errors"
	"syscall"

	"github.com/leasehold/leasehold/jepsen/nemesis"
)

// Outside Linux only mode Proxy works, and nothing cleans up after a harness that was killed.

func childAttributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

func awaitStopped(*process) error { return nil }
func stateOf(int) byte            { return 0 }

func probe(Mode) error             { return errors.New("this mode requires Linux namespaces") }
func runInside(Mode, string) error { return nemesis.ErrUnsupported }
func prepareNamespaces(Mode) error { return nemesis.ErrUnsupported }

func mountOver(string, string) (func() error, error) { return nil, nemesis.ErrUnsupported }

func splitCPUs() (clients, servers []int) { return nil, nil }
func pinThread([]int) error               { return nil }
func lowerThreadPriority() error          { return nil }

func newPacketNetwork([]string) (network, error) { return nil, nemesis.ErrUnsupported }

func newImage(string, int64) (*image, error) { return nil, nemesis.ErrUnsupported }
func (*image) shutDown() error               { return nemesis.ErrUnsupported }
func (*image) remount() error                { return nemesis.ErrUnsupported }
func (*image) applyFull() error              { return nemesis.ErrUnsupported }
func (*image) remove() error                 { return nemesis.ErrUnsupported }

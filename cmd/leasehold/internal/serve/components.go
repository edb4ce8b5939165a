package serve

import (
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/leasehold/leasehold/cmd/internal/process"
)

// componentStack lists a node's running components in the order in which they started. It is not safe for concurrent use.
type componentStack struct {
	logger  hclog.Logger
	running []component
}

type component struct {
	name string
	stop func()
}

// add registers a running component. stop must stop the component, and block until it has stopped.
func (s *componentStack) add(name string, stop func()) {
	s.running = append(s.running, component{name, stop})
}

// addWithStopTimeout registers a component that may hang on a disk or a mount. Shutdown waits at most timeout for it to stop.
func (s *componentStack) addWithStopTimeout(timeout time.Duration, name string, stop func()) {
	s.add(name, process.StopWithin(stop, timeout, name, s.logger))
}

// stop stops all components in reverse order, because a component may depend on those that started before it.
func (s *componentStack) stop() {
	for _, c := range slices.Backward(s.running) {
		s.logger.Debug("stopping", "part", c.name)
		c.stop()
	}
	s.running = nil
}

package leaselock

import (
	"context"
	"errors"
	"fmt"
	"reflect"

	"k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
)

// invalid is the lock that bad arguments give. Recent electors refuse to start with its empty identity, which halts a rolling update
// at the first replica. Older ones log its error at each try.
type invalid struct{ err error }

func newInvalid(function string, cause error) invalid {
	err := fmt.Errorf("leaselock.%s: %w", function, cause)
	runtime.HandleError(err)
	return invalid{err}
}

func (i invalid) Get(context.Context) (*resourcelock.LeaderElectionRecord, []byte, error) {
	return nil, nil, i.err
}

func (i invalid) Create(context.Context, resourcelock.LeaderElectionRecord) error { return i.err }
func (i invalid) Update(context.Context, resourcelock.LeaderElectionRecord) error { return i.err }
func (i invalid) RecordEvent(string)                                              {}
func (i invalid) Identity() string                                                { return "" }
func (i invalid) Describe() string                                                { return "invalid lock" }

func validate(from, to resourcelock.Interface) error {
	switch {
	case isNil(from):
		return errors.New("the old lock is nil")
	case isNil(to):
		return errors.New("the new lock is nil")
	case from.Identity() != to.Identity():
		return fmt.Errorf("the old lock has the identity %q and the new lock %q: both must have the same identity", from.Identity(), to.Identity())
	case from.Identity() == "":
		return errors.New("the locks have no identity")
	}
	return nil
}

func isNil(lock resourcelock.Interface) bool {
	value := reflect.ValueOf(lock)
	return lock == nil || value.Kind() == reflect.Pointer && value.IsNil()
}

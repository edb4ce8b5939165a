package sim

import (
	"errors"
	"flag"
	"fmt"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
)

// withTest calls f with a test, because a bubble needs one. Outside of go test it runs package testing with f as its only test. It returns an
// error if f called runtime.Goexit, as t.FailNow does.
func withTest(f func(*testing.T)) error {
	if !flag.Parsed() {
		// The command does not use package flag. Package testing reads its flags there, and must find their defaults.
		testing.Init()
		if err := flag.CommandLine.Parse(nil); err != nil {
			return err
		}
	}
	returned, ended := false, make(chan struct{})
	simulation := func(t *testing.T) {
		defer func() {
			if cause := recover(); cause != nil {
				panic(cause)
			}
			close(ended)
			select {} // testing.Main ends the process after the last test
		}()
		f(t)
		returned = true
	}
	everything := func(string, string) (bool, error) { return true, nil }
	go testing.Main(everything, []testing.InternalTest{{Name: "simulation", F: simulation}}, nil, nil)
	<-ended
	if !returned {
		return errors.New("the simulation did not run to completion")
	}
	return nil
}

// inBubble runs f in a bubble, and returns when f and all goroutines that it started have ended. If a goroutine never ends, the error has
// its stack, unless it is an orphan.
func inBubble(t *testing.T, f func()) (failure error) {
	defer func() {
		cause := recover()
		if cause == nil {
			return
		}
		if left := left(); len(left) > 0 {
			failure = fmt.Errorf("the synctest bubble has leftover goroutines: %v\n%s", cause, strings.Join(left[:min(len(left), maxLeft)], "\n\n"))
		}
	}()
	synctest.Test(t, func(*testing.T) { f() })
	return nil
}

// orphan is the function in which a goroutine may be left behind: Raft never answers for an entry that it had not accepted when its process
// ended itself. Outside a simulation the goroutine ends with the process.
const orphan = "raft.(*deferError).Error("

// left returns the stacks of the goroutines that are left in bubbles, without orphans.
func left() []string {
	text := make([]byte, 1<<20)
	text = text[:runtime.Stack(text, true)]
	var stacks []string
	for _, stack := range strings.Split(string(text), "\n\n") {
		if strings.Contains(stack, "synctest bubble") && !strings.Contains(stack, orphan) {
			stacks = append(stacks, stack)
		}
	}
	return stacks
}

// maxLeft is the most stacks in an error.
const maxLeft = 5

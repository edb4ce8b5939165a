// Package skip leaves tests out of go test -short. Without that flag, it does nothing.
package skip

import "testing"

// Reason ends the message of each skip. CI accepts such a skip, because it also runs the test without -short or the race detector.
const Reason = "it runs without -short"

// Slow skips a test that takes more than a few seconds. Call it first.
func Slow(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("the test is slow; " + Reason)
	}
}

// UnderRace skips a quick test that the race detector would slow down without finding more. Call it first.
func UnderRace(t testing.TB) {
	t.Helper()
	if raceDetector && testing.Short() {
		t.Skip("the test adds nothing under the race detector; " + Reason)
	}
}

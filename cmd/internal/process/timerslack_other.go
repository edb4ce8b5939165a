//go:build !linux

package process

// RelaxTimers does nothing: only Linux has a timer slack.
func RelaxTimers() {}

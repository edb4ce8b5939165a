// Package startup spares a short run of leasehold lock its garbage collections. Importing it is enough.
//
// The packages of Kubernetes allocate several megabytes before main runs. This package imports so little that it is initialized before them.
package startup

import (
	"os"
	"runtime/debug"
	"time"
)

const (
	percent  = 400 // Go then collects for the first time at 16 MB instead of 4 MB
	duration = time.Second
)

func init() {
	if len(os.Args) > 1 && os.Args[1] == "lock" {
		previous := debug.SetGCPercent(percent)
		time.AfterFunc(duration, func() { debug.SetGCPercent(previous) })
	}
}

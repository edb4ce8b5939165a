// Package share divides what a node has too little of among its users. It promises:
//
//   - A user may take all of a Pool while nobody else wants it.
//   - What becomes free goes to the waiting user who holds least; among equals, to the one who has used least while others waited.
//   - A user who waits takes over from one who holds more and only waits for its client.
//   - Taking and releasing allocate nothing while a Pool has room.
//
// The package knows no protocol. It runs timers, but no goroutine.
package share

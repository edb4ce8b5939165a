// Package changefeed wakes the watches of a node that a change may concern, and reads the changes for them. It promises:
//
//   - A reader gets every change after its revision that concerns it, in order, or is told that the history has expired.
//   - Nobody waits for a reader: it has no queue, and its channel holds one ring.
//   - A write to a client that does not end is aborted: after 30 seconds, or 1 second once the reader is over.
//
// One goroutine runs for each Dispatcher while it has readers.
package changefeed

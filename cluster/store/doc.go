// Package store reads and changes the replicated state for the servers that offer it to clients. A read names how new its state must be. A
// change is decided from the present state, and decided again if another change came first.
//
// The package knows neither HTTP nor the encoding of objects and starts no goroutines; only a Quota keeps state. Every call ends with its context.
package store

// Package devtest runs real processes for tests: it provides the server's binary and the data of releases, reserves ports, and starts
// leasehold dev. Tests that use it may run side by side, in one process or in many.
//
// The nested modules import it too, so it imports only the standard library and testify. Its goroutines and processes end with the test
// that started them.
package devtest

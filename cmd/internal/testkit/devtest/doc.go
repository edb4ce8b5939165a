// Package devtest runs real processes for tests: it provides the server's binary and the data of releases, reserves ports, starts
// leasehold dev, and compares leasehold status with a holder. Tests that use it may run side by side, in one process or in many.
//
// The nested modules import it too, so it imports only the standard library, testify and its YAML parser. Its goroutines and processes
// end with the test that started them.
package devtest

// Package certfile holds a node's certificates and the authorities that it trusts. It reads them from PEM files and reloads them
// when the files change.
//
// It promises that a bad change of a file does no harm: the old content stays in use, and an error is logged until the file is
// corrected. Run reloads the files; the package starts no goroutine.
package certfile

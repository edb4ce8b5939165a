//go:build !linux

package hostconfig

// asUser only calls f, because the package is for Linux.
func asUser(_ string, _ []string, f func() error) error { return f() }

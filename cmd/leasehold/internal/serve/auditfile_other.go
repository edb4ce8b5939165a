//go:build !linux

package serve

// isOpenForWriting returns false, because only Linux can tell.
func isOpenForWriting(string) bool { return false }

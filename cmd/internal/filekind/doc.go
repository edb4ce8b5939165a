// Package filekind tells what a file holds by its first bytes, so that a command can refuse to replace a file of another kind than it
// writes. It changes no file, and opens no pipe or device. Whether a file is valid is for its reader to find out.
package filekind

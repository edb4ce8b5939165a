package serve

import (
	"bytes"
	"fmt"
	"io"
	"os"

	"github.com/leasehold/leasehold/cmd/internal/filekind"
)

// eventStart begins every line of an audit log, here and in kube-apiserver.
const eventStart = `{"kind":"Event","apiVersion":"audit.k8s.io/`

// checkAuditContent returns an error if a regular file holds something else than an audit log. Events would damage it, and rotation
// would remove it in the end.
func checkAuditContent(path string) error {
	kind, head := filekind.Head(path)
	switch kind {
	case filekind.None, filekind.Directory, filekind.Special, filekind.Unreadable:
		return nil // opening the file tells what is wrong
	case filekind.Text, filekind.Zeros, filekind.Data: // logrotate's copytruncate leaves zeros before the events
		tail := tailOf(path)
		if hasEvent(head) || hasEvent(tail) || onlyStumps(head) && onlyStumps(tail) || isOwnOutput(path) {
			return nil
		}
	}
	return fmt.Errorf("%s is %s, not an audit log: specify another path, or move the file", path, kind)
}

func hasEvent(part []byte) bool {
	return bytes.Contains(part, []byte(eventStart)) || bytes.Contains(part, []byte(`"auditID":"`))
}

// onlyStumps reports whether a file has nothing but what a full disk or a power loss left of the start of events.
func onlyStumps(content []byte) bool {
	for line := range bytes.Lines(content) {
		if !bytes.HasPrefix([]byte(eventStart), bytes.Trim(line, "\x00\n")) {
			return false
		}
	}
	return true
}

// tailOf returns the last bytes of a file, nil if they cannot be read.
func tailOf(path string) []byte {
	file, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer file.Close()
	_, _ = file.Seek(-filekind.HeadBytes, io.SeekEnd) // fails for a shorter file, which is read from its start
	tail, _ := io.ReadAll(io.LimitReader(file, filekind.HeadBytes))
	return tail
}

// isOwnOutput reports whether standard output or error goes to the file, so that it may begin with this process's log.
func isOwnOutput(path string) bool {
	there, err := os.Stat(path)
	is := func(stream *os.File) bool {
		own, err := stream.Stat()
		return err == nil && os.SameFile(there, own)
	}
	return err == nil && (is(os.Stdout) || is(os.Stderr))
}

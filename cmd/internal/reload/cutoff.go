package reload

import (
	"bytes"
	"fmt"
)

// WholeOnly wraps a Part.Use so that it rejects truncated files, such as those written to a full disk. A truncated file of tokens or
// rights can look like a whole file with fewer entries. It is recognised by comparison with the file in use: see isCutOff.
func WholeOnly(use func([]File) error) func([]File) error {
	inUse := map[string][]byte{}
	return func(files []File) error {
		for _, file := range files {
			if isCutOff(inUse[file.Path], file.Data) {
				return fmt.Errorf("%s: the file appears to be truncated in the middle of a line: "+
					"write it again, or add a final newline if it is complete", file.Path)
			}
		}
		if err := use(files); err != nil {
			return err
		}
		clear(inUse)
		for _, file := range files {
			inUse[file.Path] = file.Data
		}
		return nil
	}
}

// isCutOff reports whether next is the beginning of current and ends within a line. It is always false if current does not end with a
// line end.
func isCutOff(current, next []byte) bool {
	return len(next) < len(current) && bytes.HasPrefix(current, next) && bytes.HasSuffix(current, []byte("\n")) &&
		len(next) > 0 && next[len(next)-1] != '\n' && current[len(next)] != '\n' && current[len(next)] != '\r'
}

package durable

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"regexp"
	"strings"
	"time"
)

// Unfinished ends the name of a file that Create has made, until Replace renames it.
const Unfinished = ".tmp"

// Abandoned is the time without a write after which an unfinished file counts as left by a crash. A lock could not tell that, because
// some network file systems do not show it to other hosts. A writer that was only stalled for so long fails in Replace.
const Abandoned = time.Hour

// temporaryName begins with a dot, so that a leftover neither matches a pattern such as * nor makes a data directory count as used.
func temporaryName(target string) string {
	return fmt.Sprintf(".%s.%016x%s", target, rand.Uint64(), Unfinished)
}

var temporaryNames = regexp.MustCompile(`(?s)^\.(.+)\.[0-9a-f]{16}` + regexp.QuoteMeta(Unfinished) + `$`)

// targetOf reverses temporaryName. It returns "" for any other name.
func targetOf(file string) string {
	if found := temporaryNames.FindStringSubmatch(file); found != nil {
		return found[1]
	}
	return ""
}

// UnfinishedOf returns the name that an unfinished file was to get, or "" for any other file. It also knows NAME.tmp, the temporary name
// up to v0.7.0. Users give such names too, so use it only for names that the program has chosen.
func UnfinishedOf(file string) string {
	if target := targetOf(file); target != "" {
		return target
	}
	if target, ok := strings.CutSuffix(file, Unfinished); ok {
		return target
	}
	return ""
}

// RemoveUnfinished removes the files in dir whose names match, if they have not been written for idle. That is Abandoned, or 0 if the
// caller knows that they have no other writer.
func RemoveUnfinished(dir string, idle time.Duration, match func(file string) bool) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	var problems []error
	for _, entry := range entries {
		if !match(entry.Name()) {
			continue
		}
		path := dir + string(os.PathSeparator) + entry.Name() // not cleaned: dir may lead through a symbolic link
		info, err := os.Lstat(path)
		if err == nil && (idle == 0 || time.Since(info.ModTime()) >= idle) {
			err = os.Remove(path)
		}
		if !errors.Is(err, fs.ErrNotExist) { // another process has finished or removed it
			problems = append(problems, err)
		}
	}
	return errors.Join(problems...)
}

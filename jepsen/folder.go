package jepsen

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// Names of the files in a run's folder, without those of the report.
const (
	specFile     = "run.json"
	factsFile    = "facts.json"
	historyFile  = "history.jsonl"
	scheduleFile = "schedule.json"
	timelineFile = "timeline.html"
)

// makeFolder creates the folder of a run in a store. Its name begins with the time, so that the newest sorts last.
func makeFolder(store, title string, now time.Time) (string, error) {
	name := now.UTC().Format("20060102T150405Z") + "-" + safeName(title)
	if _, err := os.Stat(store); err != nil {
		if err := os.MkdirAll(store, 0o755); err != nil {
			return "", fmt.Errorf("failed to create the results directory: %w", err)
		}
		giveToSudoUser(store)
	}
	for n := 1; ; n++ {
		dir := filepath.Join(store, name)
		if n > 1 {
			dir += fmt.Sprintf("-%d", n)
		}
		err := os.Mkdir(dir, 0o755)
		if os.IsExist(err) {
			continue
		}
		if err != nil {
			return "", fmt.Errorf("failed to create the run's directory: %w", err)
		}
		return filepath.Abs(dir)
	}
}

// giveToSudoUser makes the user who ran sudo, if any, the owner of a tree, so that the user can check and delete the results without root.
func giveToSudoUser(dir string) {
	var uid, gid int
	if _, err := fmt.Sscan(os.Getenv("SUDO_UID")+" "+os.Getenv("SUDO_GID"), &uid, &gid); err == nil {
		_ = filepath.WalkDir(dir, func(path string, _ os.DirEntry, _ error) error { return os.Lchown(path, uid, gid) }) // fails without root
	}
}

// safeName removes all characters that are special to a shell or a file system.
func safeName(title string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r >= 'a' && r <= 'z', r >= 'A' && r <= 'Z', r >= '0' && r <= '9', r == '-', r == '.':
			return r
		case r == ',', r == '+', r == '_', r == ' ':
			return '-'
		}
		return -1
	}, title)
}

// dropData removes the nodes' data from a run's folder. Logs, history and report stay.
func dropData(dir string, nodes []string) (err error) {
	for _, node := range nodes {
		home := filepath.Join(dir, "nodes", node)
		err = errors.Join(err, os.RemoveAll(filepath.Join(home, "data")), os.RemoveAll(filepath.Join(home, "disk.img")))
	}
	return err
}

// readFile parses a file of a run's folder.
func readFile[T any](dir, name string, parse func(io.Reader) (T, error)) (value T, err error) {
	file, err := os.Open(filepath.Join(dir, name))
	if err != nil {
		return value, err
	}
	defer file.Close()
	return parse(file)
}

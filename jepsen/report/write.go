package report

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/leasehold/leasehold/jepsen/check"
	"github.com/leasehold/leasehold/jepsen/history"
)

// Write writes results.json, env.json, the pictures and index.html into a run's folder, and overwrites older ones. The page links the other
// files in the folder (history.jsonl, schedule.json, timeline.html, the nodes' logs), so they must exist before.
func Write(dir string, h *history.History, verdict check.Report, run Run) error {
	run.Name = cmp.Or(run.Name, filepath.Base(dir))
	results := summarize(h, verdict, run)
	return errors.Join(
		WriteJSON(dir, ResultsFile, results),
		WriteJSON(dir, "env.json", run.Environment),
		os.WriteFile(filepath.Join(dir, "latency.svg"), latency(h), 0o644),
		os.WriteFile(filepath.Join(dir, "rate.svg"), rate(h), 0o644),
		os.WriteFile(filepath.Join(dir, "availability.svg"), availability(results.Gaps, h), 0o644),
		os.WriteFile(filepath.Join(dir, "lag.svg"), lag(h), 0o644),
		WriteFile(dir, "index.html", func(out io.Writer) error { return writePage(out, dir, h, results) }),
	)
}

// WriteFile creates a file in a run's folder, and calls write to fill it.
func WriteFile(dir, name string, write func(io.Writer) error) error {
	file, err := os.Create(filepath.Join(dir, name))
	if err != nil {
		return err
	}
	return errors.Join(write(file), file.Close())
}

// WriteJSON writes a value to a file in a run's folder.
func WriteJSON(dir, name string, value any) error {
	data, err := json.MarshalIndent(value, "", "  ")
	if err != nil {
		return fmt.Errorf("failed to write %s: %w", name, err)
	}
	return os.WriteFile(filepath.Join(dir, name), append(data, '\n'), 0o644)
}

// ReadJSON reads a file that WriteJSON wrote.
func ReadJSON[T any](folder fs.FS, name string) (value T, err error) {
	data, err := fs.ReadFile(folder, name)
	if err == nil {
		err = json.Unmarshal(data, &value)
	}
	if err != nil {
		return value, fmt.Errorf("failed to read the run's %s: %w", name, err)
	}
	return value, nil
}

package ledger

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"
)

// Names of the ledger's files. Both are in the same folder.
const (
	File = "ledger.jsonl"
	Page = "LEDGER.md"
)

// pageMark is in the page of every release.
const pageMark = "`jepsen ledger`; do not edit."

// Check returns an error if Append would refuse the ledger at path, or its page. Both may be missing.
func Check(path string) error {
	if _, err := Read(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("damaged or no ledger: %w", err)
	}
	return checkPage(path)
}

// Append adds an entry to the ledger at path, and replaces its page. It creates a missing ledger, and leaves a damaged one as it is.
// Several processes may call it at the same time.
func Append(path string, e Entry) error {
	e.Time = e.Time.UTC().Truncate(time.Second)
	line, err := json.Marshal(e)
	if err := errors.Join(err, e.validate()); err != nil {
		return fmt.Errorf("invalid entry for the ledger: %w", err)
	}
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	defer file.Close() // this also releases the lock
	if err := syscall.Flock(int(file.Fd()), syscall.LOCK_EX); err != nil {
		return fmt.Errorf("lock %s: %w", path, err)
	}
	if _, err := Read(path); err != nil {
		return fmt.Errorf("nothing was appended to the damaged ledger: %w", err)
	}
	_, err = file.Write(append(line, '\n'))
	return errors.Join(err, file.Sync(), WritePage(path))
}

// Read returns the entries of the ledger at path.
func Read(path string) ([]Entry, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var entries []Entry
	for line := range bytes.Lines(data) {
		e, err := parse(line)
		if err != nil {
			return nil, fmt.Errorf("%s, line %d: %w", path, len(entries)+1, err)
		}
		entries = append(entries, e)
	}
	return entries, nil
}

// WritePage generates the page of the ledger at path. It replaces only a generated page or an empty file.
func WritePage(path string) error {
	if err := checkPage(path); err != nil {
		return err
	}
	return ReplacePage(path)
}

// ReplacePage is WritePage, whatever the page's file holds.
func ReplacePage(path string) error {
	entries, err := Read(path)
	if err != nil {
		return err
	}
	return os.WriteFile(pageOf(path), Render(entries), 0o644)
}

func checkPage(path string) error {
	page, err := os.ReadFile(pageOf(path))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if len(page) > 0 && !bytes.Contains(page, []byte(pageMark)) {
		return fmt.Errorf("%s is not a page that jepsen generated: move it away; beside an existing ledger, `jepsen ledger --dir %s --force` replaces it",
			pageOf(path), filepath.Dir(path))
	}
	return nil
}

func pageOf(path string) string { return filepath.Join(filepath.Dir(path), Page) }

// Verified counts what Verify checked.
type Verified struct {
	Lines     int
	Histories int // whose hash was compared
	Gone      int // histories that are not in the store
}

// Verify checks that the ledger at path is valid and its page current. If the folder of a run is still in store, its history must be
// the one that was judged. If store is "", it checks no histories.
func Verify(path, store string) (Verified, error) {
	entries, err := Read(path)
	v := Verified{Lines: len(entries)}
	if err != nil {
		return v, err
	}
	var problems []error
	if page, err := os.ReadFile(pageOf(path)); !bytes.Equal(page, Render(entries)) {
		problems = append(problems, err, fmt.Errorf("%s does not match %s; jepsen ledger generates it", Page, path))
	}
	for i, e := range entries {
		if e.History == "" || store == "" {
			continue
		}
		sum, err := Hash(filepath.Join(store, filepath.Base(e.Run), "history.jsonl"))
		switch {
		case errors.Is(err, fs.ErrNotExist):
			v.Gone++
		case err != nil:
			problems = append(problems, fmt.Errorf("line %d: %w", i+1, err))
		case sum != e.History:
			problems = append(problems, fmt.Errorf("line %d: the history of %s is not the one that was judged", i+1, e.Run))
		default:
			v.Histories++
		}
	}
	return v, errors.Join(problems...)
}

// Hash returns the SHA-256 of a file, in the form of an Entry's History.
func Hash(path string) (string, error) {
	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer file.Close()
	sum := sha256.New()
	if _, err := io.Copy(sum, file); err != nil {
		return "", fmt.Errorf("hash %s: %w", path, err)
	}
	return hex.EncodeToString(sum.Sum(nil)), nil
}

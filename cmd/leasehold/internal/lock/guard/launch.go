package guard

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"strings"
	"syscall"
)

// launch waits for the guard's order, and replaces this process with the command.
func launch(link *os.File, command []string) error {
	notifyHangup(make(chan os.Signal, 1)) // systemctl kill signals every process of a unit; the wrapper decides what it means
	dropProgramPages()
	var start order
	if json.NewDecoder(link).Decode(&start) != nil {
		return nil // the guard has ended
	}
	defer link.Write([]byte{0}) // runs only if the exec fails
	for _, variable := range start.Env {
		name, value, _ := strings.Cut(variable, "=")
		if err := os.Setenv(name, value); err != nil {
			return fmt.Errorf("failed to set the environment variable %s: %w", name, err)
		}
	}
	path, err := Find(command[0])
	if err != nil {
		return err
	}
	if err = syscall.Exec(path, command, os.Environ()); err == syscall.ENOEXEC { // a script without #!, as in execvp(3)
		err = syscall.Exec("/bin/sh", append([]string{"sh", path}, command[1:]...), os.Environ())
	}
	if err == syscall.ENOENT {
		err = fmt.Errorf("failed to run its interpreter (the #! line or the dynamic loader): %w", err)
	}
	return runError{command[0], err}
}

// defaultPath is searched if PATH is not set, as by execvp(3).
var defaultPath = []string{"/bin/", "/usr/bin/"}

// Find returns the file of a program, as a shell would.
func Find(program string) (string, error) {
	if _, set := os.LookupEnv("PATH"); !set && !strings.Contains(program, "/") {
		for _, dir := range defaultPath {
			if path, err := exec.LookPath(dir + program); err == nil {
				return path, nil
			}
		}
	}
	path, err := exec.LookPath(program)
	if err == nil || errors.Is(err, exec.ErrDot) {
		return path, nil
	}
	for errors.Unwrap(err) != nil { // the wrappers repeat the name
		err = errors.Unwrap(err)
	}
	if strings.ContainsAny(program, " \t\n") {
		err = fmt.Errorf("%w; if this is a command line, put sh -c before it", err)
	}
	return "", runError{program, err}
}

type runError struct {
	program string
	cause   error
}

func (e runError) Error() string { return fmt.Sprintf("cannot run %q: %v", e.program, e.cause) }

// StatusOf returns the exit status for an error that kept a command from running.
func StatusOf(err error) int {
	switch run, ok := errors.AsType[runError](err); {
	case !ok:
		return StatusFailed
	case errors.Is(run.cause, exec.ErrNotFound), errors.Is(run.cause, fs.ErrNotExist):
		return StatusNotFound
	}
	return StatusCannotRun
}

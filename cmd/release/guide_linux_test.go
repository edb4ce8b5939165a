package main

import (
	"context"
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/testkit/manual"
)

// try runs a script on the workstation, as ann and in /home/ann, until a command fails.
func (s *site) try(script string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 3*patience)
	defer cancel()
	out, err := asAnn(ctx, append(shell(script), args...)...).CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

func shell(script string) []string {
	return []string{"bash", "-eo", "pipefail", "-c", strict(script), "bash"}
}

// asAnn returns a command in a new session, so that ssh cannot prompt on the terminal of whoever runs the test.
func asAnn(ctx context.Context, line ...string) *exec.Cmd {
	command := exec.CommandContext(ctx, line[0], line[1:]...)
	command.Dir, command.WaitDelay = "/home/ann", time.Second
	command.Env = []string{"HOME=/home/ann", "USER=ann", "LOGNAME=ann", "SHELL=/bin/bash", "PATH=/opt:/in/bin:/usr/bin:/bin"}
	command.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Credential: &syscall.Credential{Uid: ann, Gid: ann}}
	return command
}

var (
	andList   = regexp.MustCompile(`&&\s+(?:.*(?:&&|\||\\)\n)*.*`)
	continued = regexp.MustCompile(`(\b(do|then)|[&;{(]|<<.*)$`)
)

// strict makes a script exit at the failures that set -e ignores: those in A && B, and before || break.
func strict(script string) string {
	return andList.ReplaceAllStringFunc(strings.ReplaceAll(script, "|| break", "|| exit"), func(list string) string {
		if continued.MatchString(list) {
			return list
		}
		return strings.Replace(list, "; done", " || exit; done", 1) + " || exit"
	})
}

// run is try for a script that must succeed.
func (s *site) run(script string, args ...string) string {
	s.t.Helper()
	out, err := s.try(script, args...)
	s.log(script, out)
	require.NoError(s.t, err, script)
	return out
}

func (s *site) log(script, out string) {
	s.t.Helper()
	s.t.Logf("%s\n$ %s\n%s", time.Now().Format(time.TimeOnly), strings.TrimSpace(script), out)
}

// await repeats a script until its output matches a pattern, whatever its exit status.
func (s *site) await(script, pattern string) {
	s.t.Helper()
	for deadline := time.Now().Add(patience); ; time.Sleep(200 * time.Millisecond) {
		out, _ := s.try(script)
		if regexp.MustCompile(pattern).MatchString(out) {
			return
		}
		require.True(s.t, time.Now().Before(deadline), "%s\ndoes not print %s:\n%s", script, pattern, out)
	}
}

// saveAs matches the PATH in "as `PATH`", or a heading. The last match before a block names its file.
var saveAs = regexp.MustCompile("(?m)^#+ |\\bas\\s+`([^`\\s]+)`")

// blocks returns those of a section and its subsections. page is relative to docs/operations, such as install.md or v0.7.0/install.md.
func (s *site) blocks(page, heading string) []manual.Block {
	s.t.Helper()
	version, name, _ := strings.Cut(page, "/")
	if !strings.HasPrefix(page, "v0.") {
		version, name = current, page
	}
	return manual.Read(s.t, "/in", version, "docs/operations", name).Section(heading).Blocks()
}

// follow runs the sh blocks of a section, saves its yaml and csv files, and returns all output. edits are pairs of a text in the blocks and
// what the reader types instead.
func (s *site) follow(page, heading string, edits ...string) (out string) {
	s.t.Helper()
	for _, b := range s.blocks(page, heading) {
		file := ""
		for _, match := range saveAs.FindAllStringSubmatch(b.Before, -1) {
			file = match[1]
		}
		switch text := strings.NewReplacer(edits...).Replace(b.Text); {
		case b.Info == "sh":
			out += s.run(text) + "\n"
		case file != "" && (b.Info == "yaml" || b.Info == "csv"):
			s.run(`printf %s "$1" >`+file, text)
		}
	}
	return out
}

// workstation is the place of a holder that connects directly to the nodes.
const workstation = ""

// hold starts leasehold lock for the Lease NAME, with a new NAME.kubeconfig for the user NAME. On a host, it reads a copy in ann's home
// directory, and connects only to that host's proxy.
func (s *site) hold(name, host string) {
	s.t.Helper()
	s.run(issue(name, host))
	if host != workstation {
		s.run("scp $1.kubeconfig $2:", name, host)
	}
	s.startLock(name, host)
}

// issue returns the command that writes a holder's kubeconfig.
func issue(name, host string) string {
	command := fmt.Sprintf("leasehold kubeconfig --user %[1]s --lock %[1]s", name)
	if host != workstation {
		command += " --server https://127.0.0.1:7493"
	}
	return command
}

// holdOn starts a holder on a host that has lost its own. A new Lease saves the wait for the previous one to expire.
func (s *site) holdOn(host string) {
	s.t.Helper()
	s.started++
	s.hold(fmt.Sprint("on-", host, "-", s.started), host)
}

// startLock is hold for a kubeconfig that is in place.
func (s *site) startLock(name, host string) {
	s.t.Helper()
	s.holders[name] = host
	s.run(s.asHolder(name, `(leasehold lock LEASE -- sh -c "echo holding; exec sleep infinity"; echo "exited with $?") >NAME.log 2>&1 &`))
	s.await(s.asHolder(name, "cat NAME.log"), "(?m)^holding$")
}

// requireHeld waits for a further renewal by each holder, so it also notices one that is about to lose its Lease.
func (s *site) requireHeld() {
	s.t.Helper()
	require.NotEmpty(s.t, s.holders)
	for name := range s.holders {
		out, err := s.try(s.asHolder(name, `renewal() { leasehold leases LEASE -o json | grep -F \"renewed\":; }
			until grep "^exited with" NAME.log; do
				if now=$(renewal); then [ "${first:=$now}" = "$now" ] || exit 0; fi
				sleep 0.5
			done; exit 1`))
		require.NoError(s.t, err, "the holder of %s has lost its Lease:\n%s", name, out)
	}
}

// asHolder returns a command that runs a script at a holder's place. In it, LEASE stands for the Lease's NAME and the holder's flags.
func (s *site) asHolder(name, script string) string {
	place, lease := "bash -c", name+" --kubeconfig "+name+".kubeconfig"
	if host := s.holders[name]; host != workstation {
		place, lease = "ssh "+host, lease+" --context cluster"
	}
	return place + " '" + strings.NewReplacer("LEASE", lease, "NAME", name).Replace(script) + "'"
}

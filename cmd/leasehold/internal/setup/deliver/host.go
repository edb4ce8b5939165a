package deliver

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/cmd/internal/printable"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/preview"
)

// Host is the host of one node.
type Host struct {
	ID      string
	Bundle  string    // path of a local file, whose base name needs no quotes
	Created time.Time // of the bundle
	Digest  string    // of the files to install; see preview.Report
	Login   string    // for ssh; "" if the node runs in the working directory
	Home    string    // its home directory, for scp
	Program string    // the shell words that run leasehold there
	Sudo    bool      // Program may ask for a password

	Voter    bool   // its node is a voting member
	New      bool   // its node is started, unless it is Outside and has run before
	Outside  bool   // the cluster does not list its node, so any data that the node has is from another time
	Required bool   // no host gets the change unless this one has checked it
	Replaces string // ID of a retired node whose place it takes on this host, or ""
	// Shell commands that run around the installation. Each may be "".
	Before, After string

	PendingAccess []string // set by the installation; see preview.Report

	session      *session        // nil before the check
	report       *preview.Report // nil if the host has not checked its bundle
	err          error           // of scp, ssh or the commands on the host
	keeps        bool            // the bundle stays on the host
	busy         bool            // check or answer is waiting for it
	knownKeyOnly bool            // ssh must not ask about the host's key
	answered     bool
	revoked      bool // it has confirmed the new revocations
	installed    bool // it has confirmed the bundle
}

// Started reports whether a new node's host has confirmed its bundle, and has run After.
func (h *Host) Started() bool { return h.installed && h.starts() }

// starts reports whether the node is started. Nodes with the data from before a recovery could serve as a second cluster.
func (h *Host) starts() bool { return h.New && !(h.Outside && h.report.HasRun) }

// The lines that tell a waiting session what to do. Any other ends it.
const (
	answerInstall = "install"
	answerFiles   = "files" // like answerInstall, without Before and After
	answerRevoke  = "revoke"
)

// The time limits, in multiples of Options.Timeout. On a terminal, ssh may ask for a password during the login.
const (
	checkLimit   = 3
	installLimit = 12
	loginLimit   = 12
)

// prelude starts each session. It sends an empty frame, and defines report, which sends the output of a command as a frame.
func (h *Host) prelude(d *Delivery) string {
	return `trap "exit 130" HUP INT PIPE TERM; stty -echo 2>/dev/null; printf "\036\036"; ` +
		`report() { printf "\036%s\036" "$("$@" 2>&1` + h.input(d) + `)"; }`
}

// input returns the redirection for the commands of a session.
func (h *Host) input(d *Delivery) string {
	if d.terminal != nil && h.Sudo {
		return "" // sudo then stops its command if the user interrupts the session
	}
	return " </dev/null" // with log_input, sudo would leave a pipe non-blocking
}

// script returns the commands of a session. It takes the bundle out of the way of other deliveries, and sends a frame with the report.
// After each answer, it sends another report or exits. It leaves the bundle, which contains keys, only on a host that has rejected it, for
// config install --force.
func (h *Host) script(d *Delivery) string {
	flags, removed := "", ""
	for _, name := range d.Unrevoke {
		flags += " --unrevoke=" + printable.ShellWord(name)
	}
	if d.Only != "" {
		flags += " --only " + printable.ShellWord(d.Only)
	}
	switch {
	case h.Replaces != "":
		removed = " --removed " + printable.ShellWord(h.Replaces)
	case d.Remove != "" && !h.New:
		removed = " --removed " + printable.ShellWord(d.Remove)
	}
	install := func(flags string) string { return h.Program + " config install" + flags + ` "$b"` }
	report := func(flags string) string { return "report " + install(" --dry-run -o json"+flags) }
	const onlyRevocations = " --only revocations"

	whole := fmt.Sprintf("{ %s || (code=$?; test $code = %d || exit $code); }", install(flags), preview.ExitKeepsAccess) // the report tells that too
	files := whole + " && " + report(flags)
	if h.Before != "" {
		whole = "{ " + h.Before + "; } && " + whole
	}
	if h.After != "" {
		whole += " && { " + h.After + "; }"
	}
	whole += " && " + report(flags)
	if !h.New && d.Only == "" { // the host may have been edited since the check
		whole += " || { code=$?; test $code != 1 || " + install(onlyRevocations) + "; exit $code; }"
	}
	take := "b=" + printable.ShellWord(h.Bundle)
	if h.Login != "" {
		take = fmt.Sprintf(`keep= b=%s.$$; trap "test \$? = 1 || test \"\$keep\" && mv $b %[1]s 2>/dev/null; rm -f $b" EXIT; mv %[1]s $b`,
			filepath.Base(h.Bundle))
	}
	revoke := install(onlyRevocations) + " && " + report(onlyRevocations)
	return strings.Join([]string{
		take, h.prelude(d), report(flags + removed),
		fmt.Sprintf("while read -r answer keep; do case $answer in %s) %s;; %s) %s;; %s) %s;; *) exit 0;; esac%s || exit; done",
			answerInstall, whole, answerFiles, files, answerRevoke, revoke, h.input(d)),
	}, "; ")
}

// unknownUsage matches the errors of a leasehold binary that lacks a command or a flag.
var unknownUsage = regexp.MustCompile(`leasehold: unknown (command|flag)`)

// errTooOld rejects a host that could not check its bundle, or could not confirm the installation with a digest.
var errTooOld = errors.New("the host's version of leasehold is too old; upgrade leasehold on that host")

// check copies the bundle, and starts the session. It sets report or err. It does nothing the second time.
func (h *Host) check(ctx context.Context, d *Delivery) {
	if h.session != nil {
		return
	}
	h.busy = true
	defer func() { h.busy = false }()
	if d.terminal != nil {
		fmt.Fprintln(d.terminal.out, "checking", h.ID, "on", cmp.Or(h.Login, "this machine")) // a password prompt does not name its host
	}
	if h.Login != "" {
		h.session = start(ctx, d, slices.Concat([]string{"scp"}, h.sshOptions(d), []string{h.Bundle, h.Home})...)
		h.err = h.session.finish(ctx, d.loginTimeout())
		if h.err != nil {
			return
		}
	}
	var text string
	text, h.err = h.open(ctx, d, h.script(d))
	if h.err != nil {
		return
	}
	report := parseReport(text)
	switch {
	case report == nil && unknownUsage.MatchString(text), report != nil && !report.Created.IsZero() && report.Digest == "":
		h.err = errTooOld
	case report == nil:
		h.err = errors.New(cmp.Or(strings.TrimSpace(text), "`leasehold config install --dry-run` printed nothing on the host"))
	case !report.Created.IsZero() && !report.Created.Equal(h.Created):
		h.report = &preview.Report{Problems: []string{"a concurrent `leasehold config deliver` replaced the bundle on the host; rerun this command"}}
	default:
		h.report = report
		h.keeps = h.rejects() && !d.DryRun
	}
}

// checkEarly is check while another host may have the terminal. ssh then fails instead of asking about a host key. Its exit code does
// not tell that from other failures, so after any of them the host stays unchecked.
func (h *Host) checkEarly(ctx context.Context, d *Delivery) {
	if h.session != nil {
		return
	}
	h.knownKeyOnly = d.terminal != nil
	h.check(ctx, d)
	if h.knownKeyOnly && h.exitCode() > 0 && !h.interrupted() && ctx.Err() == nil {
		h.close()
		h.session, h.err = nil, nil
	}
	h.knownKeyOnly = false
}

// open starts a session with a script that begins with prelude, and returns its first report.
func (h *Host) open(ctx context.Context, d *Delivery, script string) (string, error) {
	command := []string{"sh", "-c", script}
	if h.Login != "" {
		command = slices.Concat([]string{"ssh"}, h.sshOptions(d), []string{"-T"})
		if h.Sudo && d.terminal != nil { // sudo may ask for a password
			command = append(command, "-tt", "-o", "EscapeChar=none")
		}
		command = append(command, h.Login, "sh -c "+printable.ShellWord(script)) // whatever the login shell is
	}
	h.session = start(ctx, d, command...)
	if _, err := h.session.frame(ctx, d.loginTimeout()); err != nil {
		return "", err
	}
	return h.session.frame(ctx, checkLimit*d.Timeout)
}

func (h *Host) sshOptions(d *Delivery) []string {
	seconds := max(1, int(d.Timeout.Seconds()))
	options := []string{"-o", fmt.Sprint("ConnectTimeout=", seconds), "-o", fmt.Sprint("ServerAliveInterval=", max(1, seconds/3)), "-o", "LogLevel=ERROR"}
	if h.knownKeyOnly {
		options = append(options, "-o", "StrictHostKeyChecking=yes")
	}
	return options
}

func (d *Delivery) loginTimeout() time.Duration {
	if d.terminal != nil {
		return loginLimit * d.Timeout
	}
	return checkLimit * d.Timeout
}

// parseReport returns nil if the text has none.
func parseReport(text string) *preview.Report {
	for line := range strings.Lines(text) { // sudo may add warnings
		if report := new(preview.Report); strings.HasPrefix(line, "{") && json.Unmarshal([]byte(line), report) == nil {
			return report
		}
	}
	return nil
}

// answer lets the session go on, and waits for the host's confirmation.
func (h *Host) answer(ctx context.Context, d *Delivery, answer string) {
	whole := answer == answerInstall
	if whole && h.New && !h.starts() {
		answer = answerFiles
	}
	h.answered, h.busy = true, true
	h.send(answer)
	text, err := h.session.frame(ctx, installLimit*d.Timeout)
	if err == nil && !h.confirms(text, whole, d.Only) {
		err = errors.New("the host did not confirm that the files are installed")
	}
	if h.err, h.busy = err, false; err != nil && !h.failed() && !h.interrupted() && ctx.Err() == nil {
		fmt.Fprintf(d.Out, "%s: %v\n", h.ID, err)
	}
	if whole && err == nil {
		h.PendingAccess = parseReport(text).PendingAccess
	}
	h.installed, h.revoked = whole && err == nil, h.revoked || !whole && err == nil
}

// confirms reports whether the host's text after an installation proves it. An exit code does not: a session can end early with 0.
func (h *Host) confirms(text string, whole bool, only string) bool {
	r := parseReport(text)
	if r == nil || !r.Created.Equal(h.Created) || len(r.Changes)+len(r.Losses) > 0 {
		return false
	}
	if len(r.Problems) > 0 && (!whole || only != "") { // with --only, the host has then compared nothing
		return false
	}
	return !whole || r.Digest == h.Digest
}

// cause says why the host has no bundle, or returns "" if another host is the reason.
func (h *Host) cause() string {
	switch {
	case h.err != nil:
		return strings.TrimSpace(h.err.Error() + "\n" + h.session.printed)
	case h.rejects():
		return strings.Join(h.report.Problems, "\n")
	}
	return ""
}

func (h *Host) send(answer string) {
	if h.keeps {
		answer += " keep"
	}
	h.session.send(answer + "\n")
}

func (h *Host) close() {
	if h.session != nil {
		h.send("stop")
		h.session.close()
	}
}

func (h *Host) rejects() bool       { return h.report != nil && len(h.report.Problems) > 0 }
func (h *Host) reachedMember() bool { return !h.New && h.err == nil }

// interrupted reports whether Ctrl-C has reached only the host.
func (h *Host) interrupted() bool { return h.exitCode() == 130 }

// failed reports whether a command on the host has failed, rather than the connection, for which ssh exits with 255.
func (h *Host) failed() bool { return h.exitCode() > 0 && h.exitCode() < 128 }

func (h *Host) exitCode() int {
	if exit, ok := errors.AsType[*exec.ExitError](h.err); ok {
		return exit.ExitCode()
	}
	return 0
}

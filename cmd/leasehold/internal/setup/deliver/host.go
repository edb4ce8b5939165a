package deliver

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"time"

	"github.com/leasehold/leasehold/cmd/internal/printable"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/preview"
)

// Host is the host of one node.
type Host struct {
	ID      string
	Bundle  string    // a file in the working directory, whose name needs no quotes
	Created time.Time // of the bundle
	Digest  string    // of the files to install; see preview.Report
	Login   string    // for ssh; "" if the node runs in the working directory
	Home    string    // its home directory, for scp
	Sudo    bool
	New     bool // it joins the cluster
	Reuses  bool // it is the host of the node that is removed
	// Shell commands that run around the installation. Each may be "".
	Before, After string

	session   *session        // nil before the check
	report    *preview.Report // nil if the host has not checked its bundle
	err       error           // of scp, ssh or the commands on the host
	down      bool            // ssh got no response
	keeps     bool            // the bundle stays on the host
	busy      bool            // check or answer is waiting for it
	answered  bool
	revoked   bool // it has confirmed the new revocations
	installed bool // it has confirmed the bundle
}

// The lines that tell a waiting session what to do. Any other ends it.
const (
	answerInstall       = "install"
	answerRevoke        = "revoke"
	answerRevokeRemoved = "revoke-removed"
)

// The time limits, in multiples of Options.Timeout. On a terminal, ssh may ask for a password during the login.
const (
	checkLimit   = 3
	installLimit = 12
	loginLimit   = 12
)

// script returns the commands of a session. It takes the bundle out of the way of other deliveries, and sends an empty frame and one with
// the report. After each answer, it sends another report or exits. It leaves the bundle, which contains keys, only on a host that has
// rejected it, for config install --force.
func (h *Host) script(o Options, terminal bool) string {
	sudo, flags, removed := "", "", ""
	if h.Sudo {
		sudo = "sudo "
	}
	input := " </dev/null" // with log_input, sudo would leave a pipe non-blocking
	if terminal && h.Sudo {
		input = "" // sudo then stops its command if the user interrupts the session
	}
	for _, name := range o.Unrevoke {
		flags += " --unrevoke=" + printable.ShellWord(name)
	}
	if o.Only != "" {
		flags += " --only " + printable.ShellWord(o.Only)
	}
	if o.Remove != "" && (!h.New || h.Reuses) {
		removed = " --removed " + o.Remove
	}
	whole := func(command string) string {
		if h.Before != "" {
			command = "{ " + h.Before + "; } && " + command
		}
		return strings.TrimSuffix(command+" && "+h.After, " && ")
	}
	install := sudo + "leasehold config install"
	report := func(flags string) string { return "report " + install + " --dry-run -o json" + flags + " $b" }
	revoke := func(flags string) string {
		return install + " --only revocations" + flags + " $b && " + report(" --only revocations"+flags)
	}
	checked := whole(install+flags+" $b") + " && " + report(flags)
	if !h.New && o.Only == "" { // the host may have been edited since the check
		checked += " || { code=$?; test $code != 1 || " + install + " --only revocations $b; exit $code; }"
	}
	take := "mv"
	if h.Login == "" {
		take = "cp"
	}
	return strings.Join([]string{
		fmt.Sprintf(`keep= b=%s.$$; trap "test \$? = 1 || test \"\$keep\" && mv $b %[1]s 2>/dev/null; rm -f $b" EXIT`, h.Bundle),
		fmt.Sprintf(`trap "exit 130" HUP INT PIPE TERM; %s %s $b; stty -echo 2>/dev/null; printf "\036\036"`, take, h.Bundle),
		`report() { printf "\036%s\036" "$("$@" 2>&1` + input + `)"; }`, report(flags + removed),
		fmt.Sprintf("while read -r answer keep; do case $answer in %s) %s;; %s) %s;; %s) %s;; *) exit 0;; esac%s || exit; done",
			answerInstall, checked, answerRevoke, revoke(""), answerRevokeRemoved, revoke(removed), input),
	}, "; ")
}

// noResponse matches the errors of OpenSSH for a host that is off or gone.
var noResponse = regexp.MustCompile(`connect to host .*(timed out|No route to host|Host is down|Host is unreachable)|Could not resolve hostname`)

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
	command, login := []string{"sh", "-c", h.script(d.Options, d.terminal != nil)}, checkLimit*d.Timeout
	if d.terminal != nil {
		login = loginLimit * d.Timeout
		fmt.Fprintln(d.terminal.out, "checking", h.ID, "on", cmp.Or(h.Login, "this machine")) // a password prompt does not name its host
	}
	if h.Login != "" {
		seconds := max(1, int(d.Timeout.Seconds()))
		options := []string{"-o", fmt.Sprint("ConnectTimeout=", seconds), "-o", fmt.Sprint("ServerAliveInterval=", max(1, seconds/3)), "-o", "LogLevel=ERROR"}
		h.session = start(ctx, d, append(append([]string{"scp"}, options...), h.Bundle, h.Home)...)
		if h.err = h.session.finish(ctx, login); h.err != nil {
			h.down = noResponse.MatchString(h.session.printed)
			return
		}
		if options = append(options, "-T"); h.Sudo && d.terminal != nil { // sudo may ask for a password
			options = append(options, "-tt", "-o", "EscapeChar=none")
		}
		command = append(append([]string{"ssh"}, options...), h.Login, "sh -c "+printable.ShellWord(command[2])) // whatever the login shell is
	}
	h.session = start(ctx, d, command...)
	if _, h.err = h.session.frame(ctx, login); h.err != nil {
		return
	}
	var text string
	text, h.err = h.session.frame(ctx, checkLimit*d.Timeout)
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
	h.answered, h.busy = true, true
	h.send(answer)
	text, err := h.session.frame(ctx, installLimit*d.Timeout)
	if err == nil && !h.confirms(text, whole, d.Only) {
		err = errors.New("the host did not confirm that the files are installed")
	}
	if h.err, h.busy = err, false; err != nil && !h.failed() && !h.interrupted() && ctx.Err() == nil {
		fmt.Fprintf(d.Out, "%s: %v\n", h.ID, err)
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

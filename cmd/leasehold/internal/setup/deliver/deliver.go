// Package deliver takes bundles to their hosts with scp and ssh: it checks them on all hosts, shows the changes, and only then installs them.
//
// If a host rejects its bundle, the hosts get only the new revocations. Each host has one ssh session, which waits between the check and
// the installation, so sudo asks for a password once. A host counts as updated only if it then reports that it has the bundle's files.
// Run waits for all processes that it starts.
package deliver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	rbacv1 "k8s.io/api/rbac/v1"

	"github.com/leasehold/leasehold/cmd/internal/printable"
	"github.com/leasehold/leasehold/cmd/internal/process"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/preview"
)

var errDeclined = errors.New("the change was declined")

// Options are the user's choices.
type Options struct {
	DryRun, Yes bool
	Only        string        // as for config install
	Unrevoke    []string      // likewise
	Timeout     time.Duration // for a connection; the other limits are multiples
}

// Cluster is what a delivery needs besides the hosts.
type Cluster interface {
	// Check returns an error if no host may get more than revocations. It has the reports of the hosts that were reached, by node ID.
	Check(reports map[string]*preview.Report) error
	// Remove takes a node out of the cluster. It may ask only the named nodes, whose hosts have accepted their bundles.
	Remove(ctx context.Context, id string, through []string) error
	// Issued reports whether a valid certificate has a user or a group.
	Issued(subject rbacv1.Subject) bool
}

// Delivery is one run.
type Delivery struct {
	Options
	Hosts   []*Host // new ones last
	Remove  string  // ID of a node that leaves the cluster between the check and the installation, or ""
	Cluster Cluster
	In      io.Reader // on a terminal, for passwords and the confirmation
	Out     io.Writer

	terminal *terminal // nil if the delivery is unattended
	vetoed   error     // the result of Cluster.Check
	blocked  error     // why the hosts get only revocations
	removal  string    // what has happened to the node in Remove, "" if nothing
}

// MissedError means that the change was accepted and made, but some hosts could not be reached.
type MissedError struct{ error }

// Run returns nil only if every host has its bundle. A dry run returns a preview.Verdict.
func (d *Delivery) Run(ctx context.Context) error {
	d.terminal = openTerminal(d.In)
	defer d.terminal.close()
	defer func() {
		for _, h := range d.Hosts {
			h.close()
		}
	}()
	reports := map[string]*preview.Report{}
	for _, h := range d.Hosts {
		h.check(ctx, d)
		if ctx.Err() != nil || h.interrupted() {
			return d.interruption()
		}
		if h.report != nil {
			reports[h.ID] = h.report
		}
	}
	d.show()
	d.vetoed = d.Cluster.Check(reports)
	d.blocked = errors.Join(d.vetoed, d.rejection())
	missed := d.ids(func(h *Host) bool { return h.err != nil })
	switch {
	case d.DryRun && d.blocked != nil:
		return fmt.Errorf("dry run: %w", d.blocked)
	case d.DryRun && len(missed) > 0:
		return fmt.Errorf("dry run: could not check the change on %s", strings.Join(missed, ", "))
	case d.DryRun:
		return preview.Verdict(d.reports()...)
	}
	if d.blocked == nil && !d.confirm(ctx) {
		d.blocked = errDeclined
	}
	if d.blocked == nil && d.Remove != "" {
		d.blocked = d.remove(ctx)
	}
	for _, h := range d.Hosts {
		if ctx.Err() == nil {
			d.install(ctx, h)
		}
		if ctx.Err() != nil || h.interrupted() {
			return d.interruption()
		}
	}
	return d.result()
}

// revokeMeanwhile gives the new revocations to the other hosts while one keeps the delivery waiting. ssh has no timeout for a host that has
// died behind a ControlMaster, and that looks like a slow login. So does a user who compares a fingerprint. A second question about a host
// key would take that user's answer, so a host with an unknown key waits for its turn.
func (d *Delivery) revokeMeanwhile(ctx context.Context) {
	for _, h := range d.Hosts {
		if d.DryRun || h.busy || h.answered || ctx.Err() != nil {
			continue
		}
		if h.checkEarly(ctx, d); h.report != nil && h.report.Revokes {
			h.answer(ctx, d, answerRevoke)
		}
	}
}

// rejection returns an error unless the hosts accept the change. One that cannot be reached has no say, unless the change depends on it.
func (d *Delivery) rejection() error {
	existing := d.ids(func(h *Host) bool { return !h.New })
	reached := d.ids((*Host).reachedMember)
	rejecting := d.ids((*Host).rejects)
	missing := d.ids(func(h *Host) bool { return h.Required && h.err != nil })
	switch {
	case len(reached) == 0 && len(existing) > 0:
		return errors.New("failed to validate the change: the check could not run on any of the cluster's existing hosts")
	case len(rejecting) > 0 && d.Only == "":
		return fmt.Errorf("the bundle was rejected by %s", strings.Join(rejecting, ", "))
	case len(rejecting) > 0 && d.DryRun:
		return fmt.Errorf("the %s were rejected by %s", d.Only, strings.Join(rejecting, ", "))
	case len(missing) > 0:
		return fmt.Errorf("failed to check the change on the host of the new node %s", strings.Join(missing, ", "))
	}
	return nil
}

// remove takes the node out of the cluster. Only the hosts can tell that the bundles are from their own cluster's current directory.
func (d *Delivery) remove(ctx context.Context) error {
	through := d.ids((*Host).reachedMember)
	voters := d.ids(func(h *Host) bool { return h.Voter })
	accepting := d.ids(func(h *Host) bool { return h.Voter && h.reachedMember() })
	if 2*len(accepting) <= len(voters) { // a minority may have missed the deliveries of a newer copy
		return fmt.Errorf("removing %s requires a majority of the other voters' hosts to check the change", d.Remove)
	}
	d.removal = "may have been removed from the cluster"
	if err := d.Cluster.Remove(ctx, d.Remove, through); err != nil {
		if ctx.Err() == nil { // the error tells the outcome
			d.removal = ""
		}
		return fmt.Errorf("failed to remove %s: %w", d.Remove, err)
	}
	d.removal = "is removed from the cluster"
	fmt.Fprintf(d.Out, "%s: no longer a member of the cluster\n", d.Remove)
	return nil
}

// install gives a host as much of its bundle as it may have.
func (d *Delivery) install(ctx context.Context, h *Host) {
	reports := d.reports()
	onlyRevokes := len(reports) > 0 && !slices.ContainsFunc(reports, func(r *preview.Report) bool { return !r.OnlyRevokes })
	switch {
	case h.err != nil:
	case h.New && slices.ContainsFunc(d.Hosts, func(other *Host) bool { return other.answered && other.failed() }): // it would start without that host's edits
	case d.blocked == nil && !h.rejects():
		h.answer(ctx, d, answerInstall)
		if h.failed() && d.Only == "" {
			d.blocked = fmt.Errorf("the installation failed on %s", h.ID)
		}
	case onlyRevokes && !h.rejects() && !h.New && d.vetoed == nil && d.Remove == "" && !errors.Is(d.blocked, errDeclined):
		h.answer(ctx, d, answerInstall)
	case h.report.Revokes && !h.revoked:
		h.answer(ctx, d, answerRevoke)
	}
}

func (d *Delivery) result() error {
	var missed, causes []string
	for _, h := range d.Hosts {
		if h.installed {
			continue
		}
		missed = append(missed, h.ID)
		alike := d.ids(func(other *Host) bool { return !other.installed && other.cause() == h.cause() })
		if h.cause() != "" && alike[0] == h.ID && !isTerminal(d.Out) { // cron mails only standard error
			causes = append(causes, "\nNOT UPDATED: "+strings.Join(alike, " ")+": "+printable.Lines(h.cause()))
		}
	}
	if len(missed) == 0 {
		return d.blocked
	}
	remedy := "Fix the errors above, and repeat this command."
	if errors.Is(d.blocked, errDeclined) {
		remedy = "Correct the change, and repeat this command."
	}
	fmt.Fprintf(d.Out, "NOT UPDATED: %s. %s\n", strings.Join(missed, " "), remedy)
	if d.blocked != nil {
		return fmt.Errorf("%w; %s%s", d.blocked, d.progress(), strings.Join(causes, ""))
	}
	return &MissedError{errors.New(d.progress() + strings.Join(causes, ""))}
}

func (d *Delivery) interruption() error {
	return Interruption(d.progress())
}

// Interruption returns the error for Ctrl-C. progress says what has changed so far.
func Interruption(progress string) error {
	const exitInterrupted = 130 // as a shell reports SIGINT
	return &process.ExitError{Code: exitInterrupted, Message: "interrupted; " + progress + "; repeat this command to continue"}
}

// progress says what has changed so far.
func (d *Delivery) progress() string {
	var parts []string
	if d.removal != "" {
		parts = append(parts, d.Remove+" "+d.removal)
	}
	for _, state := range []struct {
		text string
		is   func(*Host) bool
	}{
		{"the bundle is installed on ", func(h *Host) bool { return h.installed }},
		{"only the revocations are installed on ", func(h *Host) bool { return h.revoked && !h.installed }},
		{"the installation did not finish on ", func(h *Host) bool { return h.answered && h.err != nil }},
	} {
		if ids := d.ids(state.is); len(ids) > 0 {
			parts = append(parts, state.text+strings.Join(ids, ", "))
		}
	}
	if len(parts) == 0 {
		return "no host was changed"
	}
	return strings.Join(parts, "; ")
}

// show prints each finding once, under the hosts that have it.
func (d *Delivery) show() {
	var lines []string
	hosts := map[string][]string{} // by line
	for _, h := range d.Hosts {
		for _, line := range d.findings(h) {
			if hosts[line] == nil {
				lines = append(lines, line)
			}
			hosts[line] = slices.Compact(append(hosts[line], h.ID))
		}
	}
	slices.SortStableFunc(lines, func(a, b string) int { return cmp.Or(len(hosts[b])-len(hosts[a]), slices.Compare(hosts[a], hosts[b])) })
	for k, line := range lines {
		if k == 0 || !slices.Equal(hosts[line], hosts[lines[k-1]]) {
			fmt.Fprintf(d.Out, "On %s:\n", strings.Join(hosts[line], ", "))
		}
		fmt.Fprintln(d.Out, "  "+strings.ReplaceAll(printable.Lines(line), "\n", "\n    "))
	}
}

func (d *Delivery) findings(h *Host) []string {
	if h.err != nil {
		return []string{"not checked: " + h.err.Error()}
	}
	r := h.report
	var lines []string
	for _, line := range slices.Concat(r.Changes, r.Losses, r.Warnings) {
		lines = append(lines, printable.Line(line))
	}
	for _, subject := range r.NewSubjects {
		if !d.Cluster.Issued(subject) {
			lines = append(lines, fmt.Sprintf("warning: no issued certificate or static token has the %s %q; check its spelling in the RBAC bindings", strings.ToLower(subject.Kind), subject.Name))
		}
	}
	for _, problem := range r.Problems {
		lines = append(lines, "REJECTED: "+problem)
	}
	if len(lines) == 0 {
		return []string{"no changes"}
	}
	return lines
}

// confirm asks on a terminal whether anyone may lose a permission.
func (d *Delivery) confirm(ctx context.Context) bool {
	var losses []string
	question := ""
	for _, r := range d.reports() {
		if losses = append(losses, r.Losses...); r.Revokes {
			question = " If you answer no, only the certificate revocations are installed."
		}
	}
	if d.terminal == nil || d.Yes || len(losses) == 0 {
		return true
	}
	question = "This change removes permissions. A client that needs them will lose its Lease." + question + "\nContinue? [y/N] "
	if !isTerminal(d.Out) {
		question = printable.Lines(strings.Join(slices.Compact(slices.Sorted(slices.Values(losses))), "\n")) + "\n" + question
	}
	return slices.Contains([]string{"y", "yes"}, strings.ToLower(strings.TrimSpace(d.terminal.ask(ctx, question))))
}

func (d *Delivery) reports() (all []*preview.Report) {
	for _, h := range d.Hosts {
		if h.report != nil {
			all = append(all, h.report)
		}
	}
	return all
}

func (d *Delivery) ids(match func(*Host) bool) (ids []string) {
	for _, h := range d.Hosts {
		if match(h) {
			ids = append(ids, h.ID)
		}
	}
	return ids
}

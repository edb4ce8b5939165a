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
	Remove      string        // ID of a node that leaves the cluster between the check and the installation
	Timeout     time.Duration // for a connection; the other limits are multiples
}

// Cluster is what a delivery needs besides the hosts.
type Cluster interface {
	// Check returns an error if no host may get more than revocations.
	Check(ctx context.Context) error
	// Remove takes a node out of the cluster, if it is a member.
	Remove(ctx context.Context, id string) error
	// Responds reports whether a node responds to this machine or to the leader.
	Responds(ctx context.Context, id string) bool
	// Issued reports whether a valid certificate has a user or a group.
	Issued(subject rbacv1.Subject) bool
}

// Delivery is one run.
type Delivery struct {
	Options
	Hosts   []*Host // new ones last
	Cluster Cluster
	In      io.Reader // on a terminal, for passwords and the confirmation
	Out     io.Writer

	terminal *terminal // nil if the delivery is unattended
	blocked  error     // why the hosts get only revocations
	removed  bool
}

// Run returns nil only if every host that may be running has its bundle. A dry run returns a preview.Verdict.
func (d *Delivery) Run(ctx context.Context) error {
	d.terminal = openTerminal(d.In)
	defer d.terminal.close()
	defer func() {
		for _, h := range d.Hosts {
			h.close()
		}
	}()
	for _, h := range d.Hosts {
		if h.check(ctx, d); ctx.Err() != nil || h.interrupted() {
			return d.interruption()
		}
	}
	d.show()
	d.blocked = errors.Join(d.Cluster.Check(ctx), d.rejection())
	missed := d.ids(func(h *Host) bool { return h.err != nil })
	switch {
	case ctx.Err() != nil:
		return d.interruption()
	case d.DryRun && d.blocked != nil:
		return fmt.Errorf("dry run: %w", d.blocked)
	case d.DryRun && len(missed) > 0:
		return fmt.Errorf("dry run: could not check the change on %s", strings.Join(missed, ", "))
	case d.DryRun:
		return preview.Verdict(d.reports()...)
	}
	if d.blocked == nil && !d.confirm(ctx) {
		d.blocked = errDeclined
	} else if d.mayRemove(ctx) {
		err := d.Cluster.Remove(ctx, d.Remove)
		d.removed, d.blocked = err == nil, errors.Join(d.blocked, err)
	}
	for _, h := range d.Hosts {
		if ctx.Err() == nil {
			d.install(ctx, h)
		}
		if ctx.Err() != nil || h.interrupted() {
			return d.interruption()
		}
	}
	return d.result(ctx)
}

// revokeMeanwhile gives the new revocations to the other hosts while one keeps the delivery waiting. ssh has no timeout for a host that has
// died behind a ControlMaster, and that looks like a slow login.
func (d *Delivery) revokeMeanwhile(ctx context.Context) {
	for _, h := range d.Hosts {
		if d.DryRun || h.busy || h.answered || ctx.Err() != nil {
			continue
		}
		if h.check(ctx, d); h.report != nil && h.report.Revokes {
			h.answer(ctx, d, answerRevoke)
		}
	}
}

// rejection returns an error unless the hosts accept the change. One that cannot be reached has no say, unless it is new.
func (d *Delivery) rejection() error {
	rejecting := d.ids((*Host).rejects)
	missing := d.ids(func(h *Host) bool { return h.New && h.err != nil })
	switch {
	case !slices.ContainsFunc(d.Hosts, (*Host).reachedMember) && slices.ContainsFunc(d.Hosts, func(h *Host) bool { return !h.New }):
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

// mayRemove treats a removal as a revocation, unless that would take a working node away without its replacement.
func (d *Delivery) mayRemove(ctx context.Context) bool {
	if d.Remove == "" || !slices.ContainsFunc(d.Hosts, (*Host).reachedMember) {
		return false
	}
	return d.blocked == nil || !d.adds() || !d.Cluster.Responds(ctx, d.Remove)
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
	case onlyRevokes && !h.rejects() && !h.New && !errors.Is(d.blocked, errDeclined):
		h.answer(ctx, d, answerInstall)
	case h.New && !h.report.Revokes:
	case d.removed:
		h.answer(ctx, d, answerRevokeRemoved)
	case h.report.Revokes && !h.revoked:
		h.answer(ctx, d, answerRevoke)
	}
}

func (d *Delivery) result(ctx context.Context) error {
	var missed, causes []string
	for _, h := range d.Hosts {
		switch {
		case h.installed:
		case d.blocked == nil && d.removed && d.adds() && h.down && !d.Cluster.Responds(ctx, h.ID): // hosts are often lost together
			fmt.Fprintf(d.Out, "NOT UPDATED: %s, which is down. If its host comes back, run `leasehold config deliver` again.\n", h.ID)
		default:
			if missed = append(missed, h.ID); h.cause() != "" && !isTerminal(d.Out) { // cron mails only standard error
				causes = append(causes, "\nNOT UPDATED: "+h.ID+": "+printable.Lines(h.cause()))
			}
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
	if d.Remove != "" && !d.removed {
		causes = append(causes, "\nNOT UPDATED: "+d.Remove+": this node was not removed from the cluster. Until you finish or undo its removal, it may keep accepting the newly revoked certificates")
	}
	if d.blocked != nil {
		return fmt.Errorf("%w; %s%s", d.blocked, d.progress(), strings.Join(causes, ""))
	}
	return errors.New(d.progress() + strings.Join(causes, ""))
}

func (d *Delivery) interruption() error {
	const exitInterrupted = 130 // as a shell reports SIGINT
	return &process.ExitError{Code: exitInterrupted, Message: "interrupted; " + d.progress() + "; repeat this command to continue"}
}

// progress says what has changed so far.
func (d *Delivery) progress() string {
	var parts []string
	if d.removed {
		parts = append(parts, d.Remove+" is removed from the cluster")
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
			question = " Certificate revocations are installed even if you decline."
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

func (d *Delivery) adds() bool {
	return slices.ContainsFunc(d.Hosts, func(h *Host) bool { return h.New })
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

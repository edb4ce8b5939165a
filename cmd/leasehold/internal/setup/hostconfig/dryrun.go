package hostconfig

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/cmd/internal/revocation"
	"github.com/leasehold/leasehold/cmd/internal/smallfile"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/bundle"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/preview"
	"github.com/leasehold/leasehold/httpapi/auth/rbac"
)

// dryRun prints what an installation would change, and fails if that would.
func (i *installer) dryRun(ctx context.Context, path string, asJSON bool) error {
	defer func() { i.locked.Close() }()
	report := &preview.Report{}
	var problems []error
	if err := i.open(path); err != nil {
		problems = []error{err}
	} else {
		problems = i.describe(ctx, report)
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	for _, problem := range problems {
		report.Problems = append(report.Problems, problem.Error())
	}
	if asJSON {
		if err := json.NewEncoder(i.out).Encode(report); err != nil {
			return err
		}
	} else {
		for _, line := range slices.Concat(report.Warnings, report.Changes, report.Losses) {
			i.say("%s", line)
		}
	}
	if len(problems) > 0 {
		return fmt.Errorf("dry run: %w", errors.Join(problems...))
	}
	return preview.Verdict(report)
}

// describe fills a report, and returns the reasons to reject the bundle.
func (i *installer) describe(ctx context.Context, r *preview.Report) (problems []error) {
	r.Node, r.Created, r.Digest = i.next.Node, i.next.Created, i.received.Digest(i.current, i.only)
	if i.only != "" {
		content, err := i.part(ctx)
		if err != nil {
			return []error{err}
		}
		if len(content) > 0 {
			r.Changes = []string{"updates only " + i.short(slices.Sorted(maps.Keys(content)))}
		}
		return nil
	}
	if i.host.Node != i.next.Node {
		r.Changes = []string{preview.NewNode}
	} else {
		i.describeChanges(ctx, r)
		r.HasRun = i.hasRun()
		if status := i.status(ctx); status != nil {
			r.PendingAccess = status.PendingAccess
		}
	}
	if err := i.validate(); err != nil {
		return []error{err}
	}
	warnings, problems := i.problems(ctx)
	r.Warnings = strings.FieldsFunc(strings.ReplaceAll(warnings, "="+i.path(string(i.home))+"/", "="), func(c rune) bool { return c == '\n' })
	if i.force {
		return nil
	}
	return problems
}

func (i *installer) describeChanges(ctx context.Context, r *preview.Report) {
	next := i.config(i.settings, i.next.Content)
	r.Compare(i.config(i.hostSettings(), nil), next)
	for _, entry := range i.revoked.added {
		what := strings.TrimSpace(i.revoked.lines[entry.String()]) // the comment names the owner of a fingerprint
		if entry.Kind != revocation.Certificate {
			what = fmt.Sprintf("certificates of %s %q", entry.Kind, entry.Name)
		}
		if entry.Kind == revocation.User && next.Tokens().HasUser(entry.Name) { // a checkout may not have had the tokens
			what += ", who KEEPS a static token"
		}
		r.Changes = append(r.Changes, "revokes "+what)
		if entry.Kind == revocation.Node {
			r.RevokedNodes = append(r.RevokedNodes, entry.Name)
		}
	}
	_, added := i.addedList(ctx)
	r.Revokes = slices.ContainsFunc(added, func(entry revocation.Entry) bool { return entry.Kind != revocation.Node || entry.Name != i.removed })
	for _, entry := range i.revoked.undone {
		r.Changes = append(r.Changes, "undoes the revocation of "+entry.String())
	}
	if len(r.Changes)+len(r.Losses) == 0 && len(i.changed) > 0 {
		r.Changes = []string{"updates " + i.short(i.changed) + ", but the node would run with the same settings and permissions"}
	}
	if installed := i.host.Installed; installed != nil && len(i.revoked.undone) == 0 {
		isOther := func(name string) bool { return name != i.home.Name(bundle.RevokedFile) }
		r.OnlyRevokes = !slices.ContainsFunc(bundle.Changed(installed.Files, i.next.Files), isOther) &&
			(!slices.ContainsFunc(i.changed, isOther) || i.guardEdits() != nil) // or the bundle would discard adopted edits
	}
}

// config returns what a node reads with these settings: now or, with the content of a bundle, after its installation.
func (i *installer) config(settings *bundle.Settings, content bundle.Files) preview.Config {
	c := preview.Config{Inputs: map[string]bundle.Files{}, Files: content}
	c.Settings, _ = bundle.ParseSettings("", settings.YAML()) // a copy, with the paths that the user has written
	c.Settings.MapPaths(i.home.Relative)
	if content == nil {
		c.Files = i.current
	}
	for key, file := range settings.Paths() {
		if bundle.IsOutput(key) {
			continue
		}
		if c.Inputs[key] == nil {
			c.Inputs[key] = bundle.Files{}
		}
		input := i.home.Name(i.home.Relative(file))
		paths, _ := rbac.Files(i.resolve(file)) // checkStart reports a file that cannot be read
		for _, path := range paths {
			name := filepath.Join(input, strings.TrimPrefix(path, i.resolve(file)))
			if _, managed := i.current[name]; content == nil || !managed {
				c.Inputs[key][name], _ = smallfile.ReadUpTo(path, bundle.Limit)
			}
		}
		for name, data := range content {
			if name == input || filepath.Dir(name) == input {
				c.Inputs[key][name] = data
			}
		}
	}
	return c
}

package pkidir

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/cmd/internal/admin"
	"github.com/leasehold/leasehold/cmd/internal/printable"
	"github.com/leasehold/leasehold/cmd/internal/revocation"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
	"github.com/leasehold/leasehold/httpapi/auth/rbac"
)

const (
	// reloadTime is how long a client may take to notice its new file and reconnect.
	reloadTime = 8 * time.Second
	// activeFor is longer than the usual time between renewals. It covers clients that connect for each request.
	activeFor = 15 * time.Second
)

// checkOldUsers returns an error if the phase would cut off an active client, and warns about those that have not been seen since.
func (r *Rotation) checkOldUsers(ctx context.Context) error {
	cutsOff := r.phase == PhaseFinish || r.phase == PhaseSwitch && !r.clients.old.CanSign() // only a new kubeconfig trusts the new CA
	for began := time.Now(); cutsOff; time.Sleep(500 * time.Millisecond) {
		old, err := r.usersOf(ctx, r.clients.old)
		r.dropRevoked(old)
		next, _ := r.usersOf(ctx, r.clients.next) // without it, no user counts as switched
		active, idle, stuck := r.describeOldUsers(old, next, time.Now())
		switch waited := time.Since(began); {
		case err != nil && !r.Unchecked:
			return fmt.Errorf("nothing was changed, because the check for users of the old CA failed: %w; fix that, or add --force", err)
		case active != "" && !r.Unchecked && (waited > reloadTime && stuck || waited > reloadTime+activeFor):
			return fmt.Errorf("nothing was changed, because these users still use the old CA and would lose their Leases.\nCopy each user's new kubeconfig or certificate to all of its clients, "+
				"and restart any client that does not reload the file. To continue anyway, add --force.\nIf a user has no new kubeconfig yet, create one with the command below (add --local-proxy for a client that uses `leasehold proxy`):%s", active+idle)
		case active != "" && !r.Unchecked:
			continue
		case err != nil:
			r.note("warning: failed to check whether any client still uses a certificate from the old CA: %v", err)
		}
		if active+idle != "" {
			r.note("warning: the users listed below may still have certificates from the old CA. Clients that use those certificates will lose access.\nIf a user has no new kubeconfig yet, create one with the command below (add --local-proxy for a client that uses `leasehold proxy`):%s", active+idle)
		}
		break
	}
	return nil
}

// dropRevoked deletes the users who were revoked after their last request, so that nobody is told to issue them a certificate.
func (r *Rotation) dropRevoked(users map[string]admin.User) {
	records, _ := r.records() // rotating the clients reports an error
	_, revoked, _ := r.revocations()
	allRevoked := map[string]bool{}
	for _, record := range records {
		others, known := allRevoked[record.Name()]
		allRevoked[record.Name()] = record.Revoked(revoked) && (others || !known)
	}
	maps.DeleteFunc(users, func(name string, user admin.User) bool {
		return allRevoked[name] || revoked.Covers(revocation.Entry{Kind: revocation.User, Name: name, Before: user.LastUsed.Add(-ca.Backdated)})
	})
}

// describeOldUsers returns lines about the users of the old CA, except those who have switched. stuck reports that one is connected, and
// has never used the next CA.
func (d *Dir) describeOldUsers(old, next map[string]admin.User, now time.Time) (active, idle string, stuck bool) {
	for _, name := range slices.Sorted(maps.Keys(old)) {
		user, switched := old[name], next[name].FirstUsed
		seen := "last used at " + user.LastUsed.UTC().Format(time.RFC3339)
		if user.Connected {
			seen = "connected"
		}
		text := fmt.Sprintf("\n  user %q (%s):\n    %s", name, seen, d.kubeconfigCommand(name, user.Groups))
		switch {
		case user.Connected && switched.IsZero():
			active, stuck = active+text, true
		case now.Sub(user.LastUsed) < activeFor && (user.Connected || user.LastUsed.After(switched)):
			active += text
		case user.Connected, // a client that has switched may have left it open
			user.LastUsed.Sub(switched) > time.Minute: // the clients of one user do not switch at the same instant
			idle += text
		}
	}
	return active, idle, stuck
}

// kubeconfigCommand returns the command that issues a kubeconfig for a user.
func (d *Dir) kubeconfigCommand(name string, groups []string) string {
	words := []string{"leasehold kubeconfig" + d.dirFlag(), "--user", printable.ShellWord(name)}
	for _, group := range groups {
		words = append(words, "--group", printable.ShellWord(group))
	}
	if _, lock, ok := strings.Cut(strings.Join(groups, " "), rbac.LockGroupPrefix); ok { // the nodes do not know the client's own namespace
		words = append(words, "-n", printable.ShellWord(strings.Split(lock, ":")[0]))
	}
	if _, err := (&ca.Person{User: name}).FileName(); err != nil {
		words = append(words, "--out FILE")
	}
	return strings.Join(append(words, "--force"), " ")
}

// usersOf returns the users of a CA by name, with times by the local clock. After an error, it still returns those of the other nodes.
func (d *Dir) usersOf(ctx context.Context, by *ca.Authority) (map[string]admin.User, error) {
	users := map[string]admin.User{}
	err := askUsers(ctx, d, nil, by.Cert.Subject.String(), func(list admin.UserList) {
		behind := time.Since(list.Time)
		for _, user := range list.Users {
			users[user.Name] = mergeUse(users[user.Name], user, behind)
		}
	})
	return users, err
}

// mergeUse adds the report of a node whose clock is behind by so much. The other nodes' reports are in known.
func mergeUse(known, user admin.User, behind time.Duration) admin.User {
	if first := user.FirstUsed.Add(behind); !user.FirstUsed.IsZero() && (known.FirstUsed.IsZero() || first.Before(known.FirstUsed)) {
		known.FirstUsed = first
	}
	if last := user.LastUsed.Add(behind); known.Name == "" || last.After(known.LastUsed) {
		known.Name, known.Groups, known.LastUsed = user.Name, user.Groups, last
	}
	known.Connected = known.Connected || user.Connected
	return known
}

package pkidir

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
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

// checkOldUsers returns an error if the step would cut off a user that the nodes have seen with the old CA.
func (r *Rotation) checkOldUsers(ctx context.Context) error {
	cutsOff := r.changesServers() || r.ends && r.last != PhaseFinish
	if !cutsOff || r.Unchecked {
		return nil
	}
	for began := time.Now(); ; time.Sleep(500 * time.Millisecond) {
		old, oldErr := r.usersOf(ctx, r.clients.old)
		next, nextErr := r.usersOf(ctx, r.clients.next)
		if err := cmp.Or(oldErr, nextErr); err != nil {
			return fmt.Errorf("nothing was changed, because the check for users of the old CA failed: %w; fix that, or add --force", err)
		}
		r.dropRevoked(old)
		users := r.describeOldUsers(old, next, time.Now())
		waited := time.Since(began)
		if users.active != "" && (waited <= reloadTime || !users.stuck && waited <= reloadTime+activeFor) {
			continue
		}
		if users.active+users.idle != "" {
			return fmt.Errorf("nothing was changed, because these users still use the old CA and would lose access.\n"+
				"Copy each user's new kubeconfig or certificate to all of its clients, and restart any client that does not reload the file.\n"+
				"An idle client must then send one request, for example with `leasehold leases`. If a user needs no access, revoke it with `leasehold pki revoke --user NAME`.\n"+
				"To cut these clients off, add --force.\n"+
				"If a user has no new kubeconfig yet, create one with the command below (add --local-proxy for a client that uses `leasehold proxy`):%s",
				users.active+users.idle)
		}
		if unseen := r.unseenUsers(next); len(unseen) > 0 {
			r.note("the nodes have not seen these users, so check that their clients have the new files before the delivery: %s", strings.Join(unseen, ", "))
		}
		if len(users.mixed) > 0 {
			r.note("warning: these users have switched to the new CA, but not all their clients at once: %s\n"+
				"the nodes cannot tell a user's clients apart, so check that each has its new file", strings.Join(users.mixed, ", "))
		}
		return nil
	}
}

// unseenUsers returns the quoted names of the users who have a valid certificate, and are not among the seen ones.
func (r *Rotation) unseenUsers(seen map[string]admin.User) (names []string) {
	records, _ := r.records() // rotating the clients reports an error
	_, revoked, _ := r.revocations()
	for _, record := range records {
		if record.Kind() == revocation.User && record.Status(revoked, r.removedCAs()) == "valid" && seen[record.Name()].Name == "" {
			names = append(names, strconv.Quote(record.Name()))
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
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

// oldUsers sorts the users of the old CA, except those whose clients have switched together.
type oldUsers struct {
	active string   // lines about those who use it now
	idle   string   // lines about those who have not used the next CA since, such as a nightly job
	mixed  []string // quoted names of those who have, but who used both CAs for a while
	stuck  bool     // one is connected, and has never used the next CA
}

func (d *Dir) describeOldUsers(old, next map[string]admin.User, now time.Time) (users oldUsers) {
	for _, name := range slices.Sorted(maps.Keys(old)) {
		user, switched := old[name], next[name].FirstUsed
		seen := "last used at " + user.LastUsed.UTC().Format(time.RFC3339)
		if user.Connected {
			seen = "connected"
		}
		text := fmt.Sprintf("\n  user %q (%s):\n    %s", name, seen, d.kubeconfigCommand(name, user.Groups))
		switch {
		case user.Connected && switched.IsZero():
			users.active += text
			users.stuck = true
		case now.Sub(user.LastUsed) < activeFor && (user.Connected || user.LastUsed.After(switched)):
			users.active += text
		case user.LastUsed.After(next[name].LastUsed):
			users.idle += text
		case user.Connected, // a client that has switched may have left it open
			user.LastUsed.Sub(switched) > time.Minute: // the clients of one user do not switch at the same instant
			users.mixed = append(users.mixed, strconv.Quote(name))
		}
	}
	return users
}

// kubeconfigCommand returns the command that issues a kubeconfig for a user.
func (d *Dir) kubeconfigCommand(name string, groups []string) string {
	words := []string{"leasehold kubeconfig" + d.dirFlag(), "--user", printable.ShellWord(name)}
	for _, group := range groups {
		words = append(words, "--group", printable.ShellWord(group))
	}
	if _, lock, ok := strings.Cut(strings.Join(groups, " "), rbac.LockGroupPrefix); ok { // the nodes do not know the client's own namespace
		words = append(words, "-n", printable.ShellWord(strings.Split(lock, ":")[0]))
	} else if records, _ := d.records(); !slices.ContainsFunc(records, func(r ca.Record) bool { return r.Name() == name }) {
		words = append(words, "-n NAMESPACE") // kubeconfig --force does not guess it
	}
	if _, err := (&ca.Person{User: name}).FileName(); err != nil {
		words = append(words, "--out FILE")
	}
	return strings.Join(append(words, "--force"), " ")
}

// usersOf returns the users of a CA by name, with times by the local clock. It fails unless every node lists all of them.
func (r *Rotation) usersOf(ctx context.Context, of *ca.Authority) (map[string]admin.User, error) {
	by, err := r.Place.Clients()
	if err != nil {
		return nil, err
	}
	users, incomplete := map[string]admin.User{}, false
	err = askUsers(ctx, &r.Dir, by, of.Cert.Subject.String(), func(list admin.UserList) {
		incomplete = incomplete || list.Incomplete
		behind := time.Since(list.Time)
		for _, user := range list.Users {
			users[user.Name] = mergeUse(users[user.Name], user, behind)
		}
	})
	if err == nil && incomplete {
		err = errors.New("a node has too many users to list")
	}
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

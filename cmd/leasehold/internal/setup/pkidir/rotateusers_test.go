package pkidir

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/leasehold/leasehold/cmd/internal/admin"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
)

func TestAUserOfTheOldCAIsActiveUntilAllItsClientsHaveSwitched(t *testing.T) {
	now := time.Now()
	used := func(ago time.Duration) admin.User {
		return admin.User{Name: "Jane Doe", Groups: []string{"$x"}, FirstUsed: now.Add(-ago), LastUsed: now.Add(-ago)}
	}
	for name, c := range map[string]struct {
		old, next           []admin.User // by node
		active, idle, mixed bool
	}{
		"switched":                            {old: []admin.User{used(2 * time.Second)}, next: []admin.User{used(time.Second)}},
		"moved to another node":               {old: []admin.User{used(time.Hour), used(time.Second), used(time.Hour)}, active: true},
		"one of two clients switched":         {old: []admin.User{used(2 * time.Second)}, next: []admin.User{used(time.Second), used(time.Minute)}, active: true},
		"only watches":                        {old: []admin.User{used(time.Hour), {Connected: true}}, active: true},
		"left a connection open":              {old: []admin.User{used(time.Minute), {Connected: true}}, next: []admin.User{used(time.Second)}, mixed: true},
		"two clients switched":                {old: []admin.User{used(20 * time.Second)}, next: []admin.User{used(22 * time.Second), used(time.Second)}},
		"nightly job of a user that switched": {old: []admin.User{used(time.Hour)}, next: []admin.User{used(2 * time.Hour)}, idle: true},
		"clients switched an hour apart":      {old: []admin.User{used(time.Hour)}, next: []admin.User{used(2 * time.Hour), used(time.Minute)}, mixed: true},
		"nightly job":                         {old: []admin.User{used(12 * time.Hour)}, idle: true},
	} {
		var old, next admin.User
		for _, user := range c.old {
			old = mergeUse(old, user, 0)
		}
		for _, user := range c.next {
			next = mergeUse(next, user, 0)
		}
		d := Dir{Place: ca.Place{Dir: "pki"}}
		users := d.describeOldUsers(map[string]admin.User{old.Name: old}, map[string]admin.User{next.Name: next}, now)
		assert.Equal(t, []bool{c.active, c.idle, c.mixed}, []bool{users.active != "", users.idle != "", users.mixed != nil}, name)
		if c.active || c.idle {
			assert.Contains(t, users.active+users.idle, "leasehold kubeconfig --user 'Jane Doe' --group '$x' -n NAMESPACE --force", name)
		}
	}
}

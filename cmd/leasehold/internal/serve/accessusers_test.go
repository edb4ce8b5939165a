package serve

import (
	"crypto/x509"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/leasehold/leasehold/cmd/internal/admin"
)

func leafOf(user, ca string) *x509.Certificate {
	leaf := clientLeaf(user, 365*oneDay, 300*oneDay)
	leaf.Issuer.CommonName, leaf.RawIssuer, leaf.Subject.Organization = ca, []byte(ca), []string{"jobs"}
	return leaf
}

func TestAUserIsListedForEachCAThatItsClientsUse(t *testing.T) {
	clients, _ := loggedClients()
	now := time.Now()
	earlier := now.Add(-time.Hour)
	clients.observeRequest(leafOf("job", "old"), "", earlier)
	clients.observeRequest(leafOf("job", "new"), "", now)
	clients.observeRequest(leafOf("gone", "old"), "", now.Add(-9*oneDay))
	expired := leafOf("rejected", "old")
	expired.NotAfter = earlier
	clients.observeRequest(expired, "", now)
	assert.Equal(t, []admin.User{
		{Name: "watcher", Groups: []string{"jobs"}, Connected: true},
		{Name: "job", Groups: []string{"jobs"}, FirstUsed: earlier, LastUsed: earlier},
	}, clients.usersOf("CN=old", []*x509.Certificate{leafOf("watcher", "old"), leafOf("job", "new")}, now).Users)
}

func TestTheListOfUsersIsBounded(t *testing.T) {
	clients, _ := loggedClients()
	for i := range maxUsersListed + 1 {
		clients.observeRequest(leafOf(fmt.Sprint(i), "old"), "", time.Now())
		clients.observeRequest(leafOf("many", fmt.Sprint(i)), "", time.Now())
	}
	list := clients.usersOf("CN=old", nil, time.Now())
	assert.Len(t, list.Users, maxUsersListed)
	assert.True(t, list.Incomplete)
	assert.Len(t, clients.users["many"].issuers, maxIssuers)
}

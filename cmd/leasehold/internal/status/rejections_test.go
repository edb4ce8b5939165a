package status

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cmd/internal/admin"
)

func rejecting(id string, all ...admin.Rejection) admin.Node {
	return admin.Node{NodeStatus: admin.NodeStatus{Status: cluster.Status{ID: id, Role: "leader", Ready: true}, Rejections: all}}
}

func TestTheRejectionsOfAllNodesAreOneCaution(t *testing.T) {
	assert.Empty(t, rejectionCautions([]admin.Node{rejecting("n1")}))

	alice := admin.Rejection{User: "alice", Lease: "prod/a", Verb: "update", Code: 403, Count: 1}
	later := alice
	later.Verb, later.Count = "get", 7
	assert.Equal(t, []caution{{
		`requests of user "alice" are being rejected`, `user "alice" gets 403 for Lease "prod/a" on n1, n3` + "\n" + rejectionRemedies[admin.Rejection{Code: 403}],
	}}, rejectionCautions([]admin.Node{rejecting("n1", alice), rejecting("n2"), rejecting("n3", later)}))

	var many []admin.Rejection
	for i := range admin.MaxRejections {
		many = append(many, admin.Rejection{User: "alice", Lease: fmt.Sprint("prod/", i), Code: 429})
	}
	all := rejectionCautions([]admin.Node{rejecting("n1", many...), rejecting("n2", admin.Rejection{User: "zoe", Code: 403, EtcdPort: true})})
	require.Len(t, all, 1)
	assert.Equal(t, "requests of at least 2 users are being rejected", all[0].short)
	assert.Equal(t, rejectionsListed, strings.Count(all[0].detail, " gets "))
	assert.Contains(t, all[0].detail, `user "zoe" gets 403 at the etcd port on n2`)
	assert.Contains(t, all[0].detail, "--etcd-client-names")
}

func TestStatusNamesTheNodeAtItsConnectionLimitAndEscapesClientsTexts(t *testing.T) {
	n := rejecting("n1", admin.Rejection{User: "a\x1b[2J", Lease: "b/\nhealthy:", Code: 403})
	n.ConnectionLimit = admin.ConnectionLimit{Open: 400, Max: 426, User: "c\r", UserOpen: 399}
	var out strings.Builder
	require.NoError(t, printStatus(&out, []admin.Node{n}, ""))
	assert.Regexp(t, `^SERVING: .*; the connection limit is reached on n1\n`, out.String())
	assert.Contains(t, out.String(), `user "a\x1b[2J" gets 403 for Lease "b/\nhealthy:" on n1`)
	assert.Contains(t, out.String(), `it has 400 connections of at most 426, and user "c\r" has 399 of them`)
}

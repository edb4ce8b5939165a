package admin

import (
	"context"
	"net/http"
	"net/url"
	"time"

	"github.com/leasehold/leasehold/cmd/internal/kubeconfig"
)

// UsersPath answers with UserList. The parameter "issuer" is the subject of a CA, as pkix.Name prints it.
const UsersPath = "/leasehold/v1/users"

// UserList has the users who have used a certificate of one CA at a node, in the last eight days and since it started.
type UserList struct {
	Time       time.Time `json:"time"`  // by the node's clock, like the users' times
	Users      []User    `json:"users"` // the connected ones first, and then the most recent
	Incomplete bool      `json:"incomplete,omitempty"`
	Revoked    []string  `json:"revoked,omitempty"` // the entries of the node's --revocation-file
}

// User is an entry of a UserList. It covers all clients of that user.
type User struct {
	Name      string    `json:"name"`
	Groups    []string  `json:"groups,omitempty"`
	FirstUsed time.Time `json:"firstUsed,omitzero"`
	LastUsed  time.Time `json:"lastUsed,omitzero"`
	Connected bool      `json:"connected"` // a connection with such a certificate is open
}

// AskUsers asks one node for the users of a CA.
func AskUsers(ctx context.Context, at kubeconfig.Context, issuer string) (list UserList, err error) {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	err = ClientOf([]kubeconfig.Context{at}).Request(ctx, http.MethodGet, UsersPath+"?issuer="+url.QueryEscape(issuer), nil, &list)
	return list, err
}

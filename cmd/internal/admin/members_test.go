package admin

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/httpapi"
)

// books is a keeper that records its calls. It refuses to add or remove n1 and does not know n9.
type books struct{ asked []string }

func (b *books) note(format string, args ...any) ([]cluster.MemberStatus, error) {
	b.asked = append(b.asked, fmt.Sprintf(format, args...))
	return []cluster.MemberStatus{{ID: "n1", Address: "h1:1", Role: "leader", Responding: true}}, nil
}

func (b *books) Barrier(context.Context) error                           { return nil }
func (b *books) Members(context.Context) ([]cluster.MemberStatus, error) { return b.note("list") }
func (b *books) AddMember(_ context.Context, id, address string, nonvoter bool) ([]cluster.MemberStatus, error) {
	if id == "n1" {
		return nil, fmt.Errorf("%w: it is a member already", cluster.ErrRefused)
	}
	return b.note("add %s %s %t", id, address, nonvoter)
}
func (b *books) PromoteMember(_ context.Context, id string) ([]cluster.MemberStatus, error) {
	return b.note("promote %s", id)
}
func (b *books) RemoveMember(_ context.Context, id string, force bool) ([]cluster.MemberStatus, error) {
	switch id {
	case "n1":
		return nil, fmt.Errorf("%w: it is the last voter", cluster.ErrRefused)
	case "n8":
		return nil, fmt.Errorf("%w: %w", cluster.ErrUnknownOutcome, cluster.ErrRefused)
	case "n9":
		return nil, fmt.Errorf("n9: %w", cluster.ErrNotMember)
	}
	return b.note("remove %s %t", id, force)
}

func TestMemberPathsAskTheNode(t *testing.T) {
	node := &books{}
	extra := map[string]httpapi.Extra{}
	AddMemberPaths(extra, node)
	request := func(method, path, body string) *http.Request {
		return httptest.NewRequest(method, path, strings.NewReader(body))
	}
	removal := func(id, query string) *http.Request {
		r := request("DELETE", MembersPath+"/"+id+query, "")
		r.SetPathValue("id", id)
		return r
	}
	add := extra[MembersPath].Also[http.MethodPost]
	for _, err := range []error{
		second(extra[MembersPath].Answer(request("GET", MembersPath, ""))),
		second(add(request("POST", MembersPath, `{"id":"n4","peerAddress":"h4:7543","nonvoter":true}`))),
		second(add(request("POST", MembersPath, `{"id":"n5"}`))),
		second(extra[memberPath].Answer(removal("n2", ""))),
		second(extra[memberPath].Answer(removal("n2", "?force=true"))),
	} {
		assert.NoError(t, err)
	}
	assert.Equal(t, []string{"list", "add n4 h4:7543 true", "add n5  false", "remove n2 false", "remove n2 true"}, node.asked)

	for _, body := range []string{"", "{}", `{"id":"n4","peerAddress":"h4"}`, `{"name":"n4"}`, "n4", `{"id":"` + strings.Repeat("x", 300) + `"}`,
		`{"id":"n4\u001b[31m"}`, `{"id":"n4\n"}`, `{"id":"\u202en4"}`, `{"id":"n4","peerAddress":"h\u009b4:1"}`, `{"id":"n4","peerAddress":"h4:1\r"}`} {
		_, err := add(request("POST", MembersPath, body))
		assert.True(t, apierrors.IsBadRequest(err), "%s: %v", body, err)
	}
	_, err := extra[memberPath].Answer(removal("n2", "?force=perhaps"))
	assert.True(t, apierrors.IsBadRequest(err), "%v", err)
	_, err = extra[memberPath].Answer(removal("n1", ""))
	assert.True(t, apierrors.IsConflict(err), "%v", err)
	assert.ErrorContains(t, err, "it is the last voter")
	_, err = extra[memberPath].Answer(removal("n8", ""))
	assert.ErrorIs(t, err, cluster.ErrUnknownOutcome, "a refusal after an uncertain attempt is no conflict")
	_, err = add(request("POST", MembersPath, `{"id":"n1"}`))
	assert.True(t, apierrors.IsConflict(err), "%v", err)
	assert.ErrorContains(t, err, `members "n1": `)
	_, err = extra[memberPath].Answer(removal("n9", ""))
	assert.True(t, apierrors.IsNotFound(err), "%v", err)
	assert.ErrorContains(t, err, "with `leasehold cluster members`")
}

// cutOff is a keeper that reaches no other node: its calls return when their context ends.
type cutOff struct{ books }

func (*cutOff) Barrier(ctx context.Context) error {
	<-ctx.Done()
	return cluster.ErrUnavailable
}

func TestWithoutAQuorumNoMemberIsAskedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := &cutOff{}
		extra := map[string]httpapi.Extra{}
		AddMemberPaths(extra, node)
		for _, ask := range []func(*http.Request) (any, error){extra[MembersPath].Answer, extra[memberPath].Answer, extra[promotePath].Answer} {
			_, err := ask(httptest.NewRequest("GET", MembersPath, nil))
			assert.ErrorIs(t, err, cluster.ErrUnavailable)
		}
		assert.Empty(t, node.asked)
	})
}

func second(_ any, err error) error { return err }

package testbed

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/leasehold/leasehold/jepsen/internal/wait"
	"github.com/leasehold/leasehold/jepsen/nemesis"
)

const (
	// membersTimeout is longer than a node takes at most to change the members.
	membersTimeout = 40 * time.Second
	// membersPause is the pause between two attempts.
	membersPause = 500 * time.Millisecond
)

// Remove removes a node from the cluster. It asks the other nodes in turn, until one answers that this is done or that the node is no
// member. If the cluster refuses for good, Remove returns an error at once.
func (t *Testbed) Remove(ctx context.Context, name string) error {
	var last error
	for ctx.Err() == nil {
		for _, other := range t.others(name) {
			code, err := t.call(ctx, membersTimeout, other, http.MethodDelete, membersPath+"/"+url.PathEscape(name), nil)
			switch {
			case err == nil, code == http.StatusConflict: // a conflict: the removal would leave no majority
				return err
			case code == http.StatusNotFound: // the member is gone, or the server does not support changes of members
				if member, err := t.Member(ctx, name); err == nil && !member {
					return nil
				}
				return fmt.Errorf("%w: %w", err, nemesis.ErrUnsupported)
			}
			last = err
		}
		wait.For(ctx, membersPause)
	}
	return errors.Join(last, ctx.Err())
}

// Member reports whether the leader counts a node among the members. It asks through the other nodes.
func (t *Testbed) Member(ctx context.Context, name string) (bool, error) {
	type member struct{ ID string }
	var errs []error
	for _, other := range t.others(name) {
		var answer struct{ Members []member }
		_, err := t.call(ctx, membersTimeout, other, http.MethodGet, membersPath, into(&answer))
		if err == nil && len(answer.Members) > 0 {
			return slices.Contains(answer.Members, member{name}), nil
		}
		errs = append(errs, cmp.Or(err, fmt.Errorf("%s returned an empty member list", other)))
	}
	return false, errors.Join(errs...)
}

// Renew gives a node that is down an empty directory. From then on the node asks the others to let it join.
func (t *Testbed) Renew(name string) error {
	return t.whileDown("empty the data directory of", name, func(n *node) error {
		n.joins = true
		return empty(n.data())
	})
}

// others returns the names of all nodes but one.
func (t *Testbed) others(name string) []string {
	return slices.DeleteFunc(t.Nodes(), func(other string) bool { return other == name })
}

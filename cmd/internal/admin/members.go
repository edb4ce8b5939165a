package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/httpapi"
)

// Paths for the members of the cluster, which every node serves. GET on MembersPath lists the members. POST on it announces a node
// that will join: {"id": "n4", "peerAddress": "host4:7543", "nonvoter": false}, of which only the ID is required. DELETE on
// memberPath removes a member, with ?force=true even if no majority would answer afterwards. POST on promotePath lets a
// non-voter vote. Each answers {"members": [...]}, as they are after the change.
const (
	MembersPath = "/leasehold/v1/members"
	memberPath  = MembersPath + "/{id}"
	promotePath = memberPath + "/promote"
)

// membersTimeout bounds the wait for a change. Before a member is removed, it gets some seconds to finish its clients' requests.
const membersTimeout = 30 * time.Second

// MemberList is what the paths answer.
type MemberList struct {
	Members []cluster.MemberStatus `json:"members"`
}

// NewMember is the body of a POST.
type NewMember struct {
	ID          string `json:"id"`
	PeerAddress string `json:"peerAddress"`
	Nonvoter    bool   `json:"nonvoter"`
}

// keeper is what the paths need of a node.
type keeper interface {
	Barrier(ctx context.Context) error
	Members(ctx context.Context) ([]cluster.MemberStatus, error)
	AddMember(ctx context.Context, id, address string, nonvoter bool) ([]cluster.MemberStatus, error)
	PromoteMember(ctx context.Context, id string) ([]cluster.MemberStatus, error)
	RemoveMember(ctx context.Context, id string, force bool) ([]cluster.MemberStatus, error)
}

// AddMemberPaths adds these paths to extra.
func AddMemberPaths(extra map[string]httpapi.Extra, node keeper) {
	extra[MembersPath] = httpapi.Extra{
		Method: http.MethodGet,
		Answer: memberAnswer(node, func(ctx context.Context, _ *http.Request) ([]cluster.MemberStatus, error) {
			return node.Members(ctx)
		}),
		Also: map[string]func(*http.Request) (any, error){
			http.MethodPost: func(r *http.Request) (any, error) {
				member, err := readNewMember(r) // before the timeouts start, or a slow body would look like a lost quorum
				if err != nil {
					return nil, apierrors.NewBadRequest(err.Error())
				}
				r.SetPathValue("id", member.ID) // memberAnswer names it in errors
				return memberAnswer(node, func(ctx context.Context, _ *http.Request) ([]cluster.MemberStatus, error) {
					return node.AddMember(ctx, member.ID, member.PeerAddress, member.Nonvoter)
				})(r)
			},
		},
	}
	extra[memberPath] = httpapi.Extra{
		Method: http.MethodDelete,
		Answer: memberAnswer(node, func(ctx context.Context, r *http.Request) ([]cluster.MemberStatus, error) {
			force, err := readForce(r)
			if err != nil {
				return nil, apierrors.NewBadRequest(err.Error())
			}
			return node.RemoveMember(ctx, r.PathValue("id"), force)
		}),
	}
	extra[promotePath] = httpapi.Extra{
		Method: http.MethodPost,
		Answer: memberAnswer(node, func(ctx context.Context, r *http.Request) ([]cluster.MemberStatus, error) {
			return node.PromoteMember(ctx, r.PathValue("id"))
		}),
	}
}

// memberAnswer runs ask within the timeouts, and turns refusals into errors with an HTTP status.
func memberAnswer(node keeper, ask func(context.Context, *http.Request) ([]cluster.MemberStatus, error)) func(*http.Request) (any, error) {
	return func(r *http.Request) (any, error) {
		reaching, cancel := context.WithTimeout(r.Context(), Timeout) // without a quorum the change would be retried until membersTimeout
		defer cancel()
		if err := node.Barrier(reaching); err != nil {
			return nil, err
		}
		ctx, cancel := context.WithTimeout(r.Context(), membersTimeout)
		defer cancel()
		members, err := ask(ctx, r)
		resource, id := schema.GroupResource{Resource: "members"}, r.PathValue("id")
		switch {
		case errors.Is(err, cluster.ErrUnknownOutcome): // also if the last attempt was refused
		case errors.Is(err, cluster.ErrNotMember):
			unknown := apierrors.NewNotFound(resource, id)
			// leasehold status may show an unreachable node by its context's name.
			unknown.ErrStatus.Message += ": list the member IDs with `leasehold cluster members`"
			return nil, unknown
		case errors.Is(err, cluster.ErrRefused), errors.Is(err, cluster.ErrWiped):
			return nil, apierrors.NewConflict(resource, id, err)
		}
		return MemberList{members}, err
	}
}

func readNewMember(r *http.Request) (NewMember, error) {
	var member NewMember
	decoder := json.NewDecoder(http.MaxBytesReader(nil, r.Body, 4<<10))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&member); err != nil && !errors.Is(err, io.EOF) {
		return member, fmt.Errorf("the request body must be {\"id\": ID, \"peerAddress\": HOST:PORT, \"nonvoter\": BOOL}: %w", err)
	}
	if member.ID == "" {
		return member, errors.New("id is required: use the name in the new node's peer certificate")
	}
	if len(member.ID) > 253 {
		return member, errors.New("id: must be at most 253 bytes")
	}
	if err := CheckName(member.ID); err != nil {
		return member, fmt.Errorf("id: %w", err)
	}
	if member.PeerAddress != "" {
		if err := CheckAddress(member.PeerAddress); err != nil {
			return member, fmt.Errorf("peerAddress: %w", err)
		}
	}
	return member, nil
}

func readForce(r *http.Request) (bool, error) {
	text := r.URL.Query().Get("force")
	if text == "" {
		return false, nil
	}
	force, err := strconv.ParseBool(text)
	if err != nil {
		return false, fmt.Errorf("force: must be true or false, not %q", text)
	}
	return force, nil
}

package admin

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/httpapi/etcd"
)

// MovePath answers a GET with etcd.MoveStatus. A POST of an etcd.MoveRequest does one round of a command, and is answered likewise, or
// with 409 if the command is refused. Every node serves it.
const MovePath = "/leasehold/v1/move"

// Move returns the handlers of MovePath.
func Move(mover *etcd.Mover) httpapi.Extra {
	do := func(r *http.Request, request etcd.MoveRequest) (any, error) {
		ctx, cancel := context.WithTimeout(r.Context(), membersTimeout)
		defer cancel()
		status, err := mover.Do(ctx, request)
		if _, refused := errors.AsType[etcd.MoveRefusal](err); refused {
			return nil, &apierrors.StatusError{ErrStatus: metav1.Status{
				Status: metav1.StatusFailure, Code: http.StatusConflict, Reason: metav1.StatusReasonConflict, Message: err.Error(),
			}}
		}
		return status, err
	}
	post := func(r *http.Request) (any, error) {
		var request etcd.MoveRequest
		decoder := json.NewDecoder(http.MaxBytesReader(nil, r.Body, 64<<10))
		decoder.DisallowUnknownFields()
		if err := decoder.Decode(&request); err != nil {
			return nil, apierrors.NewBadRequest(`the request body must be {"command": "start", ...}: ` + err.Error())
		}
		return do(r, request)
	}
	return httpapi.Extra{
		Method: http.MethodGet,
		Answer: func(r *http.Request) (any, error) { return do(r, etcd.MoveRequest{Command: "status"}) },
		Also:   map[string]func(*http.Request) (any, error){http.MethodPost: post},
	}
}

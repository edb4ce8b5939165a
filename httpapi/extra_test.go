package httpapi

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/cluster"
)

func TestExtraPathsAreForAdministratorsAndOneMethod(t *testing.T) {
	asked := 0
	d := openDoor(t, func(c *Config) {
		c.Extra = map[string]Extra{"/ours": {Method: "POST", Answer: func(r *http.Request) (any, error) {
			asked++
			return map[string]string{"to": r.URL.Query().Get("to")}, nil
		}}}
	})
	assert.Equal(t, http.StatusForbidden, d.do(t, "POST", "/ours", "", "Authorization", "Bearer "+userToken).StatusCode)
	assert.Equal(t, http.StatusUnauthorized, d.do(t, "POST", "/ours", "", "Authorization", "").StatusCode)
	assert.Equal(t, http.StatusMethodNotAllowed, d.do(t, "GET", "/ours", "").StatusCode)
	assert.Zero(t, asked)

	got := d.do(t, "POST", "/ours?to=node-2", "")
	assert.Equal(t, http.StatusOK, got.StatusCode)
	assert.Equal(t, "application/json", got.Header.Get("Content-Type"))
	assert.JSONEq(t, `{"to":"node-2"}`, got.body)
}

func TestExtraPathsMayHaveVariablesAndSeveralMethods(t *testing.T) {
	say := func(what string) func(r *http.Request) (any, error) {
		return func(r *http.Request) (any, error) { return what + " " + r.PathValue("id"), nil }
	}
	d := openDoor(t, func(c *Config) {
		c.Extra = map[string]Extra{"/ours/{id}": {Method: "DELETE", Answer: say("deleted"), Also: map[string]func(*http.Request) (any, error){"POST": say("posted")}}}
	})
	assert.JSONEq(t, `"deleted n1"`, d.do(t, "DELETE", "/ours/n1", "").body)
	assert.JSONEq(t, `"posted n2"`, d.do(t, "POST", "/ours/n2", "").body)
	assert.Equal(t, http.StatusMethodNotAllowed, d.do(t, "GET", "/ours/n1", "").StatusCode)
	assert.Equal(t, http.StatusNotFound, d.do(t, "POST", "/ours/", "").StatusCode)
	assert.Equal(t, http.StatusForbidden, d.do(t, "DELETE", "/ours/n1", "", "Authorization", "Bearer "+userToken).StatusCode)
}

func TestAStreamOfAnExtraPathIsWholeOrCut(t *testing.T) {
	var failure error
	d := openDoor(t, func(c *Config) {
		c.Extra = map[string]Extra{"/ours": {Method: "GET", Stream: func(r *http.Request) (func(io.Writer) error, error) {
			if r.URL.Query().Has("refused") {
				return nil, apierrors.NewTooManyRequests("later", 7)
			}
			return func(w io.Writer) error {
				_, err := io.WriteString(w, "all of it")
				return errors.Join(err, failure)
			}, nil
		}}}
	})
	get := func(path string) (*http.Response, string, error) {
		request, err := http.NewRequest("GET", d.server.URL+path, nil)
		require.NoError(t, err)
		request.Header.Set("Authorization", "Bearer "+adminToken)
		response, err := d.client.Do(request)
		if err != nil {
			return nil, "", err
		}
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		return response, string(body), err
	}
	response, body, err := get("/ours")
	require.NoError(t, err)
	assert.Equal(t, "application/octet-stream", response.Header.Get("Content-Type"))
	assert.Equal(t, "all of it", body)

	response, _, err = get("/ours?refused")
	require.NoError(t, err)
	assert.Equal(t, http.StatusTooManyRequests, response.StatusCode)
	assert.Equal(t, "7", response.Header.Get("Retry-After"))

	failure = errors.New("the disk is gone")
	_, _, err = get("/ours")
	require.Error(t, err, "a body that is not whole must not look like one that is")
}

func TestErrorsOfExtraPathsAreStatuses(t *testing.T) {
	for wanted, err := range map[int]error{
		http.StatusBadRequest:          apierrors.NewBadRequest("no such node"),
		http.StatusServiceUnavailable:  fmt.Errorf("asking: %w", cluster.ErrUnavailable),
		http.StatusGatewayTimeout:      fmt.Errorf("asking: %w", cluster.ErrUnknownOutcome),
		http.StatusInternalServerError: errors.New("something else"),
	} {
		d := openDoor(t, func(c *Config) {
			c.Extra = map[string]Extra{"/ours": {Method: "POST", Answer: func(*http.Request) (any, error) { return nil, err }}}
		})
		got := d.do(t, "POST", "/ours", "")
		var status metav1.Status
		require.NoError(t, json.Unmarshal([]byte(got.body), &status), got.body)
		assert.Equal(t, wanted, got.StatusCode)
		assert.Equal(t, "Status", status.Kind)
		assert.EqualValues(t, wanted, status.Code)
		assert.Equal(t, wanted == http.StatusServiceUnavailable, got.Header.Get("Retry-After") != "")
	}
}

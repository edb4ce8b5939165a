package httpapi

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestCostlyBodiesWaitForTheirBudget(t *testing.T) {
	d := openDoor(t)
	s := d.server.Config.Handler.(*server)
	const reviews, aliased = "/apis/authentication.k8s.io/v1/selfsubjectreviews", "metadata: {name: &n b, labels: {l: *n}}"
	large := `{"metadata":{"name":"c","annotations":{"a":"` + strings.Repeat("x", freeBody) + `"}}}`
	post := func(path, body, encoding string) int {
		return d.do(t, http.MethodPost, path, body, "Content-Type", "application/"+encoding).StatusCode
	}

	require.True(t, s.bodyBudget.reviews.TryAcquire(fullBody))
	assert.Equal(t, http.StatusTooManyRequests, post(reviews, aliased, "yaml"))
	assert.Equal(t, http.StatusCreated, post(reviews, "{}", "json"), "a small review")
	assert.Equal(t, http.StatusCreated, post(leasesPath, aliased, "yaml"), "reviews keep no write waiting")

	require.True(t, s.bodyBudget.writes.TryAcquire(3*fullBody), "the last write gave its part back")
	assert.Equal(t, http.StatusTooManyRequests, post(leasesPath, large, "json"))
	assert.Equal(t, http.StatusCreated, post(leasesPath, `{"metadata":{"name":"a"}}`, "json"), "a small write")
	s.bodyBudget.writes.Release(3 * fullBody)
	assert.Equal(t, http.StatusCreated, post(leasesPath, large, "json"))
}

func TestAShortBodyThatCanExpandTakesAFullPart(t *testing.T) {
	assert.EqualValues(t, fullBody, bodyWeight([]byte("a: &x 1\nb: *x"), "Application/Apply-Patch+YAML"))
	assert.EqualValues(t, fullBody, bodyWeight([]byte(`[{"op":"copy"}]`), "application/json-patch+json"))
	assert.EqualValues(t, fullBody, bodyWeight([]byte(`[{"op":"\u0063opy"}]`), "application/json-patch+json"))
	assert.Zero(t, bodyWeight([]byte(`{"holder":"*"}`), "application/apply-patch+yaml"))
	assert.Zero(t, bodyWeight([]byte(`{"holder":"copy *"}`), "application/json"))
}

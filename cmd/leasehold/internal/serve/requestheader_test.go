package serve

import (
	"crypto/tls"
	"encoding/json"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/httpapi/auth"
)

func TestOnlyTheFrontProxyMayNameAUser(t *testing.T) {
	t.Parallel()
	j := newJoined(t)
	j.start()
	proxy := j.client("proxy-ca", "proxy")
	proxy.GetClientCertificate = nil // sends its certificate only if the node announces its authority
	for name, c := range map[string]struct {
		client *tls.Config
		code   int
	}{
		"the proxy":                    {proxy, 200},
		"no certificate":               {j.client("", ""), 401},
		"wrong authority":              {j.client("etcd-ca", "proxy"), 401},
		"wrong name":                   {j.client("proxy-ca", "other", auth.Masters), 401},
		"a user with the proxy's name": {j.client("ca", "proxy"), 403},
	} {
		code, body := j.get(c.client, "/metrics", "alice", auth.Masters)
		assert.Equal(t, c.code, code, "%s: %.200s", name, body)
	}
	code, _ := j.get(j.client("proxy-ca", "proxy", auth.Masters), "/metrics", "")
	assert.Equal(t, 401, code, "the proxy's certificate names no user")
}

func TestOneAuthorityForUsersAndProxiesNeedsNames(t *testing.T) {
	t.Parallel()
	j := newJoined(t)
	j.RequestHeader.ClientCAFile = j.ClientCAFile
	_, err := openTrust(j.Config, hclog.NewNullLogger())
	require.NoError(t, err)
	j.RequestHeader.Names = nil
	_, err = openTrust(j.Config, hclog.NewNullLogger())
	assert.ErrorContains(t, err, "set --requestheader-allowed-names")
}

func TestAggregatorIsToldOnlyOfTheGroupOfLeases(t *testing.T) {
	t.Parallel()
	j := newJoined(t)
	j.start()
	_, body := j.get(j.client("proxy-ca", "proxy"), "/openapi/v3", "system:aggregator")
	var index struct{ Paths map[string]any }
	require.NoError(t, json.Unmarshal([]byte(body), &index))
	assert.Contains(t, index.Paths, "apis/coordination.k8s.io/v1")
	for path := range index.Paths {
		assert.Contains(t, path, "apis/coordination.k8s.io/")
	}
	_, body = j.get(j.client("ca", "alice"), "/openapi/v3", "")
	assert.Contains(t, body, `"api/v1"`)
}

func TestBadRequestHeaderFlagsAreNamed(t *testing.T) {
	config := alone(t)
	config.RequestHeader.UserHeaders = []string{"X User"}
	assert.ErrorContains(t, config.Validate(), "requires --requestheader-client-ca-file")
	assert.ErrorContains(t, config.Validate(), `"X User" is not a valid header name`)
}

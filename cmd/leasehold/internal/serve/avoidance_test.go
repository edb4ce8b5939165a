package serve

import (
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/httpapi"
)

func TestANodeIsAvoidedOnlyIfItMayRejectWhomOthersAccept(t *testing.T) {
	rbac := func(digest string) nodeSettings { return nodeSettings{Digest: map[string]string{"rbac-path": digest}} }
	flag := func(name, value string) nodeSettings { return nodeSettings{Values: map[string]string{name: value}} }
	keys := func(has bool) nodeSettings {
		return nodeSettings{Digest: map[string]string{"authentication-config": "a"}, Values: map[string]string{peerCAFlag: "a"}, IssuerKeys: map[string]bool{"https://a": has}}
	}
	answer := func(s nodeSettings) cluster.Answer {
		body, err := json.Marshal(s)
		require.NoError(t, err)
		return cluster.Answer{Body: body}
	}
	silence := map[string]cluster.Answer{"n2": {Err: os.ErrDeadlineExceeded}, "n3": {Err: os.ErrDeadlineExceeded}}
	for name, c := range map[string]struct {
		own, n2, n3 nodeSettings
		want        string
	}{
		"in the minority":  {rbac("a"), rbac("b"), rbac("b"), avoidReasonSettingsDiffer},
		"in the majority":  {rbac("a"), rbac("a"), rbac("b"), ""},
		"no majority":      {rbac("a"), rbac("b"), rbac("c"), ""},
		"an access flag":   {flag("shared-ca", "a"), flag("shared-ca", "b"), flag("shared-ca", "b"), avoidReasonSettingsDiffer},
		"another flag":     {flag("backup-dir", "a"), flag("backup-dir", "b"), flag("backup-dir", "b"), ""},
		"another has keys": {keys(false), keys(false), keys(true), avoidReasonKeysMissing},
		"nobody has keys":  {keys(false), keys(false), keys(false), ""},
	} {
		a := settingsMonitor{id: "n4"}
		a.compare(c.own, silence)
		a.updateMajorityKnown()
		assert.Equal(t, avoidReasonStarting, a.avoidHeaderValue(), name)
		a.compare(c.own, map[string]cluster.Answer{"n2": answer(c.n2), "n3": answer(c.n3)})
		a.updateMajorityKnown()
		assert.Equal(t, c.want, a.avoidHeaderValue(), name)
		a.compare(c.own, silence)
		assert.Equal(t, c.want, a.avoidHeaderValue(), name)
		assert.Equal(t, c.want == avoidReasonKeysMissing, a.peerMayHaveKeys("https://a"), name)
	}
}

func TestANodeWithSavedKeysBootstrapsAndIsAvoidedOnlyWhileStarting(t *testing.T) {
	j := newJoined(t)
	require.NoError(t, os.Mkdir(j.DataDir, 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(j.DataDir, issuerKeysFile), []byte("{}"), 0o600))
	j.start()
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: j.client("", ""), DisableKeepAlives: true}}
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		response, err := client.Get("https://" + j.address("listen") + "/readyz")
		require.NoError(c, err)
		defer response.Body.Close()
		assert.Equal(c, http.StatusOK, response.StatusCode)
		assert.Empty(c, response.Header.Get(httpapi.AvoidHeader))
	}, time.Minute, 20*time.Millisecond)
}

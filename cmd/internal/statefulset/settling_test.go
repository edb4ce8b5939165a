package statefulset

import (
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"
)

// podAmong returns a new Pod, and starts another in each of the states, which are separated by spaces.
func podAmong(t *testing.T, states string) *Pod {
	p := &Pod{UID: "new", ID: "n0", URL: "https://n0.invalid", Dir: t.TempDir(), Kubeconfig: filepath.Join(t.TempDir(), "kubeconfig")}
	p.Logger = hclog.NewNullLogger()
	clusters := []*api.Cluster{{Server: p.URL}}
	for _, state := range strings.Fields(states) {
		other := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch state {
			case "slow":
				<-r.Context().Done()
			case "starting":
				w.WriteHeader(http.StatusServiceUnavailable)
			default:
				_, _ = fmt.Fprintf(w, `{"ready": %t, "pod": {"settling": %t}}`, state != "unready", state == "settling")
			}
		}))
		t.Cleanup(other.Close)
		if state == "absent" {
			other.Close()
		}
		ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: other.Certificate().Raw})
		clusters = append(clusters, &api.Cluster{Server: other.URL, CertificateAuthorityData: ca})
	}
	config := api.NewConfig()
	config.AuthInfos["user"] = &api.AuthInfo{Token: "token"}
	for i, cluster := range clusters {
		name := fmt.Sprint("node-", i)
		config.Clusters[name], config.Contexts[name], config.CurrentContext = cluster, &api.Context{Cluster: name, AuthInfo: "user"}, name
	}
	require.NoError(t, clientcmd.WriteToFile(*config, p.Kubeconfig))
	return p
}

func TestANewPodWaitsForDNSUnlessNoOtherIsReady(t *testing.T) {
	for _, test := range []struct {
		others        string
		hasData, want bool
	}{
		{"ready absent", true, true},
		{"settling absent", true, true},
		{"slow slow", false, true},
		{"absent absent", true, true},
		{"unready absent absent absent", true, true},
		{"absent absent", false, false},
		{"unready absent", true, false},
		{"starting starting", true, false},
		{"", true, false},
	} {
		p := podAmong(t, test.others)
		if test.hasData {
			require.NoError(t, os.CopyFS(p.Dir, os.DirFS("testdata/served")))
		}
		p.BeginSettling(t.Context())
		assert.Equal(t, test.want, p.Settling(), "%+v", test)
	}
}

func TestThePodsDoNotAllWaitForDNS(t *testing.T) {
	for others, want := range map[string]bool{
		"settling settling":              false,
		"settling absent":                false,
		"settling ready":                 true,
		"unready unready":                true, // an election
		"absent absent":                  true,
		"settling absent absent unready": true,
	} {
		p := podAmong(t, others)
		p.settledAt.Store(new(time.Now().Add(time.Hour)))
		p.reviewSettling(t.Context())
		assert.Equal(t, want, p.Settling(), others)
	}
}

package discovery

import (
	"encoding/json"
	"net/http"
	"runtime"
	"runtime/debug"

	"k8s.io/apimachinery/pkg/version"
)

// KubernetesVersion is the release of kube-apiserver whose behaviour is served. Clients derive from it which features they can use.
const KubernetesVersion = "v1.37.2"

// versionInfo is the document at /version: kube-apiserver's, with Leasehold's own version in a field of its own. gitVersion does
// not contain it, since clients parse gitVersion, compare it and match it against lists of releases.
type versionInfo struct {
	version.Info
	LeaseholdVersion string `json:"leaseholdVersion,omitempty"`
}

// javaClient is in the User-Agent of Kubernetes' own Java client (ApiClient.init). Its VersionInfo.validateJsonObject throws for a field
// that it does not know.
const javaClient = "Kubernetes Java Client"

// versionDocument returns the document at /version, without leaseholdVersion if own is "".
func versionDocument(own string, header http.Header) (*Document, error) {
	text, err := json.MarshalIndent(newVersionInfo(own), "", "  ")
	only := form{mediaTypes: []string{jsonType}, contentType: jsonType, body: text, header: header}
	return &Document{routed: true, single: true, forms: []form{only}}, err
}

func newVersionInfo(own string) versionInfo {
	commit, date, state := build()
	return versionInfo{
		Info: version.Info{
			Major: "1", Minor: "37",
			EmulationMajor: "1", EmulationMinor: "37",
			MinCompatibilityMajor: "1", MinCompatibilityMinor: "36",
			GitVersion:   KubernetesVersion,
			GitCommit:    commit,
			GitTreeState: state,
			BuildDate:    date,
			GoVersion:    runtime.Version(),
			Compiler:     runtime.Compiler,
			Platform:     runtime.GOOS + "/" + runtime.GOARCH,
		},
		LeaseholdVersion: own,
	}
}

// build returns the commit from which this program was built, or empty strings if the Go tool did not record it.
func build() (commit, date, state string) {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return "", "", ""
	}
	for _, setting := range info.Settings {
		switch setting.Key {
		case "vcs.revision":
			commit = setting.Value
		case "vcs.time":
			date = setting.Value
		case "vcs.modified":
			state = map[string]string{"true": "dirty", "false": "clean"}[setting.Value]
		}
	}
	return commit, date, state
}

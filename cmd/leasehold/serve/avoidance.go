package serve

import (
	"maps"
	"net/http"
	"slices"

	"github.com/leasehold/leasehold/httpapi"
)

// Values of httpapi.AvoidHeader. Anybody can read them.
const (
	avoidStarting = "starting"
	avoidSettings = "access settings differ"
	avoidKeys     = "issuer keys are missing"
)

// adviseBalancer sets httpapi.AvoidHeader if this node may reject clients that the others accept.
func (h *startupHandler) adviseBalancer(header http.Header) {
	if reason := h.agreement.avoid(); reason != "" {
		header.Set(httpapi.AvoidHeader, reason)
	}
}

// avoid returns the value of httpapi.AvoidHeader, or "". a may be nil.
func (a *agreement) avoid() string {
	if a == nil {
		return avoidStarting
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.reason == "" && !a.settled {
		return avoidStarting
	}
	return a.reason
}

// settle ends the start once the settings of a majority are known. The last comparison must have been with the current members.
func (a *agreement) settle() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.settled = a.settled || 2*(len(a.known)+1) > a.others+1
}

// reasonToAvoid compares a node with the last responses of the others, so that a timeout does not change the result.
func reasonToAvoid(id string, own nodeSettings, others map[string]nodeSettings) string {
	all := maps.Clone(others)
	all[id] = own
	for _, d := range differences(all) {
		if most := d.Groups[0]; d.Access && 2*len(most) > len(all) && !slices.Contains(most, id) {
			return avoidSettings
		}
	}
	for url, has := range own.IssuerKeys {
		if !has && anyHasKeys(others, url) {
			return avoidKeys
		}
	}
	return ""
}

// keysElsewhere reports whether another member may have the keys of an issuer.
func (a *agreement) keysElsewhere(url string) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return !a.settled || anyHasKeys(a.known, url)
}

// anyHasKeys assumes that a node of v0.4.0, which does not say, has the keys if it has any issuers.
func anyHasKeys(nodes map[string]nodeSettings, url string) bool {
	for _, node := range nodes {
		if node.IssuerKeys[url] || node.Values == nil && node.Digest["authentication-config"] != "" {
			return true
		}
	}
	return false
}

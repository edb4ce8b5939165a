package serve

import (
	"maps"
	"net/http"
	"slices"

	"github.com/leasehold/leasehold/httpapi"
)

// Reasons sent in httpapi.AvoidHeader, which asks load balancers to prefer other nodes. They give no details, because unauthenticated clients see them.
const (
	avoidReasonStarting       = "starting"
	avoidReasonSettingsDiffer = "access settings differ"
	avoidReasonKeysMissing    = "issuer keys are missing"
)

// setAvoidHeader sets httpapi.AvoidHeader if this node may reject clients that the other members accept.
func (h *startupHandler) setAvoidHeader(header http.Header) {
	if reason := h.peerSettings.avoidHeaderValue(); reason != "" {
		header.Set(httpapi.AvoidHeader, reason)
	}
}

// avoidHeaderValue returns the reason why load balancers should avoid this node, or "" if there is none. A nil m means that the node is starting.
func (m *settingsMonitor) avoidHeaderValue() string {
	if m == nil {
		return avoidReasonStarting
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.avoidReason == "" && !m.majorityKnown {
		return avoidReasonStarting
	}
	return m.avoidReason
}

// updateMajorityKnown sets majorityKnown once this node knows the settings of a majority of the members, itself included. From then on, the
// node never reports avoidReasonStarting again. Call it only after comparing settings with the current members, so that peerCount is up to date.
func (m *settingsMonitor) updateMajorityKnown() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.majorityKnown = m.majorityKnown || 2*(len(m.lastKnown)+1) > m.peerCount+1
}

// reasonToAvoid returns why load balancers should avoid the node id, or "" if they need not. The reasons are that its authentication or RBAC settings
// differ from the majority's, or that it lacks JWT issuer keys that another member has. others has each other member's last known settings.
func reasonToAvoid(id string, own nodeSettings, others map[string]nodeSettings) string {
	all := maps.Clone(others)
	all[id] = own
	for _, d := range differences(all) {
		if largestGroup := d.Groups[0]; d.Access && 2*len(largestGroup) > len(all) && !slices.Contains(largestGroup, id) {
			return avoidReasonSettingsDiffer
		}
	}
	for url, hasKeys := range own.IssuerKeys {
		if !hasKeys && anyHasKeys(others, url) {
			return avoidReasonKeysMissing
		}
	}
	return ""
}

// peerMayHaveKeys reports whether another member may have loaded the signing keys of the JWT issuer at url.
func (m *settingsMonitor) peerMayHaveKeys(url string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return !m.majorityKnown || anyHasKeys(m.lastKnown, url)
}

// anyHasKeys reports whether any node has the signing keys of the JWT issuer at url.
func anyHasKeys(nodes map[string]nodeSettings, url string) bool {
	for _, node := range nodes {
		if node.IssuerKeys[url] {
			return true
		}
	}
	return false
}

package testbed

import (
	"fmt"
	"slices"

	"github.com/leasehold/leasehold/jepsen/nemesis"
)

// ParseMode returns the mode with that name.
//
// Deprecated: convert the name to a Mode. Open checks it.
func ParseMode(name string) (Mode, error) {
	if !slices.Contains([]Mode{Auto, Root, UserNS, Proxy}, Mode(name)) {
		return "", fmt.Errorf("unknown mode %q; must be auto, root, userns or proxy", name)
	}
	return Mode(name), nil
}

// CA returns the authority of the nodes' certificates, as PEM.
//
// Deprecated: read CAFile.
func (t *Testbed) CA() []byte { return slices.Clone(t.clientCA.pem) }

// Refresh makes the next requests to the nodes use new connections.
//
// Deprecated: call CloseIdleConnections of each node's Client.
func (t *Testbed) Refresh(nodes ...string) {
	for _, name := range nodes {
		if n := t.nodes[name]; n != nil {
			n.client.CloseIdleConnections()
		}
	}
}

// Exchange makes the node run the other of the two versions from its next start on, and returns that version.
//
// Deprecated: use Upgrade. A former version may refuse the files of a later one.
func (t *Testbed) Exchange(name string) (version string, err error) {
	if err := t.Supports(nemesis.CanExchange); err != nil {
		return "", err
	}
	back := false
	err = t.withNode("switch the version of", name, func(n *node) error {
		if back = n.binary != t.options.Former; back {
			n.binary = t.options.Former
		}
		return nil
	})
	switch {
	case err != nil:
		return "", err
	case back:
		return t.versions[t.options.Former], nil
	}
	return t.Upgrade(name)
}

package testbed

import (
	"cmp"
	"fmt"
	"os"
)

// Mode is the way in which nodes are separated from each other.
type Mode string

const (
	// Auto is the strongest of the other modes that this machine and this user allow.
	Auto Mode = "auto"
	// Root gives each node its own network namespace and a small filesystem. The harness can lose packets, and data as in a power loss.
	Root Mode = "root"
	// UserNS has the same network, but in a user namespace, which needs no root. Disks are plain directories.
	UserNS Mode = "userns"
	// Proxy runs all nodes on 127.0.0.1. Their connections with each other and with clients pass through the harness.
	Proxy Mode = "proxy"
)

// resolve returns the mode to use, which for Auto is the strongest that Enter has made possible, and why no stronger one is.
func (m Mode) resolve() (mode Mode, why string, err error) {
	const outside = "the harness was not started in its own Linux namespaces"
	why = os.Getenv(whyVariable)
	switch {
	case m == Auto && inside() == "":
		return Proxy, cmp.Or(why, outside), nil
	case m == Auto:
		return inside(), why, nil
	case m == Proxy || m == inside():
		return m, "", nil
	case m == Root || m == UserNS:
		return "", "", fmt.Errorf("cannot use --mode %s: %s; %s", m, outside, why)
	}
	return "", "", fmt.Errorf("unknown mode %q; must be auto, root, userns or proxy", m)
}

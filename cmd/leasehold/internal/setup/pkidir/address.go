package pkidir

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"
)

// The usual ports. A node's peer and etcd ports keep their distance from its API port.
const (
	apiPort       = 7443
	proxyPort     = 7493
	etcdProxyPort = 7642
	peerOffset    = 100
	etcdOffset    = 200
	firstFreePort = 1024 // a lower one needs a capability, which the package's services lack
)

// Address is a DNS name in lower case or an IP address in its shortest form, with a port. It needs no quoting in YAML's double quotes
// or in a shell's.
type Address struct {
	host string
	port int
}

// sshUser matches the user names that need no quoting in a shell, and that ssh cannot take for an option.
var sshUser = regexp.MustCompile(`^[A-Za-z0-9_][A-Za-z0-9_.@-]*$`)

// parseHost reads a node's address, which may follow USER@. As in ssh, the last @ counts.
func parseHost(text string) (user string, at Address, err error) {
	if i := strings.LastIndex(text, "@"); i >= 0 {
		if user, text = text[:i], text[i+1:]; !sshUser.MatchString(user) {
			return "", at, errSSHUser(user)
		}
	}
	at, err = parseAddress(text, apiPort)
	return user, at, err
}

func errSSHUser(user string) error {
	return fmt.Errorf("invalid SSH user %q: must start with a letter, digit or '_', and contain only letters, digits, '_', '.', '-' and '@'", user)
}

// parseAddress reads HOST, HOST:PORT, an IPv6 address, or [IPv6]:PORT.
func parseAddress(text string, usualPort int) (Address, error) {
	a := Address{host: text, port: usualPort}
	if strings.ContainsAny(text, "/@,") {
		return a, fmt.Errorf("invalid host %q: must be a single HOST or HOST:PORT, not a URL or a list", text)
	}
	if host, port, err := net.SplitHostPort(text); err == nil {
		number, err := strconv.ParseUint(port, 10, 16)
		if err != nil || number == 0 {
			return a, fmt.Errorf("invalid host %q: the port must be between 1 and 65535", text)
		}
		a = Address{host, int(number)}
	} else if strings.HasPrefix(text, "[") && strings.HasSuffix(text, "]") {
		a.host = text[1 : len(text)-1]
	}
	if ip, err := netip.ParseAddr(a.host); err == nil {
		if ip = ip.Unmap(); ip.IsUnspecified() || ip.IsMulticast() || ip.Zone() != "" {
			return a, fmt.Errorf("invalid host %q: must be a unicast address that other hosts can connect to, without an IPv6 zone", text)
		}
		a.host = ip.String()
		return a, nil
	}
	a.host = strings.TrimSuffix(strings.ToLower(a.host), ".")
	labels := strings.Split(a.host, ".")
	tooLong := slices.ContainsFunc(labels, func(label string) bool { return len(label) > validation.DNS1123LabelMaxLength })
	if tooLong || len(validation.IsDNS1123Subdomain(a.host)) > 0 || strings.Trim(labels[len(labels)-1], "0123456789") == "" {
		return a, fmt.Errorf("invalid host %q: must be a DNS name or an IP address", text)
	}
	return a, nil
}

func (a Address) String() string { return net.JoinHostPort(a.host, strconv.Itoa(a.port)) }

func (a Address) URL() string { return "https://" + a.String() }

func (a Address) plus(offset int) Address { return Address{a.host, a.port + offset} }

func (a Address) loopback() bool { return a.host == "localhost" || net.ParseIP(a.host).IsLoopback() }

// sameHost reports whether two addresses are known to be of one host without a lookup.
func (a Address) sameHost(other Address) bool {
	return a.host == other.host || min(a.host, other.host) == "127.0.0.1" && max(a.host, other.host) == "localhost"
}

// listener returns where a server for this address listens. To Go, 0.0.0.0 includes IPv6.
func (a Address) listener() Address {
	if a.loopback() {
		return a
	}
	return Address{"0.0.0.0", a.port}
}

// MarshalText implements encoding.TextMarshaler.
func (a Address) MarshalText() ([]byte, error) { return []byte(a.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (a *Address) UnmarshalText(text []byte) (err error) {
	if *a, err = parseAddress(string(text), 0); err == nil && a.port == 0 {
		err = errors.New(a.host + " has no port")
	}
	return err
}

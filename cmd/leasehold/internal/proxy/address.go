package proxy

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"strconv"
	"strings"
)

// hostName is wider than RFC 1123, because resolvers also accept underscores and a trailing dot.
var hostName = regexp.MustCompile(`^[\w-]+(\.[\w-]+)*\.?$`)

// checkBackend rejects an address that could never pass a health check. It does not resolve a name, which may not exist yet.
func checkBackend(address string) error {
	host, port, err := splitAddress(address)
	if err != nil {
		return err
	}
	ip, ipErr := netip.ParseAddr(host)
	switch {
	case host == "":
		return errors.New("the host is missing")
	case ip.Zone() != "":
		return errors.New("IPv6 zones are not supported")
	case strings.HasPrefix(address, "[") && !ip.Is6():
		return errors.New("only an IPv6 address may be in brackets")
	case ipErr != nil && (!hostName.MatchString(host) || strings.Trim(host, "0123456789.") == ""):
		return fmt.Errorf("%q is not a host name or an IP address", host)
	}
	return checkPort(port)
}

// checkListen checks the form of a flag's listen address. It leaves the host to net.Listen, and allows port 0 and service names.
func checkListen(flag, address string) error {
	_, port, err := splitAddress(address)
	if err == nil {
		if _, unknown := net.LookupPort("tcp", port); unknown != nil {
			err = checkPort(port)
		}
	}
	if err != nil {
		return fmt.Errorf("%s: invalid address %q: %w", flag, address, err)
	}
	return nil
}

func splitAddress(address string) (host, port string, err error) {
	host, port, err = net.SplitHostPort(address)
	switch {
	case strings.Contains(address, "://"):
		return "", "", errors.New("must be HOST:PORT, not a URL")
	case err != nil && strings.Count(address, ":") > 1:
		return "", "", errors.New("must be HOST:PORT; separate addresses with commas, and put an IPv6 address in brackets")
	case err != nil, port == "":
		return "", "", errors.New("must be HOST:PORT")
	}
	return host, port, nil
}

func checkPort(port string) error {
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return fmt.Errorf("%q is not a port from 1 to 65535", port)
	}
	return nil
}

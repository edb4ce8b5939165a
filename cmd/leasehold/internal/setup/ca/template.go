package ca

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"
)

// Person is the user and the groups of a client certificate.
type Person struct {
	User   string
	Groups []string
	Locks  []string // groups of locks
}

func (p *Person) Validate() error {
	switch {
	case p.User == "":
		return errors.New("--user is required")
	case slices.Contains(p.Groups, ""):
		return errors.New("--group must not be empty")
	}
	return nil
}

func (p *Person) Template() x509.Certificate {
	return x509.Certificate{
		Subject:     pkix.Name{CommonName: p.User, Organization: slices.Concat(p.Groups, p.Locks)},
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
}

// FileName returns the user's name, or an error if it cannot be a file name.
func (p *Person) FileName() (string, error) {
	if strings.ContainsAny(p.User, "/\x00") || strings.HasPrefix(p.User, ".") {
		return "", fmt.Errorf("--out is required, because the user name %q cannot be used as a file name", p.User)
	}
	return p.User, nil
}

// AdminTemplate returns the administrator's client certificate. As in kube-apiserver, the common name is the user and the
// organizations are the groups.
func AdminTemplate() x509.Certificate {
	return x509.Certificate{
		Subject:     pkix.Name{CommonName: "admin", Organization: []string{"system:masters"}},
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
}

func ServerTemplate(id string) x509.Certificate {
	return x509.Certificate{
		Subject:     pkix.Name{CommonName: id},
		DNSNames:    []string{"localhost"},
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1), net.IPv6loopback},
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
}

func PeerTemplate(id string) x509.Certificate {
	return x509.Certificate{
		Subject:     pkix.Name{CommonName: id},
		DNSNames:    []string{id},
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
}

// NodeTemplates returns the templates of a node's server and peer certificates. names may be empty if there is a former
// certificate.
func NodeTemplates(id string, names []string, former *x509.Certificate) (server, peer x509.Certificate, err error) {
	if len(validation.IsDNS1123Subdomain(id)) > 0 {
		return server, peer, fmt.Errorf("--id: %q is invalid: must be a DNS name of lowercase letters, digits, '-' and '.'", id)
	}
	if len(names) == 0 && former == nil {
		return server, peer, errors.New("--name is required: specify each DNS name or IP address that clients use to reach the node")
	}
	server = ServerTemplate(id)
	for _, name := range names {
		if ip := net.ParseIP(name); ip != nil {
			if !slices.ContainsFunc(server.IPAddresses, ip.Equal) {
				server.IPAddresses = append(server.IPAddresses, ip)
			}
			continue
		}
		if len(validation.IsDNS1123Subdomain(name)) > 0 && len(validation.IsWildcardDNS1123Subdomain(name)) > 0 {
			return server, peer, fmt.Errorf("--name: %q is invalid: must be a lowercase DNS name or an IP address", name)
		}
		if !slices.Contains(server.DNSNames, name) {
			server.DNSNames = append(server.DNSNames, name)
		}
	}
	return server, PeerTemplate(id), nil
}

// EtcdClientName is the common name of kube-apiserver's client certificate for etcd, as kubeadm chooses it.
const EtcdClientName = "kube-apiserver-etcd-client"

package ca

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
	"time"

	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/leasehold/leasehold/cmd/internal/certfile"
	"github.com/leasehold/leasehold/cmd/internal/kubeconfig"
	"github.com/leasehold/leasehold/cmd/internal/printable"
	"github.com/leasehold/leasehold/cmd/internal/smallfile"
)

// A certificate that replaces another keeps the server's names, the user's groups and the number of days, unless a flag says otherwise.

// Replaced returns the certificate in a file that --force replaces, nil if there is none. It prints to out if a file holds no
// certificate.
func (p *Place) Replaced(path string, out io.Writer) *x509.Certificate {
	if !p.Force {
		return nil
	}
	data, err := smallfile.Read(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for block, rest := pem.Decode(data); block != nil; block, rest = pem.Decode(rest) {
		if former, err := x509.ParseCertificate(block.Bytes); err == nil {
			return former // the first is the holder's own
		}
	}
	fmt.Fprintf(out, "warning: %s contains no certificate, so the new certificate cannot keep the previous names, groups and validity\n", path)
	return nil
}

// Lifetime returns --days if it is given, or else the days of the former certificate, as far as the authority is valid.
func (p *Place) Lifetime(former *x509.Certificate, authorityEnds, now time.Time) int {
	if former == nil || p.Given("days") {
		return p.Days
	}
	kept := int(former.NotAfter.Sub(former.NotBefore) / Day)
	return max(1, min(kept, max(p.Days, int(authorityEnds.Sub(now)/Day))))
}

// KeepNames adds the names and addresses of a former certificate that the template lacks, and returns them.
func KeepNames(template, former *x509.Certificate) (kept []string) {
	if former == nil {
		return nil
	}
	for _, name := range former.DNSNames {
		if !slices.ContainsFunc(template.DNSNames, func(other string) bool { return strings.EqualFold(name, other) }) {
			template.DNSNames = append(template.DNSNames, name)
			kept = append(kept, name)
		}
	}
	for _, ip := range former.IPAddresses {
		if !slices.ContainsFunc(template.IPAddresses, ip.Equal) {
			template.IPAddresses = append(template.IPAddresses, ip)
			kept = append(kept, ip.String())
		}
	}
	return kept
}

// TellNames prints the names of a server's certificate, and which of them were kept from the former one.
func TellNames(out io.Writer, path string, cert *x509.Certificate, kept []string) {
	fmt.Fprintf(out, "%s is valid for %s\n", path, strings.Join(printable.Fields(certfile.Names(cert)), ", "))
	if len(kept) > 0 {
		fmt.Fprintf(out, "kept the names of the previous certificate: %s (use --keep-names=false to drop them)\n", strings.Join(printable.Fields(kept), ", "))
	}
}

// ServersIn returns the contexts of a user, the current one first.
func ServersIn(file *api.Config, user string) (servers []kubeconfig.Server) {
	for name, context := range file.Contexts {
		if cluster := file.Clusters[context.Cluster]; cluster != nil && context.AuthInfo == user {
			servers = append(servers, kubeconfig.Server{Name: name, URL: cluster.Server})
		}
	}
	slices.SortFunc(servers, func(a, b kubeconfig.Server) int { return compareContexts(file, a.Name, b.Name) })
	return servers
}

// compareContexts puts the current context first, the nodes last, and node-10 after node-9.
func compareContexts(file *api.Config, a, b string) int {
	switch {
	case a == file.CurrentContext:
		return -1
	case b == file.CurrentContext:
		return 1
	case kubeconfig.IsNode(a) != kubeconfig.IsNode(b):
		if kubeconfig.IsNode(a) {
			return 1
		}
		return -1
	case len(a) != len(b):
		return len(a) - len(b)
	}
	return strings.Compare(a, b)
}

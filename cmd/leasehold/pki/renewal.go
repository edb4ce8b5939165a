package pki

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

	"github.com/leasehold/leasehold/cmd/leasehold/internal/printable"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/smallfile"
	"github.com/leasehold/leasehold/cmd/leasehold/kubeconfig"
	"github.com/leasehold/leasehold/httpapi/auth/rbac"
)

// A certificate that replaces another keeps the server's names, the user's groups and the number of days, unless a flag says otherwise.

// replaced returns the certificate in a file that --force replaces, nil if there is none. It prints to out if a file holds no
// certificate.
func (p *pkiPlace) replaced(path string, out io.Writer) *x509.Certificate {
	if !p.force {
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
	fmt.Fprintf(out, "warning: %s contains no certificate, so its previous settings cannot be kept\n", path)
	return nil
}

// lifetime returns --days if it is given, or else the days of the former certificate, as far as the authority is valid.
func (p *pkiPlace) lifetime(former *x509.Certificate, authorityEnds, now time.Time) int {
	if former == nil || p.flags.Changed("days") {
		return p.days
	}
	kept := int(former.NotAfter.Sub(former.NotBefore) / day)
	return max(1, min(kept, max(p.days, int(authorityEnds.Sub(now)/day))))
}

// keepNames adds the names and addresses of a former certificate that the template lacks, and returns them.
func keepNames(template, former *x509.Certificate) (kept []string) {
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

// tellNames prints the names of a server's certificate, and which of them were kept from the former one.
func tellNames(out io.Writer, path string, cert *x509.Certificate, kept []string) {
	fmt.Fprintf(out, "%s is valid for %s\n", path, strings.Join(printable.Fields(Names(cert)), ", "))
	if len(kept) > 0 {
		fmt.Fprintf(out, "kept the names of the previous certificate: %s (use --keep-names=false to drop them)\n", strings.Join(printable.Fields(kept), ", "))
	}
}

// keepGroups gives a user without --group the groups of the former certificate, if the same authority signed that for the same user.
func (p *person) keepGroups(former *x509.Certificate, by *Authority, out io.Writer) {
	if len(p.groups) > 0 || former == nil || former.Subject.CommonName != p.user {
		return
	}
	kept := slices.DeleteFunc(slices.Clone(former.Subject.Organization), func(group string) bool {
		return len(p.locks) > 0 && strings.HasPrefix(group, rbac.LockGroupPrefix)
	})
	if len(kept) == 0 {
		return
	}
	groups := strings.Join(kept, ", ")
	if former.CheckSignatureFrom(by.cert) != nil {
		fmt.Fprintf(out, "warning: dropped the groups %s, because another CA signed the previous certificate; specify --group or --lock again\n", printable.Line(groups))
		return
	}
	p.groups = kept
	fmt.Fprintf(out, "kept the groups of the previous certificate: %s (use --lock or --group to change them)\n", printable.Line(groups))
}

// formerKubeconfig holds a user's certificate and servers in a kubeconfig that is replaced.
type formerKubeconfig struct {
	cert      *x509.Certificate
	servers   []kubeconfig.Server // the current context first
	namespace string              // of the current context
}

// replacedKubeconfig returns the user's certificate and servers in a kubeconfig that --force replaces.
func (p *pkiPlace) replacedKubeconfig(path, user string) (former formerKubeconfig) {
	if !p.force {
		return former
	}
	file, err := kubeconfig.ReadFile(path)
	if err != nil {
		return former
	}
	if info := file.AuthInfos[user]; info != nil {
		if block, _ := pem.Decode(info.ClientCertificateData); block != nil {
			former.cert, _ = x509.ParseCertificate(block.Bytes) // nil if it is no certificate
		}
	}
	for name, context := range file.Contexts {
		if cluster := file.Clusters[context.Cluster]; cluster != nil && context.AuthInfo == user {
			former.servers = append(former.servers, kubeconfig.Server{Name: name, URL: cluster.Server})
			if name == file.CurrentContext {
				former.namespace = context.Namespace
			}
		}
	}
	slices.SortFunc(former.servers, func(a, b kubeconfig.Server) int { return compareContexts(file, a.Name, b.Name) })
	return former
}

// compareContexts puts the current context first, and node-10 after node-9.
func compareContexts(file *api.Config, a, b string) int {
	switch {
	case a == file.CurrentContext:
		return -1
	case b == file.CurrentContext:
		return 1
	case len(a) != len(b):
		return len(a) - len(b)
	}
	return strings.Compare(a, b)
}

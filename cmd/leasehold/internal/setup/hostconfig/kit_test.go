package hostconfig

import (
	"crypto/x509"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/kubeconfig"
	"github.com/leasehold/leasehold/cmd/internal/revocation"
	"github.com/leasehold/leasehold/cmd/internal/testkit/commandtest"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/proxy"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/serve"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/bundle"
)

var program = commandtest.Of(setup.Command, setup.InitCommand, setup.KubeconfigCommand, func() *cobra.Command {
	checks := Checks{Node: serve.CheckFile, NodeOnHost: serve.CheckFileOnHost, Proxy: proxy.Command}
	config := setup.ConfigCommand(checks.Anywhere)
	config.AddCommand(InstallCommand(checks), ExportCommand())
	return config
})

var sites, _ = filepath.Abs("../../../testdata/sites")

// site is the working directory of init. The root of host a is its subdirectory a.
type site struct{ *testing.T }

func newSite(t *testing.T) site {
	t.Chdir(t.TempDir())
	s := site{t}
	s.run("init a b c")
	s.install(".tar", "abc")
	return s
}

// recordedSite returns a site from testdata whose bundles were unpacked with tar.
func recordedSite(t *testing.T, name string) site {
	t.Chdir(t.TempDir())
	s := site{t}
	s.sh(`tar -xzf "$0"; for f in ?.tar; do mkdir -p ${f%.tar}/etc; tar -C ${f%.tar}/etc -xf $f; done`, filepath.Join(sites, name+".tar.gz"))
	return s
}

func (s site) run(line string) string {
	s.Helper()
	return program.MustRun(s.T, strings.Fields(line)...)
}

// refuses checks that a command fails and changes no file.
func (s site) refuses(line, message string) {
	s.Helper()
	const all = "find . -type f -exec cksum {} + | sort"
	before := s.sh(all)
	_, err := program.Run(s.T, strings.Fields(line)...)
	require.ErrorContains(s, err, message, line)
	require.Equal(s, before, s.sh(all), line)
}

func (s site) sh(script string, args ...string) string {
	s.Helper()
	out, err := exec.Command("sh", append([]string{"-ec", script}, args...)...).CombinedOutput()
	require.NoError(s, err, "%s\n%s", script, out)
	return string(out)
}

// add appends a line to a file.
func (s site) add(path, line string) {
	s.sh(`mkdir -p "$(dirname "$0")"; printf '%s\n' "$1" >>"$0"`, path, line)
}

// edit appends a line to a file in /etc/leasehold of each host.
func (s site) edit(hosts, name, line string) {
	for _, host := range hosts {
		s.add(string(host)+"/etc/leasehold/"+name, line)
	}
}

func (s site) read(host, name string) string {
	s.Helper()
	data, err := os.ReadFile(filepath.Join(host, "etc/leasehold", name))
	require.NoError(s, err)
	return string(data)
}

// install takes one letter for each host.
func (s site) install(kind, hosts string) (out string) {
	s.Helper()
	for _, host := range hosts {
		out += s.run("config install --root " + string(host) + " " + string(host) + kind)
	}
	return out
}

func (s site) deliver(command string) string {
	s.Helper()
	s.run(command)
	return s.install(".bundle", "abc")
}

// adopt exports the hosts, and returns the command that adopts the results.
func (s site) adopt(hosts string) string {
	s.Helper()
	command := "config adopt"
	for _, host := range hosts {
		require.NoError(s, os.WriteFile(string(host)+".json", []byte(s.run("config export --root "+string(host))), 0o600))
		command += " " + string(host) + ".json"
	}
	return command
}

func (s site) revoked(host string) *revocation.List {
	list, err := revocation.Parse([]byte(s.read(host, "revoked.txt")))
	require.NoError(s, err)
	return list
}

// client returns the certificates and the CAs of a kubeconfig, in PEM.
func (s site) client(path string) (cert, cas []byte) {
	s.Helper()
	file, err := kubeconfig.ReadFile(path)
	require.NoError(s, err)
	return file.AuthInfos[file.Contexts["cluster"].AuthInfo].ClientCertificateData, file.Clusters[file.Contexts["cluster"].Cluster].CertificateAuthorityData
}

func (s site) chain(path string) []*x509.Certificate {
	s.Helper()
	cert, _ := s.client(path)
	return bundle.Certificates(cert)
}

func binding(user string) string {
	return `{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: ` + user +
		`}, roleRef: {kind: ClusterRole, name: edit}, subjects: [{kind: User, name: ` + user + `}]}`
}

const token = "0123456789abcdef,app,1"

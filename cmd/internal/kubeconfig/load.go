package kubeconfig

import (
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"
	"k8s.io/client-go/util/cert"

	"github.com/leasehold/leasehold/cmd/internal/ignored"
	"github.com/leasehold/leasehold/cmd/internal/smallfile"
)

// DevFile is the file that leasehold dev writes, relative to the working directory.
const DevFile = ".leasehold/kubeconfig"

// DefaultHelp ends the help text of a --kubeconfig flag.
const DefaultHelp = "(default the files in KUBECONFIG, else " + DevFile + ", else ~/.kube/config)"

// Config is the merged content of one or more kubeconfig files.
type Config struct {
	inspectable
	merged api.Config
	source string // the files, for errors
	files  []string
	rules  *clientcmd.ClientConfigLoadingRules

	conflicts map[string]error // by context; see merge
}

// inspectable lets ignored.Warning read a Config, and exports nothing.
type inspectable = ignored.Source

// ErrNone means that there is no kubeconfig to read.
var ErrNone = errors.New("no kubeconfig found")

// Load reads the file at path. For "" it reads the files in KUBECONFIG, or else DevFile, or else ~/.kube/config.
func Load(path string) (*Config, error) {
	rules := clientcmd.NewDefaultClientConfigLoadingRules()
	rules.ExplicitPath = path
	implicit := path == "" && os.Getenv(clientcmd.RecommendedConfigPathEnvVar) == "" && exists(DevFile)
	if implicit {
		rules.ExplicitPath = DevFile
	}
	files := present(rules.GetLoadingPrecedence())
	if len(files) == 0 && path == "" {
		return nil, fmt.Errorf("%w: %s", ErrNone, looked(rules))
	}
	if path != "" {
		files = []string{path}
	}
	merged, conflicts, err := merge(files)
	if err != nil {
		return nil, err
	}
	if implicit {
		if err := checkImplicit(merged); err != nil {
			return nil, fmt.Errorf("%s: %w", DevFile, err)
		}
	}
	return &Config{
		inspectable: ignored.SourceOf(merged),
		merged:      *merged,
		source:      strings.Join(files, ", "),
		files:       files,
		rules:       rules,
		conflicts:   conflicts,
	}, nil
}

// New returns a Config that was not read from a kubeconfig file. source must be the LocationOfOrigin of its contexts.
func New(config api.Config, source string) *Config {
	return &Config{inspectable: ignored.SourceOf(&config), merged: config, source: source, rules: &clientcmd.ClientConfigLoadingRules{}}
}

// Trusts reports whether the current context verifies its server with a CA in that file. It runs no credential plugin.
func (c *Config) Trusts(caFile string) bool {
	context := c.merged.Contexts[c.merged.CurrentContext]
	if context == nil || c.merged.Clusters[context.Cluster] == nil {
		return false
	}
	cluster := c.merged.Clusters[context.Cluster]
	data := cluster.CertificateAuthorityData
	if len(data) == 0 {
		data, _ = smallfile.Read(cluster.CertificateAuthority) // a file that cannot be read has no CA
	}
	trusted, _ := cert.ParseCertsPEM(data)
	data, _ = smallfile.Read(caFile)
	wanted, _ := cert.ParseCertsPEM(data)
	return slices.ContainsFunc(wanted, func(ca *x509.Certificate) bool { return slices.ContainsFunc(trusted, ca.Equal) })
}

// Source names the files that were read.
func (c *Config) Source() string { return c.source }

// Files returns the files on which a context depends: the kubeconfigs, and those that the context names. "" is the current context.
// Call it before Context, which replaces the path of a pipe by its content.
func (c *Config) Files(context string) []string {
	return slices.Concat(c.files, slices.DeleteFunc(namedFiles(&c.merged, context), func(path string) bool { return path == "" }))
}

// checkImplicit returns an error if DevFile names a program or a token file. The working directory may hold another user's files, and
// a file that the user did not name must neither run a program nor send a secret to a server.
func checkImplicit(config *api.Config) error {
	for name, user := range config.AuthInfos {
		if user.Exec != nil || user.AuthProvider != nil || user.TokenFile != "" {
			return fmt.Errorf("user %q has a credential plugin or a token file, so you must select this kubeconfig explicitly with --kubeconfig or KUBECONFIG", name)
		}
	}
	return nil
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

func present(paths []string) []string {
	var found []string
	for _, path := range paths {
		if path != "" && exists(path) {
			found = append(found, path)
		}
	}
	return found
}

// looked returns a text that says where Load searched for a kubeconfig.
func looked(rules *clientcmd.ClientConfigLoadingRules) string {
	paths := rules.Precedence
	if os.Getenv(clientcmd.RecommendedConfigPathEnvVar) == "" {
		paths = append(slices.Clone(paths), DevFile)
	}
	for _, path := range paths {
		switch _, err := os.Stat(path); {
		case err == nil || smallfile.Absent(path):
		case errors.Is(err, os.ErrNotExist):
			return fmt.Sprintf("%q is a symbolic link to a file that does not exist", path)
		default:
			return err.Error()
		}
	}
	if list := os.Getenv(clientcmd.RecommendedConfigPathEnvVar); list != "" {
		return fmt.Sprintf("KUBECONFIG is %q, but no such file exists", list)
	}
	return fmt.Sprintf("neither %s nor %s exists", DevFile, filepath.Join(rules.Precedence...))
}

package kubeconfig

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	_ "k8s.io/client-go/plugin/pkg/client/auth" // auth-provider, as in kubectl
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/transport"

	"github.com/leasehold/leasehold/cmd/internal/dial"
)

const (
	// connectTimeout is that of client-go.
	connectTimeout = 30 * time.Second
	// resolveTimeout allows for two unresponsive name servers, which cost 5 s each.
	resolveTimeout = 15 * time.Second
)

// Context is one way to reach a server as one user.
type Context struct {
	Name      string
	URL       string
	Namespace string // "" if the context names none
	Token     string // the bearer token, if it stands in the kubeconfig itself

	transport *transport.Config
	tls       *tls.Config // nil for the defaults of crypto/tls
	dialer    *dial.Dialer
}

// Context returns the context of that name, or the current one for "". It reads the files that the context names. If the user comes
// from an exec plugin, the plugin runs now: a person may have to sign in, which would use up the time of the first request.
func (c *Config) Context(name string) (Context, error) {
	name = cmp.Or(name, c.merged.CurrentContext)
	if len(c.merged.Contexts) == 0 {
		return Context{}, fmt.Errorf("%s has no contexts; name another kubeconfig with --kubeconfig. In a Pod, lock and leases use the service "+
			"account only if KUBECONFIG is unset and ~/.kube/config does not exist", c.source)
	}
	if name == "" {
		return Context{}, fmt.Errorf("%s has no current context; select one with --context", c.source)
	}
	if c.merged.Contexts[name] == nil {
		return Context{}, fmt.Errorf("%s has no context %q", c.source, name)
	}
	context, err := c.resolve(name)
	if err != nil {
		return Context{}, fmt.Errorf("%s: context %s: %w", c.merged.Contexts[name].LocationOfOrigin, name, err)
	}
	return context, nil
}

func (c *Config) resolve(name string) (Context, error) {
	if err := c.conflicts[name]; err != nil {
		return Context{}, err
	}
	if err := CheckFiles(&c.merged, name); err != nil {
		return Context{}, err
	}
	config, err := clientcmd.NewNonInteractiveClientConfig(c.merged, name, nil, c.rules).ClientConfig()
	if err != nil {
		return Context{}, err
	}
	return contextOf(name, c.merged.Contexts[name].Namespace, config)
}

// podNamespace is the file from which client-go reads a pod's namespace.
const podNamespace = "/var/run/secrets/kubernetes.io/serviceaccount/namespace"

// InCluster returns the context of a pod's service account. Outside a pod it fails with rest.ErrNotInCluster.
func InCluster() (Context, error) {
	config, err := rest.InClusterConfig()
	if err != nil {
		return Context{}, err
	}
	namespace, _ := os.ReadFile(podNamespace) // optional, as in kubectl
	return contextOf("in-cluster", cmp.Or(os.Getenv("POD_NAMESPACE"), strings.TrimSpace(string(namespace))), config)
}

func contextOf(name, namespace string, config *rest.Config) (context Context, err error) {
	context = Context{Name: name, URL: strings.TrimSuffix(config.Host, "/"), Namespace: namespace}
	if config.BearerTokenFile == "" {
		context.Token = config.BearerToken
	}
	if !strings.Contains(context.URL, "://") { // kubectl would speak HTTP without TLS, and send no credentials
		return Context{}, fmt.Errorf("server %q must start with https://", context.URL)
	}
	context.dialer = &dial.Dialer{Timeout: connectTimeout, Unverified: config.Insecure || !strings.HasPrefix(context.URL, "https://")}
	if config.ExecProvider != nil { // the plugin wraps it, to close the connections when its certificate changes
		config.Dial = context.dialer.DialContext
	}
	if context.transport, err = config.TransportConfig(); err != nil {
		return Context{}, err
	}
	if context.transport.HasCertCallback() {
		if _, err := context.transport.TLS.GetCertHolder.GetCert(); err != nil {
			return Context{}, fmt.Errorf("failed to get credentials: %w", err)
		}
	}
	context.tls, err = transport.TLSConfigFor(context.transport)
	return context, err
}

// Transport sets the context's proxy and TLS configuration in base, and returns a transport that adds the context's credentials.
// If base has no dialer, or the user comes from an exec plugin, it also sets the context's dialer, which remembers the server's addresses.
func (c Context) Transport(base *http.Transport) (http.RoundTripper, error) {
	base.TLSClientConfig = c.tls.Clone()
	base.Proxy = c.proxy
	if c.transport.DialHolder != nil {
		base.DialContext = c.transport.DialHolder.Dial
	}
	//lint:ignore SA1019 DialContext would override the caller's Dial
	if base.DialContext == nil && base.Dial == nil {
		base.DialContext = c.dialer.DialContext
	}
	return transport.HTTPWrappersForConfig(c.transport, base)
}

// Resolve waits until the context's dialer has the addresses of the server or its proxy, so that slow DNS does not use up the timeout of
// the first request. That request reports a failure.
func (c Context) Resolve(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, c.URL, nil)
	if err != nil {
		return
	}
	if proxy, err := c.proxy(request); err == nil {
		c.dialer.Resolve(ctx, cmp.Or(proxy, request.URL).Hostname())
	}
}

func (c Context) proxy(request *http.Request) (*url.URL, error) {
	if c.transport.Proxy != nil {
		return c.transport.Proxy(request)
	}
	return http.ProxyFromEnvironment(request)
}

// Certificate returns the user's client certificate, nil if there is none or a plugin has it.
func (c Context) Certificate() *x509.Certificate {
	block, _ := pem.Decode(c.transport.TLS.CertData)
	if block == nil {
		return nil
	}
	certificate, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return nil // connections fail with a better error
	}
	return certificate
}

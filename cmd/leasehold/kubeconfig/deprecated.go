package kubeconfig

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"os"
	"slices"
	"strings"

	"k8s.io/client-go/tools/clientcmd/api"
	clientcmd "k8s.io/client-go/tools/clientcmd/api/v1"
	"sigs.k8s.io/yaml"
)

// File is the content of one kubeconfig file.
//
// Deprecated: use Config.
type File struct {
	Current  string
	Contexts []Context // in the file's order
}

// Read reads a kubeconfig and the files that it names. It starts no plugin: each user must have a bearer token or a client certificate.
//
// Deprecated: use Load.
func Read(path string) (File, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return File{}, err
	}
	var raw clientcmd.Config // Config does not keep the order
	if err := yaml.Unmarshal(data, &raw); err != nil {
		return File{}, fmt.Errorf("%s: %w", path, err)
	}
	config, err := Load(path)
	if err != nil {
		return File{}, err
	}
	file := File{Current: raw.CurrentContext}
	for _, named := range raw.Contexts {
		user := cmp.Or(config.merged.AuthInfos[named.Context.AuthInfo], &api.AuthInfo{})
		if user.Exec != nil || user.AuthProvider != nil || user.Username != "" {
			return File{}, fmt.Errorf("%s: context %s: only bearer tokens and client certificates are supported", path, named.Name)
		}
		context, err := config.Context(named.Name)
		if err != nil {
			return File{}, err
		}
		if err := context.expose(user); err != nil {
			return File{}, fmt.Errorf("%s: context %s: %w", path, named.Name, err)
		}
		file.Contexts = append(file.Contexts, context)
	}
	return file, nil
}

// expose fills in Token and TLS. A token from a file wins.
func (c *Context) expose(user *api.AuthInfo) error {
	if c.Token = user.Token; user.TokenFile != "" {
		token, err := os.ReadFile(user.TokenFile)
		if err != nil {
			return err
		}
		c.Token = strings.TrimSpace(string(token))
	}
	c.TLS = cmp.Or(c.tls.Clone(), &tls.Config{MinVersion: tls.VersionTLS12})
	if c.TLS.GetClientCertificate == nil {
		return nil
	}
	certificate, err := c.TLS.GetClientCertificate(&tls.CertificateRequestInfo{})
	if err == nil {
		c.TLS.Certificates, c.TLS.GetClientCertificate = []tls.Certificate{*certificate}, nil
	}
	return err
}

// Context returns the context of that name, or the current one for "".
func (f File) Context(name string) (Context, error) {
	name = cmp.Or(name, f.Current)
	for _, context := range f.Contexts {
		if context.Name == name {
			return context, nil
		}
	}
	return Context{}, fmt.Errorf("kubeconfig has no context %q", name)
}

// Nodes returns the contexts named node-*.
func (f File) Nodes() []Context {
	return slices.DeleteFunc(slices.Clone(f.Contexts), func(c Context) bool { return !strings.HasPrefix(c.Name, nodePrefix) })
}

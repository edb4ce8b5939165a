package kubeconfig

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"os"
	"slices"
	"strings"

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
		if user := config.merged.AuthInfos[named.Context.AuthInfo]; user != nil && (user.Exec != nil || user.AuthProvider != nil || user.Username != "") {
			return File{}, fmt.Errorf("%s: context %s: only bearer tokens and client certificates are understood", path, named.Name)
		}
		context, err := config.Context(named.Name)
		if err != nil {
			return File{}, err
		}
		context.Token = strings.TrimSpace(context.transport.BearerToken) // also one from a file
		context.TLS = cmp.Or(context.tls.Clone(), &tls.Config{MinVersion: tls.VersionTLS12})
		file.Contexts = append(file.Contexts, context)
	}
	return file, nil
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

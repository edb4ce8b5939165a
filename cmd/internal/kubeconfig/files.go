package kubeconfig

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"reflect"
	"slices"

	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/leasehold/leasehold/cmd/internal/smallfile"
	"github.com/leasehold/leasehold/httpapi/textfile"
)

// mostMarks bounds the characters that can begin a value of YAML, because the parser takes hundreds of bytes for each value. A
// cluster with its user and context has fewer than a hundred.
const mostMarks = 500_000

// ReadFile reads one kubeconfig, and makes the paths in it absolute. Unlike client-go's loader it refuses a huge file.
func ReadFile(path string) (*api.Config, error) {
	data, err := smallfile.ReadUpTo(path, smallfile.BundleLimit)
	if err != nil {
		return nil, err
	}
	config, err := Parse(path, data)
	if err != nil {
		return nil, fmt.Errorf("error loading config file %q: %w", path, err)
	}
	return config, nil
}

// Parse is ReadFile for the content of the file at path.
func Parse(path string, data []byte) (*api.Config, error) {
	config, err := Decode(data)
	if err != nil {
		return nil, err
	}
	for _, cluster := range config.Clusters {
		cluster.LocationOfOrigin = path
	}
	for _, user := range config.AuthInfos {
		user.LocationOfOrigin = path
	}
	for _, context := range config.Contexts {
		context.LocationOfOrigin = path
	}
	return config, clientcmd.ResolveLocalPaths(config)
}

// Decode parses a kubeconfig and leaves its paths as they are. It rejects what client-go would silently drop: duplicate
// keys, further documents, and the text after a misindented line.
func Decode(data []byte) (*api.Config, error) {
	marks := 0
	for _, mark := range []string{",", ":", "[", "{", "-", "?"} {
		marks += bytes.Count(data, []byte(mark))
	}
	if marks > mostMarks {
		return nil, errors.New("the file has too many YAML values to be a kubeconfig")
	}
	documents, err := textfile.Documents(data)
	switch {
	case err != nil:
		return nil, err
	case len(documents) == 0:
		return api.NewConfig(), nil
	case len(documents) > 1:
		return nil, fmt.Errorf("line %d: found a second document, but only one is allowed", documents[1].Line)
	}
	return clientcmd.Load(documents[0].JSON)
}

// merge reads files as kubectl does: the first that has a name or a current context wins. conflicts has an error for
// each context that would thereby get another server or user than in its own file.
func merge(files []string) (merged *api.Config, conflicts map[string]error, err error) {
	merged = api.NewConfig()
	conflicts = map[string]error{}
	for _, file := range files {
		config, err := ReadFile(file)
		if err != nil {
			return nil, nil, err
		}
		for name, context := range config.Contexts {
			if merged.Contexts[name] == nil {
				conflicts[name] = checkNotHidden(context, config, merged)
			}
		}
		merged.CurrentContext = cmp.Or(merged.CurrentContext, config.CurrentContext)
		addMissing(merged.Clusters, config.Clusters)
		addMissing(merged.AuthInfos, config.AuthInfos)
		addMissing(merged.Contexts, config.Contexts)
	}
	return merged, conflicts, nil
}

// checkNotHidden returns an error if earlier files replace the cluster or user of a context by a different one.
func checkNotHidden(context *api.Context, own, earlier *api.Config) error {
	const problem = "%s has a different %s that is also named %q, so this context could reach the wrong cluster\n" +
		"select one file with --kubeconfig, or rename the entry. For a file from v0.7.0 or earlier, run `leasehold kubeconfig --force`"
	if first, hidden := earlier.Clusters[context.Cluster], own.Clusters[context.Cluster]; first != nil && hidden != nil {
		same := *hidden
		same.LocationOfOrigin = first.LocationOfOrigin
		if !reflect.DeepEqual(*first, same) {
			return fmt.Errorf(problem, first.LocationOfOrigin, "cluster", context.Cluster)
		}
	}
	if first, hidden := earlier.AuthInfos[context.AuthInfo], own.AuthInfos[context.AuthInfo]; first != nil && hidden != nil {
		same := *hidden
		same.LocationOfOrigin = first.LocationOfOrigin
		if !reflect.DeepEqual(*first, same) {
			return fmt.Errorf(problem, first.LocationOfOrigin, "user", context.AuthInfo)
		}
	}
	return nil
}

func addMissing[V any](to, from map[string]*V) {
	for name, entry := range from {
		to[name] = cmp.Or(to[name], entry)
	}
}

// CheckFiles returns an error if a file that a context names is too large: client-go would read it whole. A pipe can be read only once,
// so its content replaces its path in config. The name "" means the current context.
func CheckFiles(config *api.Config, name string) error {
	paths := namedFiles(config, name)
	for i, path := range paths {
		info, err := os.Stat(path)
		if err != nil || slices.Contains(paths[:i], path) {
			continue // client-go reports a missing file
		}
		data, err := smallfile.ReadUpTo(path, smallfile.BundleLimit)
		if err != nil && !errors.Is(err, fs.ErrPermission) {
			return err
		}
		if err == nil && !info.Mode().IsRegular() {
			inline(config, path, data)
		}
	}
	return nil
}

// namedFiles returns the paths in a context's cluster and user, also the empty ones.
func namedFiles(config *api.Config, name string) (paths []string) {
	context := config.Contexts[cmp.Or(name, config.CurrentContext)]
	if context == nil {
		return nil
	}
	if cluster := config.Clusters[context.Cluster]; cluster != nil {
		paths = append(paths, cluster.CertificateAuthority)
	}
	if user := config.AuthInfos[context.AuthInfo]; user != nil {
		paths = append(paths, user.ClientCertificate, user.ClientKey, user.TokenFile)
	}
	return paths
}

func inline(config *api.Config, path string, data []byte) {
	for _, cluster := range config.Clusters {
		if cluster.CertificateAuthority == path {
			cluster.CertificateAuthority, cluster.CertificateAuthorityData = "", data
		}
	}
	for _, user := range config.AuthInfos {
		if user.ClientCertificate == path {
			user.ClientCertificate, user.ClientCertificateData = "", data
		}
		if user.ClientKey == path {
			user.ClientKey, user.ClientKeyData = "", data
		}
		if user.TokenFile == path {
			user.TokenFile, user.Token = "", string(bytes.TrimSpace(data))
		}
	}
}

package kubeconfig

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"regexp"
	"slices"

	"k8s.io/client-go/tools/clientcmd/api"
)

// When kubeconfigs are merged, the first entry of each name wins. So the names of generated cluster and user entries
// end in a suffix that differs between clusters: the context node-2 uses node-2-1a2b3c4d and admin-1a2b3c4d. The suffix
// is a hash of the file's servers and CAs, so cluster entries of the same name are equal, and a renewal keeps it.

// generatedName matches the name of a generated cluster entry. Up to v0.7.0, it had no suffix.
var generatedName = regexp.MustCompile(`^(cluster|node-[0-9]+)(-[0-9a-f]{8})?$`)

// splitName returns "node-2" and "-1a2b3c4d" for a generated cluster entry, and two empty strings for any other.
func splitName(name string) (base, suffix string) {
	match := generatedName.FindStringSubmatch(name)
	if match == nil {
		return "", ""
	}
	return match[1], match[2]
}

// suffixFor returns the suffix for cluster entries, which are keyed by their names without a suffix.
func suffixFor(clusters map[string]*api.Cluster) string {
	hash := sha256.New()
	for _, base := range slices.Sorted(maps.Keys(clusters)) {
		fmt.Fprintf(hash, "%q %q %q\n", base, clusters[base].Server, clusters[base].CertificateAuthorityData)
	}
	return fmt.Sprintf("-%x", hash.Sum(nil)[:4])
}

// RenameEntries gives a user entry and its generated cluster entries the names that Encode would give them, after
// their servers or CAs have changed. user is the name without a suffix. Entries that were named by hand stay.
func RenameEntries(file *api.Config, entry, user string) {
	clusters := map[string]*api.Cluster{}
	bases := map[string]string{}
	for _, context := range file.Contexts {
		base, _ := splitName(context.Cluster)
		cluster := file.Clusters[context.Cluster]
		if context.AuthInfo != entry || base == "" || cluster == nil {
			continue
		}
		if clusters[base] != nil && clusters[base] != cluster {
			return // the two entries would get the same name
		}
		clusters[base] = cluster
		bases[context.Cluster] = base
	}
	if len(clusters) == 0 {
		return
	}
	suffix := suffixFor(clusters)
	for name, base := range bases {
		delete(file.Clusters, name)
		file.Clusters[base+suffix] = clusters[base]
	}
	generatedUser := regexp.MustCompile(`^` + regexp.QuoteMeta(user) + `(-[0-9a-f]{8})?$`)
	next := entry
	if generatedUser.MatchString(entry) && file.AuthInfos[entry] != nil && file.AuthInfos[user+suffix] == nil {
		next = user + suffix
		file.AuthInfos[next] = file.AuthInfos[entry]
		delete(file.AuthInfos, entry)
	}
	for _, context := range file.Contexts {
		if base, renamed := bases[context.Cluster]; renamed {
			context.Cluster = base + suffix
		}
		if context.AuthInfo == entry {
			context.AuthInfo = next
		}
	}
}

// EntryBeside returns the name for the cluster entry of a new context, with the suffix of an existing cluster entry.
func EntryBeside(existing, context string) string {
	_, suffix := splitName(existing)
	return context + suffix
}

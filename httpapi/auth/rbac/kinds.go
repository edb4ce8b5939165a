package rbac

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	kjson "sigs.k8s.io/json"
)

var kinds = []string{"Role", "ClusterRole", "RoleBinding", "ClusterRoleBinding"}

// aboutRights reports whether an object belongs to RBAC, or was probably meant to: a mistyped group, version or kind must not
// silently remove a right. An object of another API group, such as a cloud provider's Role, does not belong to RBAC.
func aboutRights(kind metav1.TypeMeta) bool {
	group, _, _ := strings.Cut(kind.APIVersion, "/")
	name := strings.TrimSuffix(strings.ToLower(kind.Kind), "s")
	switch {
	case kind.APIVersion == "", kind.Kind == "", name == "list", edits(group, rbacv1.GroupName) <= 3:
		return true
	case strings.Contains(group, ".") && !strings.HasPrefix(group, "rbac.") && !strings.HasSuffix(group, "k8s.io") && !strings.Contains(group, "authoriz"):
		return false
	}
	return slices.ContainsFunc(kinds, func(known string) bool { return strings.EqualFold(strings.TrimSuffix(name, "list"), known) })
}

// maybeRights reports whether a document belongs to RBAC, or was probably meant to, or is a list.
func maybeRights(text []byte) bool {
	var kind metav1.TypeMeta
	return kjson.UnmarshalCaseSensitivePreserveInts(text, &kind) != nil || aboutRights(kind)
}

// makers maps a group and kind to the command that prints the objects made from it, among which may be RBAC objects.
var makers = map[string]string{
	"kustomize.config.k8s.io/Kustomization":      "kubectl kustomize DIR",
	"template.openshift.io/Template":             "oc process -f FILE",
	"operators.coreos.com/ClusterServiceVersion": "kubectl get clusterroles,clusterrolebindings,roles,rolebindings -A -o yaml",
}

// Unmade returns warnings about skipped objects from which a tool makes RBAC objects, each with its source.
func (m *Manifests) Unmade() []string { return m.unmade }

func isKustomization(file string) bool {
	name := filepath.Base(file)
	return name == "kustomization.yaml" || name == "kustomization.yml"
}

// passOver records the kind of a skipped object in the summary of the current file.
func (m *Manifests) passOver(source string, kind metav1.TypeMeta) {
	file := &m.Files[len(m.Files)-1]
	if !slices.Contains(file.Others, kind.Kind) {
		file.Others = append(file.Others, kind.Kind)
	}
	group, _, _ := strings.Cut(kind.APIVersion, "/")
	if maker := makers[group+"/"+kind.Kind]; maker != "" {
		m.unmade = append(m.unmade, fmt.Sprintf("%s: roles and bindings that this %s generates are ignored: replace this document with the output of %q", source, kind.Kind, maker))
	}
}

package rbac

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"

	rbacv1 "k8s.io/api/rbac/v1"
)

var (
	leaseResources = []string{leases, "leasecandidates"}
	leaseVerbs     = []string{"get", "list", "watch", "create", "update", "patch", "delete", "deletecollection"}
)

// elsewhere has default roles of Kubernetes that do not concern Leases and are not built in. Manifests often bind them, and such a
// binding causes no warning.
var elsewhere = []string{
	"extension-apiserver-authentication-reader", "system:auth-delegator", "system:certificates.k8s.io:certificatesigningrequests:nodeclient",
	"system:certificates.k8s.io:certificatesigningrequests:selfnodeclient", "system:heapster", "system:kube-dns", "system:kubelet-api-admin",
	"system:node-bootstrapper", "system:node-problem-detector", "system:node-proxier", "system:persistent-volume-provisioner",
	"system:service-account-issuer-discovery", "system:volume-scheduler",
}

// maxHints bounds the search for names that are near missing ones.
const maxHints = 100

// warnings returns warnings about parts of m that have no effect. all has the roles of m and the built-in ones.
func (m *Manifests) warnings(all *Manifests) []string {
	found := slices.Clone(m.unmade)
	for _, one := range m.Roles {
		found = append(found, ruleWarnings(one.Source, fmt.Sprintf("Role %q", one.Object.Namespace+"/"+one.Object.Name), one.Object.Rules)...)
	}
	aggregation := newAggregation(all.ClusterRoles)
	for _, one := range m.ClusterRoles {
		if one.Object.AggregationRule != nil && aggregation.overruled(one.Object) {
			found = append(found, fmt.Sprintf("%s: ClusterRole %q: its rules are ignored because it has an aggregationRule. The ClusterRoles that it aggregates do not grant all the permissions in those rules. Add the missing ClusterRoles, or remove the aggregationRule", one.Source, one.Object.Name))
		}
		found = append(found, ruleWarnings(one.Source, fmt.Sprintf("ClusterRole %q", one.Object.Name), one.Object.Rules)...)
	}
	known := roleNames{}
	for _, one := range all.Roles {
		known.add("Role", one.Object.Namespace, one.Object.Name)
	}
	for _, one := range all.ClusterRoles {
		known.add("ClusterRole", "", one.Object.Name)
	}
	missing := 0
	look := func(source, binding, namespace string, ref *rbacv1.RoleRef, subjects []rbacv1.Subject) {
		for i, subject := range subjects {
			if strings.TrimSpace(subject.Name) != subject.Name || strings.ContainsFunc(subject.Name, isInvisible) {
				found = append(found, fmt.Sprintf("%s: %s: subjects[%d]: the name %+q contains surrounding whitespace or an invisible character, so it probably matches no user", source, binding, i, subject.Name))
			}
		}
		if known.has(ref.Kind, namespace, ref.Name) || slices.Contains(elsewhere, ref.Name) {
			return
		}
		hint := ""
		if missing++; missing <= maxHints {
			hint = known.hint(ref.Kind, namespace, ref.Name)
		}
		found = append(found, fmt.Sprintf("%s: %s grants no permissions because there is no %s %q%s", source, binding, ref.Kind, ref.Name, hint))
	}
	for _, one := range m.RoleBindings {
		namespace := one.Object.Namespace
		look(one.Source, fmt.Sprintf("RoleBinding %q", namespace+"/"+one.Object.Name), namespace, &one.Object.RoleRef, one.Object.Subjects)
	}
	for _, one := range m.ClusterRoleBindings {
		look(one.Source, fmt.Sprintf("ClusterRoleBinding %q", one.Object.Name), "", &one.Object.RoleRef, one.Object.Subjects)
	}
	return found
}

func isInvisible(character rune) bool { return !unicode.IsPrint(character) }

// roleNames has the names of roles by kind and namespace. The namespace of a ClusterRole is "".
type roleNames map[[2]string]map[string]bool

func place(kind, namespace string) [2]string {
	if kind == "ClusterRole" {
		namespace = ""
	}
	return [2]string{kind, namespace}
}

func (r roleNames) add(kind, namespace, name string) {
	at := place(kind, namespace)
	if r[at] == nil {
		r[at] = map[string]bool{}
	}
	r[at][name] = true
}

func (r roleNames) has(kind, namespace, name string) bool { return r[place(kind, namespace)][name] }

// hint names the role that may be meant.
func (r roleNames) hint(kind, namespace, name string) string {
	other := "ClusterRole"
	if kind == other {
		other = "Role"
	}
	if r.has(other, namespace, name) {
		return fmt.Sprintf(": there is a %s of that name", other)
	}
	return meant(name, slices.Sorted(maps.Keys(r[place(kind, namespace)])))
}

func ruleWarnings(source, role string, rules []rbacv1.PolicyRule) []string {
	var found []string
	for i := range rules {
		for _, fault := range ruleFaults(&rules[i]) {
			found = append(found, fmt.Sprintf("%s: %s: rules[%d]: %s", source, role, i, fault))
		}
	}
	return found
}

// ruleFaults returns warnings about the words in a rule about Leases that have no effect. If the rule names other API groups too,
// an unknown word may belong to them, and is returned only if it looks mistyped.
func ruleFaults(rule *rbacv1.PolicyRule) []string {
	var found []string
	mine, theirs := false, false
	for _, group := range rule.APIGroups {
		switch {
		case group == leasesGroup:
			mine = true
		case group == "*":
			mine, theirs = true, true
		case edits(strings.ToLower(group), leasesGroup) <= 3, strings.HasPrefix(leasesGroup, group+"."), strings.HasPrefix(group, leasesGroup+"/"):
			mine = true
			found = append(found, fmt.Sprintf("there is no API group %q: did you mean %q?", group, leasesGroup))
		default:
			theirs = true
		}
	}
	if !mine {
		if slices.Contains(rule.Resources, leases) && slices.Contains(rule.APIGroups, "") {
			found = append(found, fmt.Sprintf(`leases are in the API group %q, not in "" (the core group)`, leasesGroup))
		}
		return found
	}
	about := false
	for _, listed := range rule.Resources {
		resource, _, _ := strings.Cut(listed, "/")
		if resource == "*" || slices.Contains(leaseResources, resource) {
			about = true
			continue
		}
		if guess := nearest(resource, leaseResources); guess != "" || !theirs {
			about = true
			found = append(found, fmt.Sprintf("there is no resource %q in %s%s", resource, leasesGroup, meant(resource, leaseResources)))
		}
	}
	if !about {
		return found
	}
	for _, verb := range rule.Verbs {
		if verb == "*" || slices.Contains(leaseVerbs, verb) {
			continue
		}
		if guess := nearest(verb, leaseVerbs); guess != "" {
			found = append(found, fmt.Sprintf("there is no verb %q: did you mean %q?", verb, guess))
		} else if !theirs {
			found = append(found, fmt.Sprintf("the verb %q does not apply to Leases: use one of %s", verb, strings.Join(leaseVerbs, ", ")))
		}
	}
	if len(rule.ResourceNames) > 0 && slices.Contains(rule.Verbs, "create") {
		found = append(found, "create has no effect with resourceNames, because a new object has no name yet: put create in a separate rule without resourceNames")
	}
	return found
}

package rbac

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/leasehold/leasehold/httpapi/auth"
)

// Policy decides what users may do. It is immutable and safe for concurrent use.
type Policy struct {
	cluster    grants            // of ClusterRoleBindings: for all namespaces, and for paths
	namespaces map[string]grants // of RoleBindings, by their namespace
	lockRoles  map[string]*role  // Roles that replace the rights of a lock, by its group
	dangling   []string          // bindings of missing roles
	warnings   []string
}

// grants are indexed by their subjects, so a decision reads only the grants of one user, however many there are.
type grants struct {
	users, groups map[string][]*grant
}

// grant is a role given to one subject by one binding.
type grant struct {
	role    *role  // nil if it is missing
	missing string // names the missing role, in kube-apiserver's words
	binding string // the binding, its role and its subject, in kube-apiserver's words
}

// New makes a Policy from manifests and the default roles of a cluster. A manifest replaces the default object of the same kind and
// name. New sets defaults in the manifests. Its error has all faults, each with its source.
func New(written *Manifests) (*Policy, error) {
	all, err := withShipped(written)
	if err != nil {
		return nil, err
	}
	roles, clusterRoles := map[string]*role{}, aggregated(all.ClusterRoles)
	p := &Policy{cluster: newGrants(), namespaces: map[string]grants{}, lockRoles: map[string]*role{}}
	for _, m := range all.Roles {
		made := newRole(m.Object.Rules)
		roles[m.Object.Namespace+"/"+m.Object.Name] = made
		if lock, is := strings.CutPrefix(m.Object.Name, lockRolePrefix); is {
			p.lockRoles[LockGroup(m.Object.Namespace, lock)] = made
		}
	}
	for _, m := range all.ClusterRoleBindings {
		p.bind(p.cluster, m.Object, &m.Object.RoleRef, m.Object.Subjects, clusterRoles[m.Object.RoleRef.Name])
	}
	for _, m := range all.RoleBindings {
		given, known := p.namespaces[m.Object.Namespace]
		if !known {
			given = newGrants()
			p.namespaces[m.Object.Namespace] = given
		}
		bound := clusterRoles[m.Object.RoleRef.Name]
		if m.Object.RoleRef.Kind == "Role" {
			bound = roles[m.Object.Namespace+"/"+m.Object.RoleRef.Name]
		}
		p.bind(given, m.Object, &m.Object.RoleRef, m.Object.Subjects, bound)
	}
	p.warnings = written.warnings(all)
	return p, nil
}

// Warnings returns warnings about parts of the manifests that have no effect, each with its source: a binding of a missing role, or
// a rule about Leases with an unknown word. Rules about other resources are normal and cause no warning.
func (p *Policy) Warnings() []string { return p.warnings }

// Subjects returns each user and group that a binding or the Role of a lock names, once for each namespace in which it does, in no
// particular order. Namespace is "" for a ClusterRoleBinding. A ServiceAccount appears as its user.
func (p *Policy) Subjects() (all []rbacv1.Subject) {
	add := func(namespace string, given grants) {
		for name := range given.users {
			all = append(all, rbacv1.Subject{Kind: rbacv1.UserKind, Name: name, Namespace: namespace})
		}
		for name := range given.groups {
			all = append(all, rbacv1.Subject{Kind: rbacv1.GroupKind, Name: name, Namespace: namespace})
		}
	}
	add("", p.cluster)
	for namespace, given := range p.namespaces {
		add(namespace, given)
	}
	for group := range p.lockRoles {
		if namespace, _, _ := strings.Cut(strings.TrimPrefix(group, LockGroupPrefix), ":"); p.namespaces[namespace].groups[group] == nil {
			all = append(all, rbacv1.Subject{Kind: rbacv1.GroupKind, Name: group, Namespace: namespace})
		}
	}
	return all
}

func newGrants() grants {
	return grants{users: map[string][]*grant{}, groups: map[string][]*grant{}}
}

func (p *Policy) bind(to grants, binding metav1.Object, ref *rbacv1.RoleRef, subjects []rbacv1.Subject, bound *role) {
	kind, name, namespace := "ClusterRoleBinding", binding.GetName(), binding.GetNamespace()
	if namespace != "" {
		kind, name = "RoleBinding", name+"/"+namespace
	}
	missing := ""
	if bound == nil {
		missing = fmt.Sprintf("%s.%s %q not found", strings.ToLower(ref.Kind), rbacv1.GroupName, ref.Name)
		p.dangling = append(p.dangling, fmt.Sprintf("%s %q: %s", kind, name, missing))
	}
	for _, subject := range subjects {
		called, list, key := subject.Name, to.users, subject.Name
		switch subject.Kind {
		case rbacv1.GroupKind:
			list = to.groups
		case rbacv1.ServiceAccountKind:
			home := subject.Namespace
			if home == "" {
				home = namespace
			}
			called, key = subject.Name+"/"+home, "system:serviceaccount:"+home+":"+subject.Name
		}
		list[key] = append(list[key], &grant{role: bound, missing: missing,
			binding: fmt.Sprintf("%s %q of %s %q to %s %q", kind, name, ref.Kind, ref.Name, subject.Kind, called)})
	}
}

// Allows reports whether user may act. Masters may do everything, whatever the manifests say.
func (p *Policy) Allows(user *auth.User, action *auth.Action) bool {
	return user.In(auth.Masters) || nodeMay(user, action) || p.find(user, action) != nil
}

// Review reports the same, with the binding that allows the action or the possible reason for the denial, in kube-apiserver's
// words. Review also denies a node's write that RestrictNode would reject despite a role. A review by kube-apiserver does not cover
// that.
func (p *Policy) Review(user *auth.User, action *auth.Action) (allowed bool, reason string) {
	if user.In(auth.Masters) || nodeMay(user, action) {
		return true, ""
	}
	fault := nodeMayNot(user, action)
	if by := p.find(user, action); by != nil {
		if fault != "" && !reads(action.Verb) {
			return false, fault
		}
		return true, "RBAC: allowed by " + by.binding
	}
	return false, strings.Join(slices.DeleteFunc([]string{fault, p.missing(user, action)}, isEmpty), "\n")
}

func isEmpty(s string) bool { return s == "" }

// find returns the first grant that allows the action, or nil.
func (p *Policy) find(user *auth.User, action *auth.Action) *grant {
	if by := p.cluster.find(user, action); by != nil || action.OnPath || action.Namespace == "" {
		return by
	}
	if given, any := p.namespaces[action.Namespace]; any {
		if by := given.find(user, action); by != nil {
			return by
		}
	}
	for _, group := range user.Groups {
		if by := p.lockGrant(group, action.Namespace); by != nil && by.role.lets(action) {
			return by
		}
	}
	return nil
}

func (g *grants) find(user *auth.User, action *auth.Action) *grant {
	for _, given := range g.users[user.Name] {
		if given.role != nil && given.role.lets(action) {
			return given
		}
	}
	for _, group := range user.Groups {
		for _, given := range g.groups[group] {
			if given.role != nil && given.role.lets(action) {
				return given
			}
		}
	}
	return nil
}

// each calls f with every grant to a user that counts in a namespace.
func (p *Policy) each(user *auth.User, namespace string, f func(*grant)) {
	given := []grants{p.cluster}
	if namespace != "" {
		given = append(given, p.namespaces[namespace])
	}
	for _, g := range given {
		for _, one := range g.users[user.Name] {
			f(one)
		}
		for _, group := range user.Groups {
			for _, one := range g.groups[group] {
				f(one)
			}
		}
	}
	for _, group := range user.Groups {
		if one := p.lockGrant(group, namespace); one != nil {
			f(one)
		}
	}
}

// missing names the missing roles that are granted to the user.
func (p *Policy) missing(user *auth.User, action *auth.Action) string {
	namespace := action.Namespace
	if action.OnPath {
		namespace = ""
	}
	var names []string
	p.each(user, namespace, func(g *grant) {
		if g.missing != "" && !slices.Contains(names, g.missing) {
			names = append(names, g.missing)
		}
	})
	switch len(names) {
	case 0:
		return ""
	case 1:
		return "RBAC: " + names[0]
	}
	return "RBAC: [" + strings.Join(names, ", ") + "]"
}

// Rules returns all that a user may do in a namespace, and on paths. The slices are shared: read only.
func (p *Policy) Rules(user *auth.User, namespace string) (resources []auth.ResourceRule, paths []auth.PathRule) {
	resources = nodeRules(user, namespace)
	p.each(user, namespace, func(g *grant) {
		if g.role == nil {
			return
		}
		for i := range g.role.resources {
			rule := &g.role.resources[i]
			resources = append(resources, auth.ResourceRule{Verbs: rule.Verbs, Groups: rule.APIGroups, Resources: rule.Resources, Names: rule.ResourceNames})
		}
		for _, rule := range g.role.paths {
			paths = append(paths, auth.PathRule{Verbs: rule.Verbs, Paths: rule.NonResourceURLs})
		}
	})
	return resources, paths
}

// check sets defaults, validates all manifests and rejects duplicate names.
func (m *Manifests) check() error {
	// kube-apiserver removes the namespace of a cluster-scoped object.
	for _, one := range m.ClusterRoles {
		one.Object.Namespace = ""
	}
	for _, one := range m.ClusterRoleBindings {
		one.Object.Namespace = ""
	}
	for _, one := range m.RoleBindings {
		setDefaults(&one.Object.RoleRef, one.Object.Subjects)
	}
	for _, one := range m.ClusterRoleBindings {
		setDefaults(&one.Object.RoleRef, one.Object.Subjects)
	}
	return errors.Join(
		checkAll(m.Roles, "Role", validateRole),
		checkAll(m.ClusterRoles, "ClusterRole", validateClusterRole),
		checkAll(m.RoleBindings, "RoleBinding", validateRoleBinding),
		checkAll(m.ClusterRoleBindings, "ClusterRoleBinding", validateClusterRoleBinding),
	)
}

func checkAll[T metav1.Object](manifests []Manifest[T], kind string, validate func(T) field.ErrorList) error {
	var faults []error
	seen := map[string]string{}
	for _, m := range manifests {
		name := m.Object.GetName()
		if namespace := m.Object.GetNamespace(); namespace != "" {
			name = namespace + "/" + name
		}
		for _, fault := range validate(m.Object) {
			faults = append(faults, fmt.Errorf("%s: %s %q: %w", m.Source, kind, name, fault))
		}
		if first, twice := seen[name]; twice {
			faults = append(faults, fmt.Errorf("%s: %s %q is also defined in %s", m.Source, kind, name, first))
		}
		seen[name] = m.Source
	}
	return errors.Join(faults...)
}

// Current holds the Policy in force. Set can replace it at any time.
type Current struct{ policy atomic.Pointer[Policy] }

// NewCurrent returns a Current with a first policy.
func NewCurrent(p *Policy) *Current {
	c := &Current{}
	c.Set(p)
	return c
}

// Set puts a policy in force for all later calls.
func (c *Current) Set(p *Policy) { c.policy.Store(p) }

// Allows implements auth.Rights.
func (c *Current) Allows(user *auth.User, action *auth.Action) bool {
	return c.policy.Load().Allows(user, action)
}

// Review implements auth.Rights.
func (c *Current) Review(user *auth.User, action *auth.Action) (bool, string) {
	return c.policy.Load().Review(user, action)
}

// Rules implements auth.Rights.
func (c *Current) Rules(user *auth.User, namespace string) ([]auth.ResourceRule, []auth.PathRule) {
	return c.policy.Load().Rules(user, namespace)
}

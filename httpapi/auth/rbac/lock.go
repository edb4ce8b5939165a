package rbac

import (
	"slices"
	"strings"

	rbacv1 "k8s.io/api/rbac/v1"

	"github.com/leasehold/leasehold/httpapi/auth"
)

// The group system:leasehold:lock:NAMESPACE:NAME may hold that one Lease without any manifest, so a new client needs no file on the
// nodes. If the namespace has a Role leasehold:lock:NAME, the group has that Role's rules instead: this takes the rights away.

const (
	// LockGroupPrefix is below system:, which issuers of tokens must not be allowed to use.
	LockGroupPrefix = "system:leasehold:lock:"
	lockRolePrefix  = "leasehold:lock:"
)

// LockGroup returns the group that may hold a Lease.
func LockGroup(namespace, name string) string { return LockGroupPrefix + namespace + ":" + name }

// HasLock reports whether a user is in the group of any lock. Such a user may create a Lease whose name is not known yet, so the caller
// must ask again with the name.
func HasLock(user *auth.User) bool {
	return slices.ContainsFunc(user.Groups, func(group string) bool { return strings.HasPrefix(group, LockGroupPrefix) })
}

// lockOf returns the name of the Lease that a group may hold in a namespace.
func lockOf(group, namespace string) (name string, is bool) {
	rest, is := strings.CutPrefix(group, LockGroupPrefix)
	home, name, _ := strings.Cut(rest, ":")
	return name, is && home == namespace && home != "" && name != ""
}

// lockGrant returns what a group has in a namespace as the group of a lock, nil if it is none.
func (p *Policy) lockGrant(group, namespace string) *grant {
	name, is := lockOf(group, namespace)
	if !is {
		return nil
	}
	given := p.lockRoles[group]
	if given == nil {
		given = &role{resources: []resourceRule{
			{PolicyRule: rbacv1.PolicyRule{Verbs: holderVerbs, APIGroups: leasesGroups, Resources: leasesResources, ResourceNames: []string{name}}},
			{PolicyRule: rbacv1.PolicyRule{Verbs: createVerbs, APIGroups: leasesGroups, Resources: leasesResources, ResourceNames: []string{name, ""}}},
			eventsRule,
		}}
	}
	return &grant{role: given, binding: "the group " + group}
}

var (
	holderVerbs, createVerbs      = []string{"get", "list", "patch", "update", "watch"}, []string{"create"}
	leasesGroups, leasesResources = []string{leasesGroup}, []string{leases}

	eventsRule = resourceRule{PolicyRule: rbacv1.PolicyRule{
		Verbs: []string{"create", "patch"}, APIGroups: []string{"", "events.k8s.io"}, Resources: []string{"events"},
	}}
)

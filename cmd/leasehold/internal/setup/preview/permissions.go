package preview

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	rbacv1 "k8s.io/api/rbac/v1"

	"github.com/leasehold/leasehold/httpapi/auth"
	"github.com/leasehold/leasehold/httpapi/auth/rbac"
)

const authenticated = "system:authenticated"

// comparePolicies adds what each subject gains and loses. It asks the authorizer, so a renamed or split role changes nothing.
func (r *Report) comparePolicies(current, next Config) {
	before, after := policyOf(current), policyOf(next)
	known := map[[2]string]bool{{rbacv1.GroupKind, authenticated}: true} // by kind and name
	for _, subject := range before.Subjects() {
		known[[2]string{subject.Kind, subject.Name}] = true
	}
	for _, user := range next.Tokens() {
		known[[2]string{rbacv1.UserKind, user.Name}] = true
		for _, group := range user.Groups {
			known[[2]string{rbacv1.GroupKind, group}] = true
		}
	}
	subjects := slices.Concat(before.Subjects(), after.Subjects())
	slices.SortFunc(subjects, func(a, b rbacv1.Subject) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Namespace, b.Namespace))
	})
	for _, subject := range slices.Compact(subjects) {
		where := "in all namespaces"
		if subject.Namespace != "" {
			where = "in namespace " + subject.Namespace
		}
		if gained := onlyIn(after, before, subject); gained != "" {
			r.add(false, "%s %q gains %s: %s", strings.ToLower(subject.Kind), subject.Name, where, gained)
		}
		if lost := onlyIn(before, after, subject); lost != "" {
			r.add(true, "%s %q loses %s: %s", strings.ToLower(subject.Kind), subject.Name, where, lost)
		}
		if key := [2]string{subject.Kind, subject.Name}; !known[key] {
			known[key], r.NewSubjects = true, append(r.NewSubjects, rbacv1.Subject{Kind: subject.Kind, Name: subject.Name})
		}
	}
}

func policyOf(config Config) *rbac.Policy {
	var manifests rbac.Manifests
	files := config.Inputs["rbac-path"]
	for _, name := range slices.Sorted(maps.Keys(files)) {
		_ = manifests.Add(name, files[name]) // the check reports an invalid bundle
	}
	if policy, err := rbac.New(&manifests); err == nil {
		return policy
	}
	return rbac.Shipped()
}

// onlyIn lists what a subject's own bindings in its namespace allow in one policy, and nothing allows in the other. As in Kubernetes'
// check for escalation, only a wildcard covers a wildcard.
func onlyIn(one, other *rbac.Policy, subject rbacv1.Subject) string {
	user := &auth.User{Name: subject.Name}
	if subject.Kind == rbacv1.GroupKind {
		user = &auth.User{Groups: []string{subject.Name}}
	}
	resources, paths := one.Rules(user, subject.Namespace)
	if subject.Name != "system:anonymous" && subject.Name != "system:unauthenticated" {
		user.Groups = append(user.Groups, authenticated)
	}
	kept := map[string]bool{} // rules that need no search
	same, _ := other.Rules(user, subject.Namespace)
	for _, rule := range same {
		kept[fmt.Sprintf("%q", rule)] = true
	}
	resources = slices.DeleteFunc(resources, func(rule auth.ResourceRule) bool { return kept[fmt.Sprintf("%q", rule)] })
	verbs := map[string][]string{} // by object
	try := func(object string, action auth.Action, listed []string) {
		for _, action.Verb = range listed {
			here := action
			if here.Namespace = subject.Namespace; !other.Allows(user, &here) && (here == action || !one.Allows(user, &action)) {
				verbs[object] = append(verbs[object], action.Verb)
			}
		}
	}
	for _, rule := range paths {
		for _, path := range rule.Paths {
			try(path, auth.Action{OnPath: true, Path: path}, rule.Verbs)
		}
	}
	for _, rule := range resources {
		if len(rule.Names) == 0 {
			rule.Names = []string{""}
		}
		for _, group := range rule.Groups {
			for _, listed := range rule.Resources {
				resource, subresource, _ := strings.Cut(listed, "/")
				for _, name := range rule.Names {
					object := strings.TrimSuffix(strings.TrimSuffix(listed+"."+group, ".")+" "+strconv.Quote(name), ` ""`)
					try(object, auth.Action{Group: group, Resource: resource, Subresource: subresource, Name: name}, rule.Verbs)
				}
			}
		}
	}
	objects := map[string][]string{} // by verbs
	for _, object := range slices.Sorted(maps.Keys(verbs)) {
		list := strings.Join(slices.Compact(slices.Sorted(slices.Values(verbs[object]))), ", ")
		objects[list] = append(objects[list], object)
	}
	var parts []string
	for _, list := range slices.Backward(slices.Sorted(maps.Keys(objects))) {
		parts = append(parts, list+" on "+strings.Join(objects[list], ", "))
	}
	return strings.Join(parts, "; ")
}

// compareTokens adds the users whose static tokens, or their groups, change.
func (r *Report) compareTokens(current, next []byte) {
	before, _, _ := auth.ReadTokens(current)
	after, _, _ := auth.ReadTokens(next)
	r.Changes = append(r.Changes, tokensOnlyIn(after, before, "gains")...)
	r.Losses = append(r.Losses, tokensOnlyIn(before, after, "loses")...)
}

// tokensOnlyIn returns a sentence for each token, and each group of a token, that the other file lacks.
func tokensOnlyIn(one, other auth.Tokens, verb string) (found []string) {
	for digest, user := range one {
		same := other[digest]
		if same == nil || same.Name != user.Name {
			same, found = &auth.User{}, append(found, fmt.Sprintf("user %q %s a static token", user.Name, verb))
		}
		for _, group := range user.Groups {
			if group != authenticated && !slices.Contains(same.Groups, group) {
				found = append(found, fmt.Sprintf("user %q %s the group %q in the static token file", user.Name, verb, group))
			}
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(found)))
}

package rbac

import (
	"slices"

	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/api/validate/content"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	metavalidation "k8s.io/apimachinery/pkg/apis/meta/v1/validation"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/leasehold/leasehold/httpapi/textfile"
)

// Validation of RBAC objects, mostly in kube-apiserver's words.

func validateMeta(meta metav1.Object, namespaced bool) field.ErrorList {
	var found field.ErrorList
	path := field.NewPath("metadata")
	if meta.GetName() == "" {
		found = append(found, field.Required(path.Child("name"), "name or generateName is required"))
	} else {
		for _, fault := range content.IsPathSegmentName(meta.GetName()) {
			found = append(found, field.Invalid(path.Child("name"), meta.GetName(), fault))
		}
	}
	found = append(found, filledIn(path.Child("name"), meta.GetName())...)
	switch {
	case namespaced && meta.GetNamespace() == "":
		found = append(found, field.Required(path.Child("namespace"), "must be set in the file: unlike kubectl, Leasehold applies no default namespace"))
	case textfile.Placeholder(meta.GetNamespace()) != "":
		found = append(found, filledIn(path.Child("namespace"), meta.GetNamespace())...)
	case namespaced:
		for _, fault := range validation.IsDNS1123Label(meta.GetNamespace()) {
			found = append(found, field.Invalid(path.Child("namespace"), meta.GetNamespace(), fault))
		}
	}
	return append(found, metavalidation.ValidateLabels(meta.GetLabels(), path.Child("labels"))...)
}

func validateRole(role *rbacv1.Role) field.ErrorList {
	return append(validateMeta(role, true), validateRules(role.Rules, true)...)
}

func validateClusterRole(role *rbacv1.ClusterRole) field.ErrorList {
	found := append(validateMeta(role, false), validateRules(role.Rules, false)...)
	if role.AggregationRule == nil {
		return found
	}
	path := field.NewPath("aggregationRule", "clusterRoleSelectors")
	if len(role.AggregationRule.ClusterRoleSelectors) == 0 {
		found = append(found, field.Required(path, "at least one clusterRoleSelector required if aggregationRule is non-nil"))
	}
	for i := range role.AggregationRule.ClusterRoleSelectors {
		found = append(found, metavalidation.ValidateLabelSelector(&role.AggregationRule.ClusterRoleSelectors[i],
			metavalidation.LabelSelectorValidationOptions{}, path.Index(i))...)
	}
	return found
}

func validateRules(rules []rbacv1.PolicyRule, namespaced bool) field.ErrorList {
	var found field.ErrorList
	for i := range rules {
		rule, path := &rules[i], field.NewPath("rules").Index(i)
		found = append(found, filledIn(path, slices.Concat(rule.Verbs, rule.APIGroups, rule.Resources, rule.ResourceNames, rule.NonResourceURLs)...)...)
		if len(rule.Verbs) == 0 {
			found = append(found, field.Required(path.Child("verbs"), "verbs must contain at least one value"))
		}
		if len(rule.NonResourceURLs) > 0 {
			if namespaced {
				found = append(found, field.Invalid(path.Child("nonResourceURLs"), rule.NonResourceURLs, "namespaced rules cannot apply to non-resource URLs"))
			}
			if len(rule.APIGroups) > 0 || len(rule.Resources) > 0 || len(rule.ResourceNames) > 0 {
				found = append(found, field.Invalid(path.Child("nonResourceURLs"), rule.NonResourceURLs,
					"rules cannot apply to both regular resources and non-resource URLs"))
			}
			continue
		}
		if len(rule.APIGroups) == 0 {
			found = append(found, field.Required(path.Child("apiGroups"), "resource rules must supply at least one api group"))
		}
		if len(rule.Resources) == 0 {
			found = append(found, field.Required(path.Child("resources"), "resource rules must supply at least one resource"))
		}
	}
	return found
}

func validateRoleBinding(binding *rbacv1.RoleBinding) field.ErrorList {
	found := append(validateMeta(binding, true), validateRoleRef(&binding.RoleRef, "Role", "ClusterRole")...)
	return append(found, validateSubjects(binding.Subjects, true)...)
}

func validateClusterRoleBinding(binding *rbacv1.ClusterRoleBinding) field.ErrorList {
	found := append(validateMeta(binding, false), validateRoleRef(&binding.RoleRef, "ClusterRole")...)
	return append(found, validateSubjects(binding.Subjects, false)...)
}

func validateRoleRef(ref *rbacv1.RoleRef, kinds ...string) field.ErrorList {
	var found field.ErrorList
	path := field.NewPath("roleRef")
	if ref.APIGroup != rbacv1.GroupName {
		found = append(found, field.NotSupported(path.Child("apiGroup"), ref.APIGroup, []string{rbacv1.GroupName}))
	}
	if !slices.Contains(kinds, ref.Kind) {
		found = append(found, field.NotSupported(path.Child("kind"), ref.Kind, kinds))
	}
	if ref.Name == "" {
		return append(found, field.Required(path.Child("name"), ""))
	}
	for _, fault := range content.IsPathSegmentName(ref.Name) {
		found = append(found, field.Invalid(path.Child("name"), ref.Name, fault))
	}
	return append(found, filledIn(path.Child("name"), ref.Name)...)
}

func validateSubjects(subjects []rbacv1.Subject, namespaced bool) field.ErrorList {
	var found field.ErrorList
	for i := range subjects {
		subject, path := &subjects[i], field.NewPath("subjects").Index(i)
		if faults := filledIn(path, subject.Name, subject.Namespace); len(faults) > 0 {
			found = append(found, faults...)
			continue
		}
		if subject.Name == "" {
			found = append(found, field.Required(path.Child("name"), ""))
		}
		switch subject.Kind {
		case rbacv1.ServiceAccountKind:
			if subject.Name != "" {
				for _, fault := range validation.IsDNS1123Subdomain(subject.Name) {
					found = append(found, field.Invalid(path.Child("name"), subject.Name, fault))
				}
			}
			if subject.APIGroup != "" {
				found = append(found, field.NotSupported(path.Child("apiGroup"), subject.APIGroup, []string{""}))
			}
			if !namespaced && subject.Namespace == "" {
				found = append(found, field.Required(path.Child("namespace"), ""))
			}
		case rbacv1.UserKind, rbacv1.GroupKind:
			if subject.APIGroup != rbacv1.GroupName {
				found = append(found, field.NotSupported(path.Child("apiGroup"), subject.APIGroup, []string{rbacv1.GroupName}))
			}
		default:
			found = append(found, field.NotSupported(path.Child("kind"), subject.Kind,
				[]string{rbacv1.ServiceAccountKind, rbacv1.UserKind, rbacv1.GroupKind}))
		}
	}
	return found
}

// filledIn rejects placeholders of templates. kube-apiserver accepts them, but they match no user and no object.
func filledIn(path *field.Path, values ...string) field.ErrorList {
	for _, value := range values {
		if found := textfile.Placeholder(value); found != "" {
			return field.ErrorList{field.Invalid(path, value, found+" is a placeholder that was not filled in")}
		}
	}
	return nil
}

// setDefaults sets the API groups that may be left out.
func setDefaults(ref *rbacv1.RoleRef, subjects []rbacv1.Subject) {
	if ref.APIGroup == "" {
		ref.APIGroup = rbacv1.GroupName
	}
	for i := range subjects {
		subject := &subjects[i]
		if subject.APIGroup == "" && (subject.Kind == rbacv1.UserKind || subject.Kind == rbacv1.GroupKind) {
			subject.APIGroup = rbacv1.GroupName
		}
	}
}

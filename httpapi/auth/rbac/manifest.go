package rbac

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	rbacv1 "k8s.io/api/rbac/v1"
	rbacv1beta1 "k8s.io/api/rbac/v1beta1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	kjson "sigs.k8s.io/json"

	"github.com/leasehold/leasehold/httpapi/textfile"
)

// maxBytes bounds one file.
const maxBytes = 64 << 20

// Manifests are the RBAC objects of files, as they were written.
type Manifests struct {
	Roles               []Manifest[*rbacv1.Role]
	ClusterRoles        []Manifest[*rbacv1.ClusterRole]
	RoleBindings        []Manifest[*rbacv1.RoleBinding]
	ClusterRoleBindings []Manifest[*rbacv1.ClusterRoleBinding]

	// Files has a summary of each file that was added, in order.
	Files []Summary

	unmade []string // warnings about objects from which a tool makes rights
}

// Manifest is one object and where it was read: a file, and the line where its document begins.
type Manifest[T metav1.Object] struct {
	Object T
	Source string
}

// Summary describes the content of a file. An empty file has no Objects and no Others.
type Summary struct {
	File    string
	Objects int      // of RBAC
	Others  []string // the kinds of all other objects, which are ignored; each once
}

// Count returns the number of objects.
func (m *Manifests) Count() int {
	return len(m.Roles) + len(m.ClusterRoles) + len(m.RoleBindings) + len(m.ClusterRoleBindings)
}

// Add reads all documents of a file, in YAML or JSON. It skips objects that do not belong to RBAC, since many manifests also
// contain a ServiceAccount or a Deployment. Errors name the file and the line. After an error, the objects before it remain added.
func (m *Manifests) Add(file string, data []byte) error {
	if len(data) > maxBytes {
		return fmt.Errorf("%s: larger than %d bytes", file, maxBytes)
	}
	documents, err := textfile.DocumentsOf(data, maybeRights)
	if err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	before := m.Count()
	m.Files = append(m.Files, Summary{File: file})
	for _, document := range documents {
		source := fmt.Sprintf("%s: document at line %d", file, document.Line)
		if err := m.addDocument(source, document.JSON, isKustomization(file)); err != nil {
			return err
		}
	}
	m.Files[len(m.Files)-1].Objects = m.Count() - before
	return nil
}

// addDocument adds one object, or each object of an array, as "jq -s" and jsonnet print it. The type may be missing in kustomize's
// own file.
func (m *Manifests) addDocument(source string, text []byte, kustomization bool) error {
	var several []json.RawMessage
	if json.Unmarshal(text, &several) != nil || len(several) == 0 {
		usual := metav1.TypeMeta{}
		if kustomization {
			usual = metav1.TypeMeta{APIVersion: "kustomize.config.k8s.io/v1", Kind: "Kustomization"}
		}
		return m.addObject(source, text, usual)
	}
	for i, one := range several {
		if err := m.addObject(fmt.Sprintf("%s: [%d]", source, i), one, metav1.TypeMeta{}); err != nil {
			return err
		}
	}
	return nil
}

// addObject adds one object, or all objects of a list. usual is the type of an object that does not name its own, as in a RoleList.
func (m *Manifests) addObject(source string, text []byte, usual metav1.TypeMeta) error {
	kind := usual
	if len(text) == 0 || text[0] != '{' {
		return fmt.Errorf("%s: not a Kubernetes object: expected apiVersion, kind and metadata", source)
	}
	if err := kjson.UnmarshalCaseSensitivePreserveInts(text, &kind); err != nil {
		return fmt.Errorf("%s: %w", source, err)
	}
	if kind.APIVersion == rbacv1beta1.SchemeGroupVersion.String() {
		kind.APIVersion = rbacv1.SchemeGroupVersion.String() // the same fields with the same meaning
	}
	list, isList := strings.CutSuffix(kind.Kind, "List")
	switch {
	case isList && kind.APIVersion == "v1" && (list == "" || slices.Contains(kinds, list)):
		return m.addList(source, text, metav1.TypeMeta{})
	case !aboutRights(kind):
		m.passOver(source, kind)
		return nil
	case kind.APIVersion == "" && kind.Kind == "":
		return fmt.Errorf("%s: not a Kubernetes object: apiVersion and kind are missing", source)
	case kind.APIVersion != rbacv1.SchemeGroupVersion.String():
		return fmt.Errorf("%s: apiVersion %q, kind %q: expected %s with kind Role, ClusterRole, RoleBinding or ClusterRoleBinding",
			source, kind.APIVersion, kind.Kind, rbacv1.SchemeGroupVersion)
	case isList:
		return m.addList(source, text, metav1.TypeMeta{APIVersion: kind.APIVersion, Kind: list})
	}
	switch kind.Kind {
	case "Role":
		return add(&m.Roles, &rbacv1.Role{}, source, text)
	case "ClusterRole":
		return add(&m.ClusterRoles, &rbacv1.ClusterRole{}, source, text)
	case "RoleBinding":
		return add(&m.RoleBindings, &rbacv1.RoleBinding{}, source, text)
	case "ClusterRoleBinding":
		return add(&m.ClusterRoleBindings, &rbacv1.ClusterRoleBinding{}, source, text)
	}
	return fmt.Errorf("%s: kind %q is not Role, ClusterRole, RoleBinding or ClusterRoleBinding%s", source, kind.Kind, meant(kind.Kind, kinds))
}

func (m *Manifests) addList(source string, text []byte, usual metav1.TypeMeta) error {
	var list struct {
		metav1.TypeMeta
		Metadata metav1.ListMeta        `json:"metadata"`
		Items    []runtime.RawExtension `json:"items"`
	}
	if err := decode(text, &list); err != nil {
		return fmt.Errorf("%s: %w", source, err)
	}
	for i, item := range list.Items {
		if err := m.addObject(fmt.Sprintf("%s: items[%d]", source, i), item.Raw, usual); err != nil {
			return err
		}
	}
	return nil
}

func add[T metav1.Object](to *[]Manifest[T], object T, source string, text []byte) error {
	if err := decode(text, object); err != nil {
		return fmt.Errorf("%s: %w", source, err)
	}
	*to = append(*to, Manifest[T]{object, source})
	return nil
}

// generated has the errors about unknown fields that decode ignores, since tools write these fields.
var generated = []string{`unknown field "status"`, `unknown field "metadata.clusterName"`, `unknown field "resourceVersion"`, `unknown field "selfLink"`}

// decode rejects unknown and duplicate fields: a mistyped field must not change a right.
func decode(text []byte, into any) error {
	strict, err := kjson.UnmarshalStrict(text, into)
	var mistaken *json.UnmarshalTypeError
	if errors.As(err, &mistaken) && mistaken.Type.Kind() == reflect.String {
		return fmt.Errorf("%s: must be a string, got %s: put it in quotes", mistaken.Field, mistaken.Value)
	}
	if err != nil {
		return err
	}
	return errors.Join(slices.DeleteFunc(strict, func(fault error) bool { return slices.Contains(generated, fault.Error()) })...)
}

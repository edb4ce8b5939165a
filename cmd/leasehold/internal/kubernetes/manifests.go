package kubernetes

import (
	"bytes"
	"errors"
	"fmt"

	authorizationv1 "k8s.io/api/authorization/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	flowcontrolv1 "k8s.io/api/flowcontrol/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	"sigs.k8s.io/yaml"

	"github.com/leasehold/leasehold/cmd/internal/printable"
	"github.com/leasehold/leasehold/cmd/internal/smallfile"
	"github.com/leasehold/leasehold/httpapi/pemfile"
)

// automanaged is the label of the APIServices that kube-apiserver owns. With the value "onstart" or "true", each start
// points them back to kube-apiserver's own store.
const automanaged = "kube-aggregator.kubernetes.io/automanaged"

// groupPriority is the place that kube-apiserver gives the group in discovery.
const groupPriority = 16500

// reviewsPrecedence puts the FlowSchema of the reviews before kube-apiserver's limited ones, which begin at 100.
const reviewsPrecedence = 90

// API describes Leasehold as an aggregated API. Errors name the flags of the command manifests.
type API struct {
	Service, Namespace string
	Addresses          []string // host:port
	CAFile             string
	Candidates         bool   // forward LeaseCandidates too
	AuthorizationUser  string // may create SubjectAccessReviews; optional
}

// fields is an object or a part of it. Unlike the API's Go types it can hold a null, by which kubectl apply removes a field.
type fields = map[string]any

// version is a version of the group, with the priority that kube-apiserver gives it.
type version struct {
	name     string
	priority int
}

// DefaultAPI returns an API that lacks only Addresses and CAFile.
func DefaultAPI() API { return API{Service: "leasehold", Namespace: "kube-system", Candidates: true} }

// ServerName returns the name that kube-apiserver expects in a node's certificate, whatever the address is.
func (a API) ServerName() string { return a.Service + "." + a.Namespace + ".svc" }

// Manifests returns the objects that point the group to Leasehold, in YAML. The APIServices come after all that they need.
func (a API) Manifests() ([]byte, error) {
	if err := a.checkNames(); err != nil {
		return nil, err
	}
	addresses, err := parseAddresses(a.Addresses)
	if err != nil {
		return nil, fmt.Errorf("--address: %w", err)
	}
	bundle, err := readBundle(a.CAFile)
	if err != nil {
		return nil, fmt.Errorf("--ca-file: %w", err)
	}
	objects := a.serviceObjects(addresses)
	if a.AuthorizationUser != "" {
		objects = append(objects, a.delegatorBinding(), a.reviewsSchema())
	}
	service := fields{"name": a.Service, "namespace": a.Namespace, "port": addresses[0].port}
	for _, v := range a.versions() {
		objects = append(objects, v.apiService(nil, service, bundle))
	}
	return encode("The server certificate of each Leasehold node must have the name "+a.ServerName()+".", objects)
}

func (a API) checkNames() error {
	if problems := validation.IsDNS1035Label(a.Service); len(problems) > 0 {
		return fmt.Errorf("--service: %q: %s", a.Service, problems[0])
	}
	if problems := validation.IsDNS1123Label(a.Namespace); len(problems) > 0 {
		return fmt.Errorf("--namespace: %q: %s", a.Namespace, problems[0])
	}
	if printable.Line(a.AuthorizationUser) != a.AuthorizationUser {
		return fmt.Errorf("--authorization-user: %q contains a control or invisible character", a.AuthorizationUser)
	}
	return nil
}

// undoManifests returns the APIServices as kube-apiserver makes them. Deleting them would leave the group unserved until
// a kube-apiserver starts.
func (a API) undoManifests() ([]byte, error) {
	if err := a.checkNames(); err != nil {
		return nil, err
	}
	versions := a.versions()
	objects := []fields{versions[0].apiService("onstart", nil, nil)}
	for _, v := range versions[1:] {
		// These versions are off by default. With "true", a kube-apiserver that does not serve one deletes its APIService at once.
		objects = append(objects, v.apiService("true", nil, nil))
	}
	return encode(fmt.Sprintf("After applying this, delete the remaining objects: kubectl delete --ignore-not-found --namespace %s service/%s endpointslice/%[2]s clusterrolebinding/%s flowschema/%s",
		a.Namespace, a.Service, a.bindingName(), a.schemaName()), objects)
}

// versions returns the versions to forward, that of Leases first.
func (a API) versions() []version {
	versions := []version{{"v1", 15}, {"v1beta1", 13}, {"v1alpha2", 12}}
	if !a.Candidates {
		return versions[:1]
	}
	return versions
}

// apiService returns the version's APIService. A nil argument removes its field; one left out would stay as it is.
func (v version) apiService(managed any, service fields, bundle []byte) fields {
	return fields{
		"apiVersion": "apiregistration.k8s.io/v1",
		"kind":       "APIService",
		"metadata":   fields{"name": v.name + "." + coordinationv1.GroupName, "labels": fields{automanaged: managed}},
		"spec": fields{
			"group": coordinationv1.GroupName, "groupPriorityMinimum": groupPriority,
			"version": v.name, "versionPriority": v.priority,
			"service": service, "caBundle": bundle,
		},
	}
}

func (a API) delegatorBinding() fields {
	return fields{
		"apiVersion": rbacv1.SchemeGroupVersion.String(),
		"kind":       "ClusterRoleBinding",
		"metadata":   fields{"name": a.bindingName()},
		"roleRef":    rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: "system:auth-delegator"},
		"subjects":   []rbacv1.Subject{{APIGroup: rbacv1.GroupName, Kind: rbacv1.UserKind, Name: a.AuthorizationUser}},
	}
}

// reviewsSchema exempts the reviews from kube-apiserver's queues. Each is part of a request that has its seat there already, so in a
// limited level a leader's renewal would wait behind ordinary users, or for its own seat.
func (a API) reviewsSchema() fields {
	return fields{
		"apiVersion": flowcontrolv1.SchemeGroupVersion.String(),
		"kind":       "FlowSchema",
		"metadata":   fields{"name": a.schemaName()},
		"spec": flowcontrolv1.FlowSchemaSpec{
			MatchingPrecedence:         reviewsPrecedence,
			PriorityLevelConfiguration: flowcontrolv1.PriorityLevelConfigurationReference{Name: flowcontrolv1.PriorityLevelConfigurationNameExempt},
			Rules: []flowcontrolv1.PolicyRulesWithSubjects{{
				Subjects: []flowcontrolv1.Subject{{Kind: flowcontrolv1.SubjectKindUser, User: &flowcontrolv1.UserSubject{Name: a.AuthorizationUser}}},
				ResourceRules: []flowcontrolv1.ResourcePolicyRule{{
					Verbs: []string{"create"}, APIGroups: []string{authorizationv1.GroupName}, Resources: []string{"subjectaccessreviews"}, ClusterScope: true,
				}},
			}},
		},
	}
}

func (a API) bindingName() string { return a.Service + ":auth-delegator" }
func (a API) schemaName() string  { return a.Service + "-reviews" }

// readBundle refuses a file that holds more than certificates, so that a key is never published.
func readBundle(path string) ([]byte, error) {
	if path == "" {
		return nil, errors.New("is required: kube-apiserver uses this CA to verify the nodes")
	}
	data, err := smallfile.ReadUpTo(path, smallfile.BundleLimit)
	if err != nil {
		return nil, err
	}
	if _, err := pemfile.Certificates(data); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return data, nil
}

func encode(comment string, objects []fields) ([]byte, error) {
	documents := make([][]byte, len(objects))
	for i, object := range objects {
		var err error
		if documents[i], err = yaml.Marshal(object); err != nil {
			return nil, err
		}
	}
	return fmt.Appendf(nil, "# %s\n%s", comment, bytes.Join(documents, []byte("---\n"))), nil
}

package chart

import (
	"crypto/tls"
	"encoding/json"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	authorizationv1 "k8s.io/api/authorization/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// apiServer stands in for kube-apiserver: it has Secrets, ConfigMaps, Services, Jobs, the StatefulSet and its Pods, and reviews that allow the user
// scheduler everything. A token is the name of a ServiceAccount, which has only the rights that the chart gives it.
type apiServer struct {
	authority []byte
	mu        sync.Mutex                     // guards what follows
	secrets   map[string]corev1.Secret       // by NAMESPACE/NAME
	rules     map[string][]rbacv1.PolicyRule // by NAMESPACE/ACCOUNT
	set       appsv1.StatefulSet
	configMap corev1.ConfigMap // of the nodes
	pods      corev1.PodList
	jobs      map[string]batchv1.JobConditionType // how each has ended
}

func newAPIServer(t *testing.T, hub *host) *apiServer {
	own := issue(t, certificateSpec{CommonName: "kube", IsCA: true, DNSNames: []string{"kubernetes.default.svc"}, IPAddresses: []net.IP{net.ParseIP(hubAddress)}}, nil)
	a := &apiServer{authority: own["ca.crt"], secrets: map[string]corev1.Secret{}, jobs: map[string]batchv1.JobConditionType{}}
	mux := http.NewServeMux()
	handle := func(pattern, verb, resource string, handler http.HandlerFunc) {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			a.mu.Lock()
			defer a.mu.Unlock()
			if !a.allows(r, verb, resource) {
				w.WriteHeader(http.StatusForbidden)
				return
			}
			w.Header().Set("Content-Type", "application/json")
			handler(w, r)
		})
	}
	const secrets = "/api/v1/namespaces/{namespace}/secrets"
	encode := func(object any) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) { _ = json.NewEncoder(w).Encode(object) }
	}
	handle("GET /api/v1/namespaces/{namespace}/pods", "list", "pods", encode(&a.pods))
	handle("GET /apis/apps/v1/namespaces/{namespace}/statefulsets/{name}", "get", "statefulsets", func(w http.ResponseWriter, r *http.Request) {
		if a.set.Name == "" {
			w.WriteHeader(http.StatusNotFound)
		}
		encode(&a.set)(w, r)
	})
	handle("GET /api/v1/namespaces/{namespace}/pods/{name}", "get", "pods", encode(corev1.Pod{}))
	handle("GET /api/v1/namespaces/{namespace}/services/{name}", "get", "services", encode(corev1.Service{Spec: corev1.ServiceSpec{ClusterIP: podAddress(0)}}))
	handle("GET /api/v1/namespaces/{namespace}/configmaps/{name}", "get", "configmaps", encode(&a.configMap))
	handle("GET /apis/batch/v1/namespaces/{namespace}/jobs/{name}", "get", "jobs", a.job)
	handle("DELETE /apis/batch/v1/namespaces/{namespace}/jobs/{name}", "delete", "jobs", a.job)
	handle("GET "+secrets+"/{name}", "get", "secrets", a.read)
	handle("PUT "+secrets+"/{name}", "update", "secrets", a.write)
	handle("POST "+secrets, "create", "secrets", a.write)
	handle("POST /apis/authorization.k8s.io/v1/subjectaccessreviews", "create", "subjectaccessreviews", review)
	server := &httptest.Server{Config: &http.Server{Handler: mux}, TLS: &tls.Config{Certificates: []tls.Certificate{pairIn(t, own)}}}
	require.NoError(t, hub.do(func() (err error) {
		server.Listener, err = net.Listen("tcp", hubAddress+":443")
		return err
	}))
	server.StartTLS()
	t.Cleanup(server.Close)
	return a
}

func (a *apiServer) grant(t *testing.T, all objects) {
	a.mu.Lock()
	defer a.mu.Unlock()
	roles := map[string][]rbacv1.PolicyRule{"/system:auth-delegator": {{Verbs: []string{"create"}, Resources: []string{"subjectaccessreviews"}}}}
	for _, role := range ofKind[rbacv1.Role](t, all, "Role") {
		roles[role.Namespace+"/"+role.Name] = role.Rules
	}
	a.rules = map[string][]rbacv1.PolicyRule{}
	for _, binding := range append(ofKind[rbacv1.RoleBinding](t, all, "RoleBinding"), ofKind[rbacv1.RoleBinding](t, all, "ClusterRoleBinding")...) {
		a.rules[binding.Namespace+"/"+binding.Subjects[0].Name] = roles[binding.Namespace+"/"+binding.RoleRef.Name]
	}
	for _, configMap := range ofKind[corev1.ConfigMap](t, all, "ConfigMap") {
		if configMap.Name == name {
			a.configMap = configMap
		}
	}
	for _, secret := range ofKind[corev1.Secret](t, all, "Secret") {
		if key := secret.Namespace + "/" + secret.Name; a.secrets[key].Name == "" {
			a.secrets[key] = secret
		}
	}
}

// publish shows a StatefulSet and its Pods. The tests with a control plane have real rollouts.
func (a *apiServer) publish(set appsv1.StatefulSet, nodes []*pod) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.set, a.pods.Items = set, make([]corev1.Pod, len(nodes))
	for i, node := range nodes {
		a.pods.Items[i].Name = node.name
	}
}

func (a *apiServer) secret(t *testing.T, name string) files {
	data := a.secretIn(namespace, name)
	require.NotNil(t, data, "no Secret %s", name)
	return data
}

func (a *apiServer) secretIn(namespace, name string) files {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.secrets[namespace+"/"+name].Data
}

func (a *apiServer) put(name string, data files) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.secrets[namespace+"/"+name] = corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: name}, Data: data}
}

func (a *apiServer) allows(r *http.Request, verb, resource string) bool {
	return slices.ContainsFunc(a.rules[r.PathValue("namespace")+"/"+strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")], func(rule rbacv1.PolicyRule) bool {
		return slices.Contains(rule.Verbs, verb) && slices.Contains(rule.Resources, resource) &&
			(rule.ResourceNames == nil || slices.Contains(rule.ResourceNames, r.PathValue("name")))
	})
}

func (a *apiServer) job(w http.ResponseWriter, r *http.Request) {
	ended, ok := a.jobs[r.PathValue("name")]
	if !ok {
		w.WriteHeader(http.StatusNotFound)
	} else if r.Method == http.MethodDelete {
		delete(a.jobs, r.PathValue("name"))
	}
	_ = json.NewEncoder(w).Encode(batchv1.Job{Status: batchv1.JobStatus{Conditions: []batchv1.JobCondition{{Type: ended, Status: corev1.ConditionTrue}}}})
}

// locked runs a function that uses the fields.
func (a *apiServer) locked(use func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	use()
}

func (a *apiServer) read(w http.ResponseWriter, r *http.Request) {
	secret, ok := a.secrets[r.PathValue("namespace")+"/"+r.PathValue("name")]
	if !ok {
		w.WriteHeader(http.StatusNotFound)
		return
	}
	_ = json.NewEncoder(w).Encode(secret)
}

func (a *apiServer) write(w http.ResponseWriter, r *http.Request) {
	var secret corev1.Secret
	if err := json.NewDecoder(r.Body).Decode(&secret); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	secret.ResourceVersion = "1"
	a.secrets[r.PathValue("namespace")+"/"+secret.Name] = secret
	if r.Method == http.MethodPost {
		w.WriteHeader(http.StatusCreated)
	}
}

func review(w http.ResponseWriter, r *http.Request) {
	var asked authorizationv1.SubjectAccessReview
	if err := json.NewDecoder(r.Body).Decode(&asked); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	asked.Status.Allowed = asked.Spec.User == "scheduler"
	_ = json.NewEncoder(w).Encode(asked)
}

package kubernetes

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	authenticationv1 "k8s.io/api/authentication/v1"
	authorizationv1 "k8s.io/api/authorization/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/yaml"

	"github.com/leasehold/leasehold/cmd/internal/testkit/manual"
)

var ownMounts = []string{"--user", "--map-root-user", "--mount"}

// lockInAPod creates the Role and the CronJob of docs/develop/distributed-locks.md, and runs the CronJob's command in a simulated Pod.
func lockInAPod(t *testing.T, server *apiserver, ca string) {
	if out, err := try(t, "unshare", append(ownMounts, "/bin/true")...); err != nil {
		t.Skipf("no mount namespace: %v %s", err, out)
	}
	page, namespace := manual.Read(t, "../../../../docs/develop/distributed-locks.md"), server.namespace(t)
	server.createManifest(t, namespace, page.Section("Permissions").Code("yaml", ""))
	server.createManifest(t, namespace, page.Section("A Kubernetes CronJob").Code("yaml", ""))
	cronJob, err := server.BatchV1().CronJobs(namespace).Get(t.Context(), "report", metav1.GetOptions{})
	require.NoError(t, err)
	job := cronJob.Spec.JobTemplate.Spec
	requireNoRetry(t, job)
	p := newPod(t, server, ca, namespace, job.Template.Spec.ServiceAccountName)

	command := job.Template.Spec.Containers[0].Command
	require.NotContains(t, strings.Join(command, " "), "$$", "a kubelet would change the command")
	runJob := func(now, status string) (string, error) {
		return p.run(t, slices.Concat([]string{"env", "NOW=" + now, "STATUS=" + status}, command)...)
	}
	out, err := runJob("2030-01-02T03:00Z", "3") // creates the Lease
	require.ErrorContains(t, err, "exit status 3", out)
	assert.Equal(t, "ran\n", out)
	out, err = runJob("2030-01-02T03:01Z", "3")
	require.NoError(t, err, "the page says that a retry exits with 0: %s", out)
	assert.NotContains(t, strings.Split(out, "\n"), "ran")
	out, err = runJob("2030-01-02T04:00Z", "0") // updates it
	require.NoError(t, err, out)
	assert.Equal(t, "ran\n", out)

	out, err = p.run(t, "leasehold", "lock", "another", "--", "true")
	require.ErrorContains(t, err, "exit status 125")
	assert.Contains(t, out, "forbidden")

	out, err = p.run(t, "leasehold", "leases", "report")
	require.NoError(t, err, out)
	assert.Regexp(t, `(?s)^healthy: the last run, .* succeeded\n.*\nreport +- `, out)
	assert.Contains(t, out, "2030-01-02T04")
}

func requireNoRetry(t *testing.T, job batchv1.JobSpec) {
	require.NotNil(t, job.BackoffLimit)
	require.Zero(t, *job.BackoffLimit)
	require.Equal(t, corev1.RestartPolicyNever, job.Template.Spec.RestartPolicy)
}

// createManifest sends each document as it is written. Unknown fields are errors.
func (a *apiserver) createManifest(t *testing.T, namespace, manifest string) {
	clients := map[string]rest.Interface{
		"v1":                           a.CoreV1().RESTClient(),
		"batch/v1":                     a.BatchV1().RESTClient(),
		"rbac.authorization.k8s.io/v1": a.RbacV1().RESTClient(),
	}
	for document := range strings.SplitSeq(manifest, "---\n") {
		var kind metav1.TypeMeta
		require.NoError(t, yaml.Unmarshal([]byte(document), &kind))
		require.Contains(t, clients, kind.APIVersion)
		request := clients[kind.APIVersion].Post().Namespace(namespace).Resource(strings.ToLower(kind.Kind) + "s")
		request.Param("fieldValidation", "Strict").SetHeader("Content-Type", "application/yaml").Body([]byte(document))
		require.NoError(t, request.Do(t.Context()).Error(), document)
	}
}

// pod runs commands in a mount namespace that has a service account's files where a kubelet puts them.
type pod struct {
	address, token, namespace, ca string
	image                         string // a directory on the PATH
}

// startContainer adds two programs to the image: a date that prints $NOW, and a make-report that exits with $STATUS.
const startContainer = `
	export PATH=$5:/var/run/bin:/usr/bin:/bin HOME=/none KUBERNETES_SERVICE_HOST=${1%:*} KUBERNETES_SERVICE_PORT=${1#*:}
	mount -t tmpfs none /var/run; d=/var/run/secrets/kubernetes.io/serviceaccount; mkdir -p $d /var/run/bin
	printf %s "$2" >$d/token; printf %s "$3" >$d/namespace; cp "$4" $d/ca.crt
	printf '#!/bin/sh\nexec /bin/date -d "$NOW" "$@"\n' >/var/run/bin/date
	printf '#!/bin/sh\necho ran; exit "$STATUS"\n' >/var/run/bin/make-report
	chmod +x /var/run/bin/*
	shift 5; exec "$@"`

// newPod returns when kube-apiserver's authorizer has seen that the account may create Leases.
func newPod(t *testing.T, server *apiserver, ca, namespace, account string) pod {
	create := metav1.CreateOptions{}
	token, err := server.CoreV1().ServiceAccounts(namespace).CreateToken(t.Context(), account, &authenticationv1.TokenRequest{}, create)
	require.NoError(t, err)
	question := &authorizationv1.SubjectAccessReview{Spec: authorizationv1.SubjectAccessReviewSpec{
		User:               "system:serviceaccount:" + namespace + ":" + account,
		ResourceAttributes: &authorizationv1.ResourceAttributes{Namespace: namespace, Verb: "create", Group: "coordination.k8s.io", Resource: "leases"},
	}}
	server.await(t, func() error {
		review, err := server.AuthorizationV1().SubjectAccessReviews().Create(t.Context(), question, create)
		if err == nil && !review.Status.Allowed {
			return errors.New("the service account may not create Leases")
		}
		return err
	})
	image := t.TempDir()
	require.NoError(t, os.Symlink(programs["leasehold"], filepath.Join(image, "leasehold")))
	return pod{address: strings.TrimPrefix(server.config.Host, "https://"), token: token.Status.Token, namespace: namespace, ca: ca, image: image}
}

func (p pod) run(t *testing.T, command ...string) (string, error) {
	shell := []string{"/bin/sh", "-ec", startContainer, "sh", p.address, p.token, p.namespace, p.ca, p.image}
	return try(t, "unshare", slices.Concat(ownMounts, shell, command)...)
}

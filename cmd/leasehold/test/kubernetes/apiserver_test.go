package kubernetes

import (
	"slices"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
)

// apiserver is a kube-apiserver. Its address and its clients outlive restarts.
type apiserver struct {
	*process
	*kubernetes.Clientset // an administrator's
	config                *rest.Config
	command               []string // the program, and its arguments before the flags
	flags                 []string // beside those that leasehold dev writes
}

// newAPIServer uses the kubeconfig that leasehold dev writes, with a free port in place of kube-apiserver's default.
func newAPIServer(t *testing.T, kubeconfig, etcdURL string) *apiserver {
	port := devtest.Ports(t)
	config, err := clientcmd.BuildConfigFromFlags("https://"+loopback(port), kubeconfig)
	require.NoError(t, err)
	config.QPS = -1
	return &apiserver{Clientset: kubernetes.NewForConfigOrDie(config), config: config, command: []string{"kube-apiserver"}, flags: []string{
		"--secure-port=" + strconv.Itoa(port), "--etcd-servers=" + etcdURL, "--etcd-compaction-interval=30s",
		"--authorization-mode=Node,RBAC", "--enable-admission-plugins=NodeRestriction",
		"--runtime-config=coordination.k8s.io/v1beta1=true",                           // LeaseCandidates, without the controllers that would change them
		"--shutdown-watch-termination-grace-period=1s", "--shutdown-send-retry-after", // or it waits a minute for open watches
	}}
}

// start runs kube-apiserver with further flags, and waits until it is ready.
func (a *apiserver) start(t *testing.T, flags []string) {
	a.launch(t, flags)
	a.awaitPath(t, "/readyz")
}

func (a *apiserver) launch(t *testing.T, flags []string) {
	a.process = start(t, a.command[0], slices.Concat(a.command[1:], a.flags, flags)...)
}

func (a *apiserver) awaitPath(t *testing.T, path string) {
	a.await(t, func() error { return a.RESTClient().Get().AbsPath(path).Do(t.Context()).Error() })
}

// namespace creates a new namespace, and returns its name.
func (a *apiserver) namespace(t *testing.T) string {
	created, err := a.CoreV1().Namespaces().Create(t.Context(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{GenerateName: "test-"}}, metav1.CreateOptions{})
	require.NoError(t, err)
	return created.Name
}

package kubeadm

import (
	"fmt"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

// volume is a PersistentVolume on one host. fsGroup works on local volumes, but not on a hostPath.
const volume = `mkdir /var/volume; kubectl apply -f - <<E
apiVersion: v1
kind: PersistentVolume
metadata: {name: host%[1]d}
spec:
  capacity: {storage: 10Gi}
  accessModes: [ReadWriteOnce]
  storageClassName: local
  local: {path: /var/volume}
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [host%[1]d]}]}]}}
E`

const storageClass = `kubectl apply -f - <<E
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: local, annotations: {storageclass.kubernetes.io/is-default-class: "true"}}
provisioner: kubernetes.io/no-provisioner
volumeBindingMode: WaitForFirstConsumer
E`

// chart installs the chart by the commands of helm.md, with the image of the Dockerfile, and restarts its pods.
func chart(t *testing.T, o *operator, _ *witness) {
	o.do(t, "dns")
	buildImage(t, o.shared("image.tar"), "registry.example.org/leasehold:"+strings.Fields(o.on(t, 1, "leasehold version"))[1])
	o.on(t, 1, storageClass)
	for _, host := range hosts {
		o.on(t, host, "ctr -n k8s.io images import image.tar\n"+fmt.Sprintf(volume, host))
	}
	o.on(t, 1, `mkdir -p docs/deploy; cp admin.conf chart.conf
		kubectl create namespace leasehold; kubectl label namespace leasehold pod-security.kubernetes.io/enforce=restricted`)
	local(t, "cp", "-r", filepath.Join(repository, "docs/deploy/chart"), o.shared("docs/deploy"))

	const own = "export KUBECONFIG=chart.conf\n" // the page changes the context's namespace
	o.run(t, own+readChartInstallation(t), 1)
	o.run(t, own+`kubectl rollout restart statefulset/leasehold
kubectl rollout status statefulset/leasehold --timeout 5m
kubectl exec leasehold-0 -- /leasehold status`, 1)
}

// buildImage builds what make image does, in a store of its own.
func buildImage(t *testing.T, archive, name string) {
	store := t.TempDir()
	local(t, "buildah", "--storage-driver", "vfs", "--root", store+"/root", "--runroot", store+"/run", "build", "--isolation", "chroot",
		"--build-arg", "TARGETARCH="+runtime.GOARCH, "-f", filepath.Join(repository, "docs/deploy/Dockerfile"),
		"-t", "docker-archive:"+archive+":"+name, filepath.Join(repository, "dist/image"))
}

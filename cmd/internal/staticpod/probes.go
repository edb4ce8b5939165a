package staticpod

import (
	"bytes"
	"fmt"
	"io"
	"path/filepath"

	"github.com/leasehold/leasehold/cmd/internal/smallfile"
)

// kubernetesDir is kubeadm's directory on a control plane host.
const kubernetesDir = "/etc/kubernetes"

// WarnOfLostProbes warns if this host has the patch for kube-apiserver's probes, but its manifest was written without it, as by a
// kubeadm upgrade without --patches. No node can see that.
func WarnOfLostProbes(out io.Writer) { warnOfLostProbes(out, kubernetesDir) }

func warnOfLostProbes(out io.Writer, dir string) {
	const exclude = "exclude=etcd-override-0"
	patches, file := filepath.Join(dir, "patches"), filepath.Join(dir, "manifests", "kube-apiserver.yaml")
	patch, _ := smallfile.Read(filepath.Join(patches, "kube-apiserver-leasehold.yaml")) // other hosts have neither file
	manifest, _ := smallfile.Read(file)
	if bytes.Contains(patch, []byte(exclude)) && bytes.Contains(manifest, []byte(":7642")) && !bytes.Contains(manifest, []byte(exclude)) {
		fmt.Fprintf(out, "warning: the health probes in %s lack Leasehold's patch, so an outage of Leasehold would stop this kube-apiserver.\nTo apply the patch, run this on each control plane host:\n  kubeadm upgrade node phase control-plane --patches %s\n", file, patches)
	}
}

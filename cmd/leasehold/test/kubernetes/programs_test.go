package kubernetes

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"k8s.io/klog/v2"

	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
)

// tools maps programs to their packages, whose versions go.mod fixes.
var tools = map[string]string{
	"kube-apiserver": "k8s.io/kubernetes/cmd/kube-apiserver",
	"etcd":           "go.etcd.io/etcd/server/v3",
	"etcdctl":        "go.etcd.io/etcd/etcdctl/v3",
	"etcdutl":        "go.etcd.io/etcd/etcdutl/v3",
}

// programs maps leasehold and the tools to their files. TestMain writes it.
var programs = map[string]string{"unshare": "unshare"}

func TestMain(m *testing.M) {
	klog.SetLogger(klog.Logger{}) // client-go reports each restart that the tests cause
	devtest.Main(m, providePrograms)
}

func providePrograms() (err error) {
	given := os.Getenv("LEASEHOLD_KUBETEST_BIN")
	for name, source := range tools {
		if given == "" {
			programs[name], err = build(".", source, filepath.Join(devtest.Dir(), name))
		} else if programs[name], err = exec.LookPath(filepath.Join(given, name)); err != nil {
			err = fmt.Errorf("LEASEHOLD_KUBETEST_BIN: %w", err)
		}
		if err != nil {
			return err
		}
	}
	if err := findOptionalPrograms(given); err != nil {
		return err
	}
	programs["leasehold"], err = devtest.Server()
	return err
}

// findOptionalPrograms adds the kube-apiserver of another version, and the controller managers. The built kube-apiserver runs with the
// other version's controller manager if it has none beside it.
func findOptionalPrograms(given string) (err error) {
	if other := os.Getenv("LEASEHOLD_KUBETEST_OTHER"); other != "" {
		if programs["other-kube-apiserver"], err = exec.LookPath(filepath.Join(other, "kube-apiserver")); err != nil {
			return fmt.Errorf("LEASEHOLD_KUBETEST_OTHER: %w", err)
		}
		if file, err := exec.LookPath(filepath.Join(other, "kube-controller-manager")); err == nil {
			programs["other-kube-controller-manager"], programs["kube-controller-manager"] = file, file
		}
	}
	if file := os.Getenv("LEASEHOLD_KUBETEST_OLD_ETCD"); file != "" {
		programs["old-etcd"] = file
	}
	// Without a directory, this searches the PATH.
	if file, err := exec.LookPath(filepath.Join(given, "kube-controller-manager")); err == nil {
		programs["kube-controller-manager"] = file
	}
	return nil
}

// release names the programs of one version of Kubernetes. Its controller manager may be missing.
type release struct{ apiserver, manager string }

var built = release{"kube-apiserver", "kube-controller-manager"}

func inBothReleases(t *testing.T, test func(*testing.T, release)) {
	t.Run("Built", func(t *testing.T) { test(t, built) })
	t.Run("Other", func(t *testing.T) {
		other := release{"other-kube-apiserver", "other-kube-controller-manager"}
		if programs[other.apiserver] == "" {
			t.Skip("LEASEHOLD_KUBETEST_OTHER names no directory with another version of kube-apiserver")
		}
		test(t, other)
	})
}

func build(module, source, file string) (string, error) {
	if out, err := exec.Command("go", "build", "-C", module, "-o", file, source).CombinedOutput(); err != nil {
		return "", fmt.Errorf("build %s: %w\n%s", source, err, out)
	}
	return file, nil
}

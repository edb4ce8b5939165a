package e2e

import (
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
)

// Each case has its own /etc, and no network.
func TestCommandsNameTheLocalFileThatTheyCannotUse(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	t.Parallel()
	const host = `set -e; mount -t tmpfs -o mode=755 none /etc; cd /etc; mkdir -p kubernetes/{manifests,pki} leasehold
		touch lh; mount --bind "$0" lh; pod=kubernetes/manifests/leasehold.yaml; nobody='setpriv --reuid 65534 --regid 65534 --clear-groups'
		./lh kubernetes manifest --address host1 --init >$pod
		tab() { sed -i 's/^    - serve/\t- serve/' $pod; }
		own() { ./lh init --no-package 127.0.0.1 &>/dev/null; export KUBECONFIG=admin.kubeconfig; }
		`
	const manifest = "static Pod manifest /etc/kubernetes/manifests/leasehold.yaml: "
	for script, want := range map[string]string{
		"tab; ./lh status":                      "^leasehold: " + manifest + "yaml: line 29",
		"tab; ./lh cluster members":             "^leasehold: " + manifest + "yaml: line 29",
		"tab; ./lh snapshot save b":             "^leasehold: " + manifest + "yaml: line 29",
		"tab; ./lh snapshot from-etcd b":        "^leasehold: " + manifest + "yaml: line 29.*\n.*Pass --endpoints",
		"./lh status":                           "^leasehold: " + manifest + ".*etcd/ca.crt: no such file",
		"./lh snapshot from-etcd b":             "^leasehold: " + manifest + ".*etcd/ca.crt: no such file",
		"chmod 600 $pod; $nobody ./lh status":   manifest + "permission denied .*as root",
		"chmod 700 kub*; $nobody ./lh status":   manifest + "permission denied .*\nno kubeconfig found",
		"sed -i s/-at=/-a=/ $pod; ./lh status":  "warning: " + manifest + "unknown flag: --promote-a",
		"sed -i s/at=3/at=x/ $pod; ./lh status": "warning: " + manifest + ".*--promote-at",

		"tab; own; ./lh status": "^NO RESPONSE",
		"tab; own; KUBECONFIG=<(cat admin.kubeconfig) ./lh status": "^NO RESPONSE",
		"tab; own; cp pki/ca.crt kubernetes/pki; ./lh status":      "warning: " + manifest + ".*\nNO RESPONSE",

		"rm $pod; ./lh status": "^leasehold: no kubeconfig found: neither",
		"rm $pod; echo 'a: [' >leasehold/serve.yaml; ./lh status": "node configuration: .*/etc/leasehold/serve.yaml",
		"rm $pod; touch leasehold/serve.yaml; ./lh status":        "serve.yaml does not set data-dir",
		"rm $pod; ln -s gone leasehold/serve.yaml; ./lh status":   "serve.yaml: no such file",
		"rm $pod; chmod 700 leasehold; $nobody ./lh status":       "serve.yaml: permission denied .*sudo",
		"rm $pod; mkdir -m 700 .kube; $nobody ./lh leases":        ".kube/config: permission denied",
		"ln -s gone k; KUBECONFIG=k ./lh status":                  `"k" is a symbolic link`,
	} {
		command := exec.CommandContext(t.Context(), "bash", "-c", host+script, leasehold)
		command.Env = []string{"HOME=/etc", "PATH=" + os.Getenv("PATH")}
		command.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS | syscall.CLONE_NEWNET}
		output, err := command.CombinedOutput()
		assert.EqualError(t, err, "exit status 1", script)
		assert.Regexp(t, want, strings.TrimSpace(string(output)), script)
	}
}

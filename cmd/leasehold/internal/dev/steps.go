package dev

import (
	"fmt"
	"path/filepath"
	"strings"

	"github.com/leasehold/leasehold/cmd/internal/printable"
	"github.com/leasehold/leasehold/httpapi/ui"
)

// sayReady prints how to use the cluster. Scripts wait for the line that begins with "ready".
func (d *devCluster) sayReady() {
	l := d.layout
	d.say("ready: %d nodes on https://%s and higher ports, load balancer on https://%s", l.Nodes, l.API(1), l.balancer())
	d.say("try: kubectl --kubeconfig %s get leases --all-namespaces", l.shellPath("kubeconfig"))
	if path := l.shellPath("kubeconfig"); !strings.ContainsRune(path, filepath.ListSeparator) { // KUBECONFIG is a list
		d.say("use it from another terminal: export KUBECONFIG=%s", path)
	}
	d.say("browse: https://%s%s (accept the certificate, and paste the token from: cat %s)", l.balancer(), ui.Path, l.shellPath("admin.token"))
	if l.Kubernetes {
		d.sayKubernetesSteps()
	}
	d.say("press Ctrl-C to stop the cluster; its data stays in %s", l.shellPath())
}

func (d *devCluster) say(format string, args ...any) {
	d.mu.Lock()
	defer d.mu.Unlock()
	fmt.Fprintln(d.out, printable.Line(fmt.Sprintf(format, args...)))
}

// shellPath is Path for a printed command, which must work in any directory.
func (l Layout) shellPath(parts ...string) string {
	path := l.Path(parts...)
	if absolute, err := filepath.Abs(path); err == nil {
		path = absolute
	}
	return printable.ShellWord(path)
}

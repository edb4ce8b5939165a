package e2e

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	utilnet "k8s.io/apimachinery/pkg/util/net"
	coordinationclient "k8s.io/client-go/kubernetes/typed/coordination/v1"
	"k8s.io/client-go/rest"
)

// rehearsal runs steps in any order, and checks after each that the cluster still serves, has its data, and is what status says.
type rehearsal struct {
	*operator
	procedure

	serving []int  // the hosts whose nodes accepted a write at the last observation
	status  string // the output at the last observation

	// These are names of Leases whose creation was acknowledged.
	written       []string // must exist
	backedUp, old []string // in the backup, and in the cluster before a recovery or restore
	abandoning    bool     // the next step that stops the cluster goes back to the old one

	abandonedRevision uint64 // the last one of a new cluster that was stopped to go back to the old one
}

func rehearse(t *testing.T, p procedure) *rehearsal {
	r := &rehearsal{procedure: p, serving: []int{1, 2, 3}}
	if p.release == "" {
		r.operator = installed(t)
	} else {
		r.operator = installedBy(t, p.release)
	}
	r.observe()
	if p.given != nil {
		p.given(r)
		r.observe()
	}
	return r
}

// complete runs steps that end with the procedure's last one, and checks that it has had its effect.
func (r *rehearsal) complete(steps ...string) {
	r.run("touch begun")
	r.do(steps...)
	r.requireVerdict(cmp.Or(r.verdict, threeHealthy))
	if r.then != nil {
		r.then(r)
	}
}

func (r *rehearsal) requireVerdict(verdict string) {
	out, _ := r.await("leasehold status --kubeconfig admin.kubeconfig", regexp.MustCompile(regexp.QuoteMeta(steady(verdict))))
	require.Contains(r.t, out, verdict)
}

// withHost2Down runs steps while host2 is powered off. They are not expected to succeed.
func (r *rehearsal) withHost2Down(steps ...string) {
	recoveredAlone := slices.Equal(r.serving, []int{2})
	r.powerOff(2)
	r.observe()
	for _, step := range steps {
		r.do(impatient(step))
	}
	r.powerOn(2)
	if recoveredAlone { // the page says to start the nodes for which it waits
		r.requireVerdict("NOT SERVING: n2 has restarted after a recovery or restore")
		r.run("for host in host1 host3; do ssh -t $host sudo systemctl start leasehold; done")
		r.serving = []int{2}
	}
	r.observe()
}

func impatient(step string) string {
	return regexp.MustCompile(`--wait \w+`).ReplaceAllString(step, "--wait 2s")
}

// do runs steps, whether or not they fail. It watches the processes meanwhile, because an outage can end before its step does.
func (r *rehearsal) do(steps ...string) {
	for _, step := range steps {
		if strings.HasPrefix(step, "leasehold status") { // observe has already waited
			step = impatient(step)
		}
		ended := make(chan string, 1)
		go func() {
			out, err := r.paste(packageCopy.Replace(step))
			r.t.Logf("$ %s\n%s(error: %v)", step, out, err)
			ended <- out
		}()
		kept := true
		for ; len(ended) == 0 || r.rebooting(); time.Sleep(10 * time.Millisecond) {
			kept = kept && r.majorityRuns()
		}
		announced := r.mayStop(step)
		require.True(r.t, len(r.serving) == 0 || kept && r.majorityRuns() || announced, "this step took the quorum of hosts %v away:\n%s", r.serving, step)
		// The exit code may be that of a later command in the step.
		if strings.Contains(<-ended, "the new cluster begins at") && r.rewinds != "" && strings.Contains(step, r.rewinds) {
			r.written = slices.Clone(r.backedUp)
		}
		if announced && r.abandoning {
			r.written, r.abandoning = slices.Clone(r.old), false
		}
		r.observe()
	}
}

// packageCopy adapts a step to the stand-in for the package, which is leasehold.deb.
var packageCopy = strings.NewReplacer("scp dist/leasehold_*_amd64.deb $host:leasehold.deb", "scp leasehold.deb $host:")

// mayStop reports whether the page allows a step to stop the cluster that serves.
func (r *rehearsal) mayStop(step string) bool {
	switch {
	case r.stops == "" || !strings.Contains(step, r.stops):
		return false
	case r.stops == stopsNode:
		return r.abandoning
	case r.stops == forces: // a repetition recovers again, until n3 has joined
		return r.abandoning || !slices.Contains(r.serving, 3)
	}
	return true
}

// paste runs a step as an interactive shell does: a failure ends neither a loop nor a pipeline.
func (o *operator) paste(step string) (string, error) { return o.try("set +e +o pipefail\n" + step) }

func (r *rehearsal) rebooting() bool {
	hosts, _ := filepath.Glob(filepath.Join(r.hosts, "*/run/rebooting")) // the pattern is valid
	return len(hosts) > 0
}

func (r *rehearsal) majorityRuns() bool { return 2*len(r.running(r.serving...)) > len(r.serving) }

// running returns those of the hosts whose node has a process. Taking a service's lock instead would mislead systemctl.
func (r *rehearsal) running(hosts ...int) []int {
	return slices.DeleteFunc(slices.Clone(hosts), func(k int) bool {
		pid, _ := os.ReadFile(r.path(k, "run/leasehold.pid"))
		command, _ := os.ReadFile("/proc/" + strings.TrimSpace(string(pid)) + "/cmdline")
		return !strings.Contains(string(command), r.path(k, "etc"))
	})
}

// observe waits until nothing is pending: either all running nodes serve the same data, have been replaced or stay out, or the cluster
// cannot serve. So a step cannot have a later effect through a node that is still starting, joining, or about to find another cluster.
func (r *rehearsal) observe() {
	mustServe, serving := r.majorityRuns(), []int(nil)
	require.EventuallyWithT(r.t, func(c *assert.CollectT) {
		running := r.running(1, 2, 3, 4, 5)
		serving = slices.DeleteFunc(slices.Clone(running), func(k int) bool { return !r.write(k) })
		status, err := r.try("leasehold status --kubeconfig admin.kubeconfig")
		r.status = status
		if len(serving) == 0 {
			require.False(c, mustServe, "the cluster no longer serves:\n%s", status)
			require.Error(c, err, "no node accepts a write:\n%s", status)
			tooFew := fmt.Sprintf(`NOT SERVING: .* and [%d-9] are needed`, len(running)+1)
			require.Regexp(c, "^(NO RESPONSE|REPLACED|"+tooFew+")", status, "an election or a startup is under way")
			return
		}
		for _, k := range running {
			if slices.Contains(serving, k) {
				stored := r.read(c, k)
				missing := slices.DeleteFunc(slices.Clone(r.written), func(name string) bool { return slices.Contains(stored, name) })
				require.Empty(c, missing, "host%d lacks acknowledged writes:\n%s", k, status)
			} else {
				require.Regexp(c, fmt.Sprintf(`n%d([^(;]* in cluster \w+ \(not serving, replaced| stays out)`, k), status, "host%d runs, but does not serve", k)
			}
		}
		require.True(c, err == nil || strings.HasPrefix(status, "DIFFERENT CLUSTERS"), "hosts %v serve:\n%s", serving, status)
		if strings.HasPrefix(status, "healthy") {
			members, err := r.try("leasehold cluster members --kubeconfig admin.kubeconfig")
			require.NoError(c, err, members)
			require.Len(c, serving, strings.Count(members, ":7543"), "not all members serve:\n%s%s", members, status)
		}
	}, patience, 100*time.Millisecond)
	r.serving = serving
	verdict, _, _ := strings.Cut(r.status, "\n")
	r.t.Logf("hosts %v serve; %s", serving, verdict)
}

// write creates a Lease through the node on host k, and reports whether that was acknowledged.
func (r *rehearsal) write(k int) bool {
	lease := &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Name: strings.ToLower(rand.Text())}}
	if r.request(k, "POST", func(q *rest.Request) error { return q.Body(lease).Do(r.t.Context()).Error() }) != nil {
		return false
	}
	r.written = append(r.written, lease.Name)
	return true
}

func (r *rehearsal) read(c *assert.CollectT, k int) (names []string) {
	var list coordinationv1.LeaseList
	require.NoError(c, r.request(k, "GET", func(q *rest.Request) error { return q.Do(r.t.Context()).Into(&list) }))
	for _, lease := range list.Items {
		names = append(names, lease.Name)
	}
	return names
}

// revision returns the current revision of the node on host k, or 0 if it does not serve.
func (r *rehearsal) revision(k int) uint64 {
	var list coordinationv1.LeaseList
	_ = r.request(k, "GET", func(q *rest.Request) error { return q.Do(r.t.Context()).Into(&list) })
	revision, _ := strconv.ParseUint(list.ResourceVersion, 10, 64)
	return revision
}

// request makes one attempt at the node on host k, without a load balancer.
func (r *rehearsal) request(k int, verb string, send func(*rest.Request) error) error {
	config := r.through(k, "admin.kubeconfig")
	config.Host, config.Timeout = fmt.Sprintf("https://%s:%d", hostAddress(k), r.port), 5*time.Second
	client, err := rest.HTTPClientFor(config)
	require.NoError(r.t, err)
	defer utilnet.CloseIdleConnectionsFor(client.Transport)
	leases, err := coordinationclient.NewForConfigAndClient(config, client)
	require.NoError(r.t, err)
	return send(leases.RESTClient().Verb(verb).Namespace("default").Resource("leases").MaxRetries(0))
}

package e2e

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"iter"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
)

// operator runs the procedures of docs/operations against real processes. Each of five hosts is a loopback address and a directory, which
// the scripts in testdata/standins use in place of ssh, sudo and systemd. So users, ownership and the units' sandbox are not tested here.
type operator struct {
	t          *testing.T
	dir, hosts string
	port       int // of the API
	group      int // of all processes
	env        []string
	enter      []string // the command that enters the workstation's namespaces, if it has any

	toReal, toPage *strings.Replacer // names and ports
	edit           *strings.Replacer // what the reader changes in the page's examples
}

const (
	balancerOffset = 50 // from the API port
	metricsOffset  = 51
)

// hostAddress returns the address of host k, or that of leases.example.org for 0.
func hostAddress(k int) string { return fmt.Sprint("127.0.0.", 10+k) }

// newOperator returns an operator whose hosts have the package, and nothing else.
func newOperator(t *testing.T) *operator {
	o := &operator{t: t, dir: t.TempDir(), hosts: t.TempDir(), port: devtest.Ports(t), edit: strings.NewReplacer()}
	port := func(offset int) string { return strconv.Itoa(o.port + offset) }
	names := []string{"leases.example.org", hostAddress(0), ":7443", ":" + port(0), ":7543", ":" + port(100), ":7493", ":" + port(balancerOffset)}
	joins, back := []string{}, []string{"serve.yaml.rooted", "serve.yaml"}
	for k := 1; k <= 5; k++ {
		host, address := fmt.Sprint("host", k), hostAddress(k)
		bundle := address + "_" + port(0)
		joins = append(joins, "init --join "+host, "init --join "+address+":"+port(0))
		names = append(names, host+".tar", bundle+".tar", host+".bundle", bundle+".bundle", host, address)
		back = append(back, filepath.Join(o.hosts, address), "")
		for _, dir := range []string{"home", "run", "etc/leasehold", "etc/leasehold-proxy", "var/lib/leasehold"} {
			require.NoError(t, os.MkdirAll(o.path(k, dir), 0o700))
		}
	}
	for i := 0; i < len(names); i += 2 {
		back = append(back, names[i+1], names[i])
	}
	o.toReal, o.toPage = strings.NewReplacer(append(joins, names...)...), strings.NewReplacer(back...)
	standIns, err := filepath.Abs("testdata/standins")
	require.NoError(t, err)
	o.env = append(os.Environ(), "PATH="+standIns+":"+filepath.Dir(leasehold)+":"+os.Getenv("PATH"), "HOME="+o.dir, "KUBECONFIG=",
		"HOSTS="+o.hosts, "UNITS="+filepath.Join(repository(t), "docs/deploy/package"),
		"PROXY_PORT="+port(balancerOffset), "METRICS_PORT="+port(metricsOffset))
	o.startGroup()
	return o
}

// startGroup starts the leader of a process group. It kills the group when its input is closed, so also if the test is killed.
func (o *operator) startGroup() {
	leader := exec.Command("sh", "-c", "read line; kill -KILL 0")
	leader.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	input, err := leader.StdinPipe()
	require.NoError(o.t, err)
	require.NoError(o.t, leader.Start())
	o.group = leader.Process.Pid
	o.t.Cleanup(func() {
		input.Close()
		_ = leader.Wait()                                               // killed
		logs, _ := filepath.Glob(filepath.Join(o.hosts, "*/run/*.log")) // the pattern is valid
		for _, log := range logs {
			assert.NoError(o.t, exec.Command("flock", strings.TrimSuffix(log, "log")+"lock", "true").Run(), "wait for the service to exit")
			if text, err := os.ReadFile(log); err == nil && o.t.Failed() {
				o.t.Logf("%s:\n%s", log, text)
			}
		}
	})
}

// installed returns an operator who has installed three nodes by the steps that init prints. The Lease scheduler has been held once.
// A holder of another Lease checks the verdict of status until the test ends.
func installed(t *testing.T) *operator {
	o := newOperator(t)
	o.runPrinted(initThreeHosts)
	o.useCluster()
	return o
}

const initThreeHosts = "leasehold init host1:7443 host2:7443 host3:7443"

// installedBy is like installed, but a former release has written pki/, and still runs on the three hosts.
func installedBy(t *testing.T, release string) *operator {
	o := newOperator(t)
	o.run("echo " + devtest.Former(t, release) + ` >former.deb
		for host in host1 host2 host3; do scp former.deb $host:; ssh -t $host sudo apt install ./former.deb; done`)
	o.runPrinted("PATH=" + o.path(1, "bin") + ":$PATH\n" + initThreeHosts)
	o.useCluster()
	return o
}

func (o *operator) useCluster() {
	o.run("leasehold lock scheduler --kubeconfig scheduler.kubeconfig -- true")
	devtest.StartHolder(o.t, devtest.HolderConfig{Kubeconfig: filepath.Join(o.dir, "admin.kubeconfig"), Status: func(context.Context) string {
		out, _ := o.try("leasehold status --kubeconfig admin.kubeconfig")
		return out
	}})
}

// path returns a file of host k.
func (o *operator) path(k int, name string) string {
	return filepath.Join(o.hosts, hostAddress(k), name)
}

// try runs a script until a command fails. The script and the output have the names and ports of the documentation.
func (o *operator) try(script string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 3*patience)
	defer cancel()
	// set -e would ignore a failure within a list, such as A && B.
	strict := listEnd.ReplaceAllString(script, " || exit$1")
	words := slices.Concat(o.enter, []string{"bash", "-eo", "pipefail", "-c", o.toReal.Replace(strict)})
	command := exec.CommandContext(ctx, words[0], words[1:]...)
	command.Dir, command.Env, command.WaitDelay = o.dir, o.env, time.Second
	command.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pgid: o.group}
	out, err := command.CombinedOutput()
	return o.toPage.Replace(string(out)), err
}

var listEnd = regexp.MustCompile(`(?: \|\| break)?(\ndone\n)`)

func (o *operator) run(script string) string {
	o.t.Helper()
	out, err := o.try(script)
	require.NoError(o.t, err, "%s\n%s", script, out)
	return out
}

// runPrinted runs a command, and then the steps that it prints.
func (o *operator) runPrinted(command string) {
	o.t.Helper()
	o.run(command + " >steps.sh\n. ./steps.sh")
}

// undo runs the command that the output of init names for that purpose.
func (o *operator) undo(out string) {
	o.t.Helper()
	command := regexp.MustCompile("to undo this .*?: (.*)").FindStringSubmatch(out)
	require.NotNil(o.t, command, out)
	o.run(command[1])
}

// await repeats a script until its output is as wanted, and returns the last result.
func (o *operator) await(script string, wanted *regexp.Regexp) (out string, err error) {
	for deadline := time.Now().Add(patience); ; time.Sleep(200 * time.Millisecond) {
		if out, err = o.try(script); wanted.MatchString(steady(out)) || time.Now().After(deadline) {
			return out, err
		}
	}
}

// onlyLooks matches a block that a reader would repeat until the cluster has caught up.
var onlyLooks = regexp.MustCompile(`^(leasehold status|leasehold cluster members|ssh -t \w+ sudo ls) .*\n$`)

// follow runs all blocks of a section of a page.
func (o *operator) follow(page, heading string) {
	o.t.Helper()
	for range o.steps(page, heading) {
	}
}

// steps runs the blocks of a section, compares their output with the page's, and yields the commands of each after they have run.
func (o *operator) steps(page, heading string) iter.Seq[string] {
	blocks := section(o.t, page, heading).Blocks("sh")
	return func(yield func(string) bool) {
		for _, block := range blocks {
			commands := o.edit.Replace(block.Text)
			o.runBlock(commands, o.edit.Replace(block.Output))
			if !yield(commands) {
				return
			}
		}
	}
}

func (o *operator) runBlock(commands, sample string) (out string) {
	if sample == "" {
		return o.run(commands)
	}
	// In a sample, three dots stand for any text.
	wanted := regexp.MustCompile("(?s)^" + strings.ReplaceAll(regexp.QuoteMeta(steady(sample)), `\.\.\.`, ".*") + "$")
	var err error
	if onlyLooks.MatchString(commands) {
		out, err = o.await(commands, wanted)
	} else {
		out, err = o.try(commands)
	}
	require.Equal(o.t, strings.Contains(sample, "\nleasehold: "), err != nil, "%s%v\n%s", commands, err, out)
	assert.True(o.t, wanted.MatchString(steady(out)), "%s\nthe page shows:\n%s\nthe output is:\n%s", commands, sample, out)
	return out
}

// varying matches what differs between runs: who leads or responds, versions, times, random IDs and numbers.
var varying = regexp.MustCompile(`n\d leads|from node n\d( \(backup ID \w+\))?|` +
	`\b(leader|voter|follower|candidate|v\d+(\.\d+)+|[A-Z2-7]{26}|\d[\dTZ]*)\b`)

// steady returns the words of an output, without what varies.
func steady(out string) string {
	return strings.Join(strings.Fields(varying.ReplaceAllString(out, "_")), " ")
}

// crash kills the services of hosts.
func (o *operator) crash(hosts ...int) {
	for _, k := range hosts {
		o.run(fmt.Sprintf("ssh -t host%d sudo systemctl kill leasehold leasehold-proxy", k))
	}
}

// powerOff crashes hosts, and makes ssh to them fail.
func (o *operator) powerOff(hosts ...int) {
	o.crash(hosts...)
	for _, k := range hosts {
		require.NoError(o.t, os.WriteFile(o.path(k, "run/down"), nil, 0o600))
	}
}

// powerOn starts the services of hosts, as systemd does at boot.
func (o *operator) powerOn(hosts ...int) {
	for _, k := range hosts {
		require.NoError(o.t, os.Remove(o.path(k, "run/down")))
		o.run(fmt.Sprintf("ssh -t host%d sudo systemctl start leasehold leasehold-proxy", k))
	}
}

// through returns the configuration of a client of the proxy on host k.
func (o *operator) through(k int, kubeconfig string) *rest.Config {
	config, err := clientcmd.BuildConfigFromFlags("", filepath.Join(o.dir, kubeconfig))
	require.NoError(o.t, err)
	config.Host, config.ServerName, config.Timeout = fmt.Sprintf("https://%s:%d", hostAddress(k), o.port+balancerOffset), "127.0.0.1", patience
	config.Proxy = http.ProxyURL(nil) // client-go then does not share the connections of an earlier client
	return config
}

// assertBalanced checks that the load balancer of each of the hosts has exactly these hosts as its backends, and finds them healthy.
func (o *operator) assertBalanced(hosts ...int) {
	o.t.Helper()
	var healthy []string
	for _, k := range hosts {
		healthy = append(healthy, fmt.Sprintf(`leasehold_proxy_backend_up{backend="host%d:7443"} 1`, k))
	}
	up := regexp.MustCompile(`(?m)^leasehold_proxy_backend_up.*`)
	for _, k := range hosts {
		require.EventuallyWithT(o.t, func(c *assert.CollectT) {
			response, err := http.Get(fmt.Sprintf("http://%s:%d/metrics", hostAddress(k), o.port+metricsOffset))
			require.NoError(c, err)
			defer response.Body.Close()
			metrics, err := io.ReadAll(response.Body)
			require.NoError(c, err)
			assert.ElementsMatch(c, healthy, up.FindAllString(o.toPage.Replace(string(metrics)), -1))
		}, patience, 100*time.Millisecond, "the load balancer of host%d", k)
	}
}

// corrupt flips a bit in the log of host k's node.
func (o *operator) corrupt(k int) {
	segments, err := filepath.Glob(o.path(k, "var/lib/leasehold/segments/*.wal"))
	require.NoError(o.t, err)
	require.NotEmpty(o.t, segments)
	log, err := os.ReadFile(segments[0])
	require.NoError(o.t, err)
	log[len(bytes.TrimRight(log, "\x00"))/2] ^= 1 // zeros fill the room after the entries
	require.NoError(o.t, os.WriteFile(segments[0], log, 0o600))
}

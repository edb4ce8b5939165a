package e2e

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
	"github.com/leasehold/leasehold/cmd/internal/testkit/manual"
)

const (
	powerLoss = "power loss"
	// wholeLease is a number of renewals that takes longer than a Lease lasts.
	wholeLease = 9
	// control begins the name of a setup that the documentation advises against. It must lose Leases, or the test would prove nothing.
	control = "control: "
)

// TestHostLoss powers off each server host in turn, under holders in every setup that docs/operations recommends.
// LEASEHOLD_E2E_HOST_LOSS is the number of runs.
func TestHostLoss(t *testing.T) {
	if os.Getenv("LEASEHOLD_E2E_HOST_LOSS") == "" {
		t.Skip("make host-loss runs this test")
	}
	runs, err := strconv.ParseUint(os.Getenv("LEASEHOLD_E2E_HOST_LOSS"), 10, 8)
	require.NoError(t, err)
	require.Zero(t, os.Geteuid(), "this test needs root")
	for _, program := range []string{"ip", "nsenter", "nft", "keepalived"} {
		_, err := exec.LookPath(program)
		require.NoError(t, err, "make clients installs it")
	}
	out, err := exec.Command("go", "build", "-o", devtest.Dir(), "./holder").CombinedOutput() // next to leasehold, and so in the PATH
	require.NoError(t, err, "%s", out)

	for name, shared := range map[string]bool{"Default": false, "SharedAddress": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			results := map[string]*losses{}
			for run := range int(runs) {
				t.Run(fmt.Sprint(run+1), func(t *testing.T) {
					(&hostLoss{lan: newLAN(t), shared: shared, results: results}).play(run)
				})
			}
			for _, row := range slices.Sorted(maps.Keys(results)) {
				t.Logf("%-70s lost %2d of %3d, longest gap %4.1f s", row, results[row].lost, results[row].exposed, results[row].gap)
				if strings.HasPrefix(row, powerLoss+", "+control) {
					assert.Positive(t, results[row].lost, row)
				}
			}
		})
	}
}

func TestReadmeInstallsAsTheGuideDoes(t *testing.T) {
	readme := manual.Read(t, repository(t), "README.md").Section("Install").Text
	assert.Contains(t, readme, section(t, "install.md", "Generate certificates and configuration").Code("sh", ""))
}

// hostLoss is one run of TestHostLoss.
type hostLoss struct {
	lan
	shared  bool               // the cluster also has a virtual IP address and a cloud load balancer
	results map[string]*losses // by event and setup
	holders []*leaseHolder     // those that still run
	started int
}

type losses struct {
	exposed, lost int
	gap           float64 // seconds
}

// leaseHolder is a process with its own Lease and connection.
type leaseHolder struct {
	setup, machine, log string
	judged              int // renewals that survive has seen
}

func (h *hostLoss) play(run int) {
	h.install()
	h.startClients()
	units := "leasehold leasehold-proxy"
	if h.shared {
		h.startSharedAddresses()
		units += " keepalived"
	}
	for _, host := range serverHosts {
		h.startHoldersOn(host)
	}
	for i, host := range serverHosts {
		if h.shared && h.addressHolder() != host {
			h.moveAddressTo(host)
		}
		leader := i
		if i == run%3 { // one host of each run dies as a follower
			leader = (i + 1) % 3
		}
		h.run(fmt.Sprintf("leasehold cluster transfer-leader n%d --kubeconfig admin.kubeconfig", leader+1))
		h.holders = slices.DeleteFunc(h.holders, func(holder *leaseHolder) bool { return holder.machine == host })
		h.cutPower(host)
		h.survive(powerLoss)

		h.plugIn(host)
		h.on(host, "sudo systemctl start "+units)
		h.run(section(h.t, "install.md", "Check the cluster").Code("sh", ""))
		h.survive("return")
		if h.shared {
			assert.NotEqual(h.t, host, h.addressHolder(), "the address stays where it is")
		}
		h.startHoldersOn(host)
	}
	h.maintainProxies()
}

func (h *hostLoss) install() {
	generate := section(h.t, "install.md", "Generate certificates and configuration").Code("sh", "")
	if h.shared {
		generate = strings.TrimSpace(section(h.t, "balancers.md", "Use a shared address").Code("sh", "")) + " --name cloud"
	}
	h.run(generate)
	for _, heading := range []string{"Start the nodes", "Check the cluster", "Run a proxy on the client's machine"} {
		h.run(section(h.t, "install.md", heading).Code("sh", ""))
	}
}

// startClients starts the setups that need no shared address.
func (h *hostLoss) startClients() {
	h.watch("proxy on the client's machine", "client1", "app", "holder --kubeconfig app.kubeconfig app")
	h.hold(5, "proxy on the client's machine", "client1", "--local-proxy", plainElector)
	h.hold(6, "LoadConfig", "client2", "", "holder --failover --kubeconfig NAME.kubeconfig NAME")
	h.hold(6, "Lead with 10 s", "client2", "", "holder --failover --lead 10s --kubeconfig NAME.kubeconfig NAME")
	for _, flag := range []string{"", "--context node-2", "--context node-3"} {
		h.hold(1, "leasehold lock", "client2", "", `leasehold lock NAME --kubeconfig NAME.kubeconfig `+flag+` -- sh -c "while echo held 0; do sleep 2; done"`)
	}

	h.run("scp app.kubeconfig client2:")
	h.spawn("client2", "proxy", strings.TrimSpace(section(h.t, "balancers.md", "Run leasehold proxy").Code("sh", ""))+" --idle-checks=false")
	h.hold(3, "proxy on the client's machine", "client2", "--local-proxy", plainElector)
	h.hold(1, control+"one node", "client2", "--server https://host1:7443", plainElector)
}

func (h *hostLoss) startSharedAddresses() {
	h.spawn("cloud", "balancer", `"$LAN/cloud-balancer"`)
	h.run(`cp "$REPOSITORY/docs/deploy/balancers/keepalived.conf" .` + "\n" + section(h.t, "balancers.md", "Virtual IP address").Code("sh", ""))
	h.addressHolder()
	h.hold(6, "virtual IP address", "client2", "", h.configuredElector())
	h.hold(6, "cloud load balancer", "client2", "--server https://cloud:7493", h.configuredElector())
	h.hold(3, control+"cloud load balancer without the variables", "client2", "--server https://cloud:7493", plainElector)
}

func (h *hostLoss) startHoldersOn(host string) {
	h.hold(3, "proxy on a server host", host, "--local-proxy", plainElector)
	if h.shared {
		h.hold(2, "virtual IP address", host, "", h.configuredElector())
	}
}

// maintainProxies updates and restarts the proxies, moves the virtual IP address, and stops the proxy behind it.
func (h *hostLoss) maintainProxies() {
	h.run("leasehold kubeconfig --user app --force")
	assert.NotContains(h.t, h.run(section(h.t, "install.md", "Update the clients").Code("sh", "")), "NOT UPDATED")
	for _, machine := range machines[:4] {
		h.on(machine, "sudo systemctl try-restart leasehold-proxy")
	}
	h.survive("proxy restart")
	if !h.shared {
		return
	}
	host := serverHosts[2] // it was the last to lose the address
	h.moveAddressTo(host)
	h.holders = slices.DeleteFunc(h.holders, func(holder *leaseHolder) bool { return holder.machine == host && holder.setup != "virtual IP address" })
	h.on(host, "sudo systemctl stop leasehold-proxy")
	h.survive("proxy stop")
}

// addressHolder waits until exactly one host has the virtual IP address, and returns it.
func (h *hostLoss) addressHolder() string {
	one := regexp.MustCompile(`^host\d\s*$`)
	out, _ := h.await(`for host in host1 host2 host3; do [ -z "$(ip -n $host address show to `+virtualIP+`)" ] || echo $host; done`, one)
	require.Regexp(h.t, one, out)
	return strings.TrimSpace(out)
}

// moveAddressTo stops keepalived on the other hosts for a while, last on the one that has the address.
func (h *hostLoss) moveAddressTo(host string) {
	from := h.addressHolder()
	stopped := append(slices.DeleteFunc(slices.Clone(serverHosts), func(other string) bool { return other == host || other == from }), from)
	for _, other := range stopped {
		h.on(other, "sudo systemctl stop keepalived")
	}
	require.Equal(h.t, host, h.addressHolder())
	for _, other := range stopped {
		h.on(other, "sudo systemctl start keepalived")
	}
	h.survive("planned move")
}

const plainElector = "holder --kubeconfig NAME.kubeconfig NAME"

func (h *hostLoss) configuredElector() string {
	return section(h.t, "balancers.md", "Configure the clients").Code("sh", "") + plainElector
}

// hold starts holders, each with a new kubeconfig that is created with flags. NAME in the command stands for the user and its Lease.
func (h *hostLoss) hold(count int, setup, machine, flags, command string) {
	for range count {
		h.started++
		name := fmt.Sprint("holder-", h.started)
		h.run(fmt.Sprintf("leasehold kubeconfig --user %[1]s --lock %[1]s %s; scp %[1]s.kubeconfig %[3]s:", name, flags, machine))
		h.watch(setup, machine, name, strings.ReplaceAll(command, "NAME", name))
	}
}

// watch starts one holder, and waits until it has its Lease.
func (h *hostLoss) watch(setup, machine, name, command string) {
	holder := &leaseHolder{setup: setup, machine: machine, log: h.spawn(machine, name, command), judged: 1}
	h.holders = append(h.holders, holder)
	require.Eventually(h.t, func() bool {
		gaps, _ := holder.read()
		return len(gaps) > 0
	}, patience, 50*time.Millisecond, "%s acquires its Lease", name)
}

// survive waits until each holder has renewed wholeLease more times or has lost its Lease, and records the result.
func (h *hostLoss) survive(event string) {
	wanted := map[*leaseHolder]int{}
	for _, holder := range h.holders {
		gaps, _ := holder.read()
		wanted[holder] = len(gaps) + wholeLease
	}
	h.holders = slices.DeleteFunc(h.holders, func(holder *leaseHolder) (lost bool) {
		var gaps []float64
		require.Eventually(h.t, func() bool {
			gaps, lost = holder.read()
			return lost || len(gaps) >= wanted[holder]
		}, 2*patience, 20*time.Millisecond, holder.log)
		row := event + ", " + holder.setup
		if h.results[row] == nil {
			h.results[row] = new(losses)
		}
		result := h.results[row]
		result.exposed++
		result.gap, holder.judged = slices.Max(append(gaps[holder.judged:], result.gap)), len(gaps)
		if lost {
			result.lost++
			assert.True(h.t, event == powerLoss && strings.HasPrefix(holder.setup, control), "%s: the Lease was lost; see %s", row, holder.log)
		}
		return lost
	})
}

// read returns the seconds before each renewal so far. They are 0 for leasehold lock, whose command cannot see the renewals.
func (l *leaseHolder) read() (gaps []float64, lost bool) {
	text, _ := os.ReadFile(l.log) // callers time out if it is missing
	for line := range strings.Lines(string(text)) {
		var gap float64
		if _, err := fmt.Sscanf(line, "held %f", &gap); err == nil {
			gaps = append(gaps, gap)
		}
		lost = lost || line == "exited\n"
	}
	return gaps, lost
}

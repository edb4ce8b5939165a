package kubeadm

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/testkit/manual"
)

var (
	// rollLink matches the link that asks for a rolling restart.
	rollLink = regexp.MustCompile(`\[Do a rolling restart\]\([a-z.-]*#rolling-restart\)`)
	// places maps the comment with which a block begins to its hosts.
	places = map[string][]int{
		"# on host1": {1}, "# on host4": {4}, "# on host2 and host3": {2, 3}, "# on each host": hosts,
		"# on the API server's load balancer": {balancerHost},
	}
)

// page is a page below docs.
type page struct{ manual.Section }

func readPage(t *testing.T, name string) page { return page{manual.Read(t, repository, "docs", name)} }

// section returns the text from a heading to the next one.
func (p page) section(heading string) page { return page{p.Part(heading)} }

// actions returns the blocks of commands in order, and an empty text for each roll.
func (p page) actions() (all []string) {
	p.Text = rollLink.ReplaceAllString(p.Text, "\n```sh\n```\n")
	for _, block := range p.FindBlocks("sh") {
		all = append(all, block.Text)
	}
	return all
}

// block returns the only block of commands that has these words.
func (p page) block(t *testing.T, words string) string {
	var found []string
	for _, block := range p.actions() {
		if strings.Contains(block, words) {
			found = append(found, block)
		}
	}
	require.Len(t, found, 1, "blocks with %q", words)
	return found[0]
}

// procedure is the steps of a section, in order.
type procedure []step

// step is a block of commands and the hosts that its first line names. The zero value is a rolling restart.
type step struct {
	block string
	hosts []int
}

// procedure checks the number of steps, since a new subheading or a reworded link would silently drop some.
func (p page) procedure(t *testing.T, heading string, steps int) (all procedure) {
	for _, block := range p.section(heading).actions() {
		place, _, _ := strings.Cut(block, "\n")
		if block != "" {
			require.Contains(t, places, place, "%s: the first line of a block must say where it runs", heading)
		}
		all = append(all, step{block, places[place]})
	}
	require.Len(t, all, steps, "blocks and rolling restarts in %q", heading)
	return all
}

// commandLines counts the command lines on all hosts.
func (p procedure) commandLines() (count int) {
	for _, step := range p {
		_, commands, _ := strings.Cut(strings.ReplaceAll(step.block, "\\\n", ""), "\n")
		count += strings.Count(commands, "\n") * len(step.hosts)
	}
	return count
}

// operator follows the documentation.
type operator struct {
	*cluster
	// variables holds the exports that the guide asks to keep in the shell.
	variables string
	// restartBlock restarts one host's kube-apiserver.
	restartBlock string
	// restarts holds when each host's kube-apiserver was restarted.
	restarts []restart
}

type restart struct {
	host       int
	began, end time.Time
}

// follow runs each step on its hosts.
func (o *operator) follow(t *testing.T, steps procedure) {
	t.Helper()
	for _, step := range steps {
		if step.block == "" {
			o.roll(t)
		} else {
			o.run(t, step.block, step.hosts...)
		}
	}
}

// run runs a block on one host after the other, with the variables that the manual exports.
func (o *operator) run(t *testing.T, block string, hosts ...int) {
	t.Helper()
	t.Logf("%s\n%s", time.Now().Format(time.TimeOnly), strings.TrimSpace(block))
	for _, host := range hosts {
		began := time.Now()
		out := o.on(t, host, o.variables+block)
		t.Logf("host%d, %v\n%s", host, time.Since(began).Round(time.Second), lastLines(out, 12))
	}
}

// roll restarts the kube-apiservers, those beside a leader last.
func (o *operator) roll(t *testing.T) {
	var first, last []int
	leading := o.leadingHosts(t)
	for _, host := range hosts {
		if leading[host] {
			last = append(last, host)
		} else {
			first = append(first, host)
		}
	}
	for _, host := range append(first, last...) {
		o.restart(t, host)
	}
}

// restart runs the commands of a roll on one host, and checks that they return only when a new kube-apiserver is ready.
func (o *operator) restart(t *testing.T, host int) {
	const process = "pgrep -x kube-apiserver"
	before, began := o.on(t, host, process), time.Now()
	o.on(t, host, o.restartBlock)
	o.restarts = append(o.restarts, restart{host, began, time.Now()})
	t.Logf("%s rolled host%d in %v", time.Now().Format(time.TimeOnly), host, time.Since(began).Round(time.Second))
	require.NotEqual(t, before, o.on(t, host, process), "the old kube-apiserver still runs")
	o.on(t, host, apiServerReady)
}

func (o *operator) leadingHosts(t *testing.T) map[int]bool {
	leading := map[int]bool{}
	for holder := range strings.FieldsSeq(o.on(t, 1, "kubectl -n kube-system get lease "+strings.Join(elections, " ")+" -o jsonpath={..holderIdentity}")) {
		leading[hostOf(holder)] = true
	}
	return leading
}

// hostOf returns the host of a holder such as host2_UUID.
func hostOf(holder string) int { return int(holder[len("host")] - '0') }

func lastLines(text string, n int) string {
	lines := strings.Split(text, "\n")
	return strings.Join(lines[max(0, len(lines)-n):], "\n")
}

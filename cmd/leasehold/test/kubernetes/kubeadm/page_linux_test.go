package kubeadm

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

var (
	// action matches a block of commands with its indentation, or the words that ask for a roll.
	action  = regexp.MustCompile("(?ms)^( *)```sh\n(.*?)^ *```$|\\[Roll\\]\\([a-z.]*#roll\\)")
	exports = regexp.MustCompile(`(?m)^ *export ETCDCTL_.*\n`)
	// places maps the comment with which a block begins to its hosts.
	places = map[string][]int{"# on host1": {1}, "# on host4": {4}, "# on host2 and host3": {2, 3}, "# on each host": hosts, "# on the API's balancer": {balancerHost}}
)

// page is a page below docs.
type page string

func readPage(t *testing.T, name string) page {
	text, err := os.ReadFile(filepath.Join(repository, "docs", name))
	require.NoError(t, err)
	return page(text)
}

// section returns the text from a heading to the next one.
func (p page) section(t *testing.T, heading string) page {
	found := regexp.MustCompile(`(?ms)^##+ ` + regexp.QuoteMeta(heading) + `\n(.*?)(^##+ |\z)`).FindStringSubmatch(string(p))
	require.NotNil(t, found, "no section %q", heading)
	return page(found[1])
}

// actions returns the blocks of commands in order, and an empty text for each roll.
func (p page) actions() (all []string) {
	for _, found := range action.FindAllStringSubmatch(string(p), -1) {
		all = append(all, strings.ReplaceAll("\n"+found[2], "\n"+found[1], "\n")[1:])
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

// operator follows a page of the documentation.
type operator struct {
	*cluster
	manual page
	// restarts holds when each host's kube-apiserver was restarted.
	restarts []restart
}

type restart struct {
	host       int
	began, end time.Time
}

// follow runs each block of a section on the hosts that its first line names, and rolls where the text says so.
func (o *operator) follow(t *testing.T, heading string) {
	t.Helper()
	actions := o.manual.section(t, heading).actions()
	require.NotEmpty(t, actions, heading)
	for _, block := range actions {
		if block == "" {
			o.roll(t)
			continue
		}
		place, _, _ := strings.Cut(block, "\n")
		require.Contains(t, places, place, "the first line of a block must say where it runs")
		o.run(t, block, places[place]...)
	}
}

// run runs a block on one host after the other, with the variables that the manual exports.
func (o *operator) run(t *testing.T, block string, hosts ...int) {
	t.Helper()
	t.Logf("%s\n%s", time.Now().Format(time.TimeOnly), strings.TrimSpace(block))
	for _, host := range hosts {
		began := time.Now()
		out := o.on(t, host, o.variables()+block)
		t.Logf("host%d, %v\n%s", host, time.Since(began).Round(time.Second), lastLines(out, 12))
	}
}

func (o *operator) variables() string {
	return strings.Join(exports.FindAllString(string(o.manual), -1), "")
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
	o.on(t, host, o.manual.section(t, "Roll").block(t, "kubeadm upgrade node"))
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

package e2e

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"k8s.io/client-go/rest"
)

const (
	queues      = 20
	queueLength = 7
)

// TestQueueTable prints the figures for queues and bursts in docs/reference/measurements.md. make lock-table runs it, and provides etcd. It
// asserts no time.
func TestQueueTable(t *testing.T) {
	etcdctl := os.Getenv("LEASEHOLD_E2E_ETCDCTL")
	if etcdctl == "" {
		t.Skip("make lock-table runs this")
	}
	tools := queueTools(t, etcdctl, strings.Fields(os.Getenv("LEASEHOLD_E2E_ETCD_FLAGS")))
	t.Run("Queues", func(t *testing.T) {
		fmt.Printf("\n| Tool | Queues of %d that ran in order |\n", queueLength)
		for _, tool := range tools {
			fmt.Printf("| %s | %d of %d |\n", tool.name, tool.orderedQueues(t), queues)
		}
	})
	t.Run("Bursts", func(t *testing.T) {
		fmt.Println("\n| Jobs | Tool | Conflicts for each job | Server CPU for each job | Time for all |")
		for _, jobs := range []int{60, 100} {
			for round := range 3 {
				for _, tool := range tools {
					fmt.Printf("| %d | %s, round %d | %s |\n", jobs, tool.name, round+1, tool.burst(t, jobs))
				}
			}
		}
	})
}

// queueTool runs one job under a lock. Its contenders are spread over the three members of its store.
type queueTool struct {
	name    string
	sum     func(series string) float64 // over all members
	command func(c *contest, i int, job time.Duration) []string
}

func queueTools(t *testing.T, etcdctl string, etcdFlags []string) []queueTool {
	c, program := startCluster(t), buildContender(t)
	client, err := rest.HTTPClientFor(c.config(t, nodeName(1)))
	require.NoError(t, err)
	secure, err := rest.TLSConfigFor(&rest.Config{TLSClientConfig: rest.TLSClientConfig{CAFile: etcdFlags[3], CertFile: etcdFlags[5], KeyFile: etcdFlags[7]}})
	require.NoError(t, err)
	sumOver := func(client *http.Client, urls []string) func(string) float64 {
		return func(series string) (sum float64) {
			for _, url := range urls {
				sum += sumOfSeries(t, client, url, series)
			}
			return sum
		}
	}
	nodes, members := sumOver(client, []string{c.url(1), c.url(2), c.url(3)}), strings.Split(etcdFlags[1], ",")
	kubeconfigs := []string{c.kubeconfigFor(c.addressAt(0)), c.kubeconfigFor(c.addressAt(1)), c.kubeconfigFor(c.addressAt(2))}
	return []queueTool{
		{"leasehold lock", nodes, func(e *contest, i int, job time.Duration) []string {
			return append([]string{leasehold, "lock", e.lease, "-q", "--kubeconfig", kubeconfigs[i%3]}, e.job(strconv.Itoa(i), job)...)
		}},
		{"leaselock.Lead", nodes, func(e *contest, i int, job time.Duration) []string {
			return []string{program, "--kubeconfig", kubeconfigs[i%3], "--lease", e.lease, "--name", strconv.Itoa(i), "--journal", e.journal,
				"--job", job.String(), "--once", "lead"}
		}},
		{"etcdctl lock", sumOver(&http.Client{Transport: &http.Transport{TLSClientConfig: secure}}, members), func(e *contest, i int, job time.Duration) []string {
			return slices.Concat([]string{etcdctl, "--endpoints", members[i%3]}, etcdFlags[2:], []string{"lock", "--ttl", "15", e.lease}, e.job(strconv.Itoa(i), job))
		}},
	}
}

// orderedQueues counts the queues that run in the order of their arrival. All waiters arrive during one job, the first within its first 10 s.
// In half of the queues they are exactly 0.3 s apart, and in the others 0.3 to 1.5 s.
func (tool queueTool) orderedQueues(t *testing.T) int {
	var ordered atomic.Int32
	var all sync.WaitGroup
	for seed := range uint64(queues) {
		random := rand.New(rand.NewPCG(seed, 0))
		gaps := []time.Duration{300*time.Millisecond + time.Duration(random.Int64N(int64(10*time.Second)))}
		for range queueLength - 1 {
			gaps = append(gaps, 300*time.Millisecond+time.Duration(int64(seed%2)*random.Int64N(int64(1200*time.Millisecond))))
		}
		all.Go(func() {
			if order := tool.queue(t, gaps); slices.IsSorted(order) {
				ordered.Add(1)
			} else {
				t.Logf("%s: gaps %v, order %v", tool.name, gaps, order)
			}
		})
		time.Sleep(4 * time.Second) // so that a few run at a time
	}
	all.Wait()
	return int(ordered.Load())
}

// queue starts a job, and a waiter after each gap. It returns the order in which they ran.
func (tool queueTool) queue(t *testing.T, gaps []time.Duration) (order []string) {
	c, first := newContest(t, ""), time.Second
	for _, gap := range gaps {
		first += gap
	}
	var all sync.WaitGroup
	all.Go(func() { tool.run(t, c, 0, first) })
	for i, gap := range gaps {
		time.Sleep(gap)
		all.Go(func() { tool.run(t, c, i+1, turnJob) })
	}
	all.Wait()
	for _, e := range c.entries() {
		order = append(order, e.name)
	}
	return order
}

// burst starts jobs that do nothing, all at once, and returns the cells of one row.
func (tool queueTool) burst(t *testing.T, jobs int) string {
	const conflicts, cpu = `apiserver_request_total\{code="409".*\}`, "process_cpu_seconds_total"
	c := newContest(t, "")
	conflictsBefore, cpuBefore, began := tool.sum(conflicts), tool.sum(cpu), time.Now()
	var all sync.WaitGroup
	for i := range jobs {
		all.Go(func() { tool.run(t, c, i, time.Microsecond) })
	}
	all.Wait()
	took, used := time.Since(began), tool.sum(cpu)-cpuBefore
	assert.Len(t, c.entries(), jobs)
	return fmt.Sprintf("%.1f | %.0f ms | %.1f s", (tool.sum(conflicts)-conflictsBefore)/float64(jobs), 1000*used/float64(jobs), took.Seconds())
}

func (tool queueTool) run(t *testing.T, c *contest, i int, job time.Duration) {
	args := tool.command(c, i, job)
	out, err := exec.CommandContext(t.Context(), args[0], args[1:]...).CombinedOutput()
	assert.NoError(t, err, "%s: %s", tool.name, out)
}

package e2e

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
)

const (
	turnJob = 200 * time.Millisecond
	turnRun = 40 * time.Second
)

// TestTurnTable prints the table "Taking turns" of docs/reference/measurements.md. make lock-table runs it, and provides etcd. It asserts
// no time.
func TestTurnTable(t *testing.T) {
	etcdctl := os.Getenv("LEASEHOLD_E2E_ETCDCTL")
	if etcdctl == "" {
		t.Skip("make lock-table runs this")
	}
	etcdFlags := strings.Fields(os.Getenv("LEASEHOLD_E2E_ETCD_FLAGS")) // --endpoints, --cacert, --cert and --key
	secure, err := rest.TLSConfigFor(&rest.Config{TLSClientConfig: rest.TLSClientConfig{CAFile: etcdFlags[3], CertFile: etcdFlags[5], KeyFile: etcdFlags[7]}})
	require.NoError(t, err)
	etcdURL, _, _ := strings.Cut(etcdFlags[1], ",")
	c, program := startCluster(t), buildContender(t)

	// Each contender reaches one member, whose metrics count the requests.
	leaseholdRequests := func() float64 {
		client, err := rest.HTTPClientFor(c.config(t, nodeName(1)))
		require.NoError(t, err)
		return sumOfSeries(t, client, c.url(1), `apiserver_request_total\{.*resource="leases".*\}`)
	}
	etcdRequests := func() float64 {
		return sumOfSeries(t, &http.Client{Transport: &http.Transport{TLSClientConfig: secure}}, etcdURL, `grpc_server_started_total\{.*\}`)
	}
	tools := []turnTool{
		{"leasehold lock", c.addressAt(0), leaseholdRequests, func(e *contest, name, address string) []string {
			return append([]string{leasehold, "lock", e.lease, "-q", "--kubeconfig", c.kubeconfigFor(address)}, e.job(name, turnJob)...)
		}},
		{"leaselock.Lead", c.addressAt(0), leaseholdRequests, func(e *contest, name, address string) []string {
			return []string{program, "--kubeconfig", c.kubeconfigFor(address), "--lease", e.lease, "--name", name, "--journal", e.journal, "--job", turnJob.String(), "lead"}
		}},
		{"etcdctl lock", strings.TrimPrefix(etcdURL, "https://"), etcdRequests, func(e *contest, name, address string) []string {
			return slices.Concat([]string{etcdctl, "--endpoints", "https://" + address}, etcdFlags[2:], []string{"lock", "--ttl", "15", e.lease}, e.job(name, turnJob))
		}},
	}
	for i, distances := range [][]int{{0, 0, 0, 0, 5, 10, 15, 20, 25, 30}, {0, 0, 150}, {0, 0, 0, 0, 0, 0, 0, 0, 0, 150}} {
		rows := ""
		for round := range []int{3, 1, 1}[i] {
			for _, tool := range tools {
				rows += fmt.Sprintf("| %s, round %d | %s |\n", tool.name, round+1, tool.contend(t, distances))
			}
		}
		fmt.Printf("\n| %v ms away | Smallest share, of a fair one | Longest wait | Requests for each run | Runs |\n%s", distances, rows)
	}
}

// job returns the last arguments of a lock tool, for a command that writes an entry and then lasts for a time.
func (c *contest) job(name string, lasting time.Duration) []string {
	return []string{"--", "bash", "-c", `echo "$1 0 ${EPOCHREALTIME/[.,]}" >>"$2"; exec sleep "$3"`, "bash", name, c.journal, fmt.Sprint(lasting.Seconds())}
}

type turnTool struct {
	name, address string
	requests      func() float64
	command       func(c *contest, name, address string) []string // is run again whenever it exits
}

// contend returns the cells of one row. distances are additional round-trip times in milliseconds.
func (tool turnTool) contend(t *testing.T, distances []int) string {
	c := newContest(t, "")
	before, began := tool.requests(), time.Now()
	ctx, cancel := context.WithTimeout(t.Context(), turnRun)
	defer cancel()
	var all sync.WaitGroup
	for i, distance := range distances {
		args := tool.command(c, strconv.Itoa(i), delayed(t, tool.address, time.Duration(distance)*time.Millisecond/2))
		all.Go(func() {
			for ctx.Err() == nil {
				command := exec.CommandContext(ctx, args[0], args[1:]...)
				command.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
				command.Cancel = func() error { return syscall.Kill(-command.Process.Pid, syscall.SIGKILL) }
				if out, err := command.CombinedOutput(); err != nil && ctx.Err() == nil {
					t.Errorf("%s: %v: %s", tool.name, err, out)
					cancel()
				}
			}
		})
	}
	all.Wait()
	requests, entries := tool.requests()-before, c.entries()
	require.NotEmpty(t, entries)
	fewest, longest := len(entries), time.Duration(0)
	for i := range distances {
		runs, since := 0, began
		for _, e := range entries {
			if e.name == strconv.Itoa(i) {
				runs, longest, since = runs+1, max(longest, e.at.Sub(since)), e.at.Add(turnJob)
			}
		}
		fewest, longest = min(fewest, runs), max(longest, began.Add(turnRun).Sub(since))
	}
	total := float64(len(entries))
	return fmt.Sprintf("%.2f | %.1f s | %.1f | %.0f", float64(fewest*len(distances))/total, longest.Seconds(), requests/total, total)
}

func sumOfSeries(t *testing.T, client *http.Client, url, pattern string) (sum float64) {
	response, err := client.Get(url + "/metrics")
	require.NoError(t, err)
	defer response.Body.Close()
	require.Equal(t, http.StatusOK, response.StatusCode)
	text, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	for _, match := range regexp.MustCompile(`(?m)^`+pattern+` (\S+)$`).FindAllStringSubmatch(string(text), -1) {
		value, err := strconv.ParseFloat(match[1], 64)
		require.NoError(t, err)
		sum += value
	}
	return sum
}

// kubeconfigFor returns a kubeconfig that knows only one address.
func (c *cluster) kubeconfigFor(address string) string {
	file, err := clientcmd.LoadFromFile(c.path("kubeconfig"))
	require.NoError(c.t, err)
	for _, server := range file.Clusters {
		server.Server = "https://" + address
	}
	for name := range file.Contexts {
		if name != file.CurrentContext {
			delete(file.Contexts, name)
		}
	}
	path := filepath.Join(c.t.TempDir(), "kubeconfig")
	require.NoError(c.t, clientcmd.WriteToFile(*file, path))
	return path
}

// delayed returns the address of a relay that delays each direction.
func delayed(t *testing.T, to string, delay time.Duration) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { listener.Close() })
	pump := func(out, in net.Conn) {
		type chunk struct {
			data []byte
			due  time.Time
		}
		chunks := make(chan chunk, 1024)
		defer close(chunks)
		go func() {
			defer out.Close()
			for next := range chunks {
				time.Sleep(time.Until(next.due))
				_, _ = out.Write(next.data) // the other direction notices a failure
			}
		}()
		for buffer := make([]byte, 32<<10); ; {
			n, err := in.Read(buffer)
			if err != nil {
				return
			}
			chunks <- chunk{slices.Clone(buffer[:n]), time.Now().Add(delay)}
		}
	}
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			server, err := net.Dial("tcp", to)
			if err != nil {
				client.Close()
				continue
			}
			go pump(server, client)
			go pump(client, server)
		}
	}()
	return listener.Addr().String()
}

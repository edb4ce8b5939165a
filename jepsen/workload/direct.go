package workload

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/leasehold/leasehold/jepsen/history"
)

// directKinds are the prefixes of the names of direct holders. The program gives those with "bare" no request timeout.
var directKinds = []string{"direct", "direct-bare"}

// DirectHolderCount returns the number of holders that AddDirect adds.
func DirectHolderCount(nodes int) int { return len(directKinds) * holdersPerNode * nodes }

// AddDirect adds holders that use no proxy, and run in the program cmd/leasehold/test/e2e/electors. It writes their kubeconfigs to dir, and
// returns the paths, which are that program's arguments.
func (h *Holders) AddDirect(dir string, url func(node string) string) (kubeconfigs []string, err error) {
	file, nodes := api.NewConfig(), h.options.Nodes
	ca, err := os.ReadFile(h.options.CAFile)
	if err != nil {
		return nil, err
	}
	file.AuthInfos["holder"] = &api.AuthInfo{Token: h.options.Token}
	for _, node := range nodes {
		file.Clusters[node] = &api.Cluster{Server: url(node), CertificateAuthorityData: ca}
		file.Contexts["node-"+node] = &api.Context{Cluster: node, AuthInfo: "holder"}
	}
	h.direct = map[string]*holder{}
	for _, kind := range directKinds {
		for i := range holdersPerNode * len(nodes) {
			one := &holder{name: fmt.Sprintf("%s-%d", kind, i), home: nodes[i%len(nodes)]}
			one.kubeconfig, file.CurrentContext = filepath.Join(dir, one.name), "node-"+one.home
			if err := clientcmd.WriteToFile(*file, one.kubeconfig); err != nil {
				return nil, err
			}
			h.all, h.direct[one.name], kubeconfigs = append(h.all, one), one, append(kubeconfigs, one.kubeconfig)
		}
	}
	return kubeconfigs, nil
}

// RecordDirect records the program's output until it ends, which is an error unless ctx has ended. A line has an event, a Lease, the node
// of a renewal or else the holder, and a contender's fencing token or else 0.
func (h *Holders) RecordDirect(ctx context.Context, output io.Reader) error {
	recorder := h.options.Recorder
	for lines := bufio.NewScanner(output); lines.Scan() && ctx.Err() == nil; {
		var event, lease, who string
		var token uint64
		_, err := fmt.Sscan(lines.Text(), &event, &lease, &who, &token)
		one, key := h.direct[lease], metav1.NamespaceSystem+"/"+lease
		tenure := &history.Tenure{Key: key, Holder: who, Client: who, At: recorder.Now(), Token: token}
		if one != nil {
			tenure.Duration = holderKinds[0].LeaseDuration.Nanoseconds()
		}
		switch valid := err == nil && (one != nil) == (token == 0); {
		case valid && event == "renewed" && one != nil:
			recorder.Record(history.Event{Process: lease, Type: history.Invoke, F: history.Update, Node: who, Request: &history.Request{Key: key, Holder: lease}})
			recorder.Record(history.Event{Process: lease, Type: history.OK, F: history.Update, Node: who, Answer: &history.Answer{Code: http.StatusOK}})
			one.renewed.Store(&renewal{time.Now(), who})
		case valid && event == "began":
			recorder.Record(history.Event{Process: who, Type: history.Lead, Tenure: tenure})
		case valid && (event == history.Lost || event == history.Resigned):
			tenure.Reason = event
			recorder.Record(history.Event{Process: who, Type: history.Yield, Tenure: tenure})
		default:
			return fmt.Errorf("--direct-electors: unexpected output %q", lines.Text())
		}
	}
	if ctx.Err() == nil {
		return errors.New("--direct-electors: the electors' program exited early; see nodes/front/electors.log in the run's directory")
	}
	return nil
}

// spreadDirect changes the kubeconfig of each direct holder that uses another node than its home. After the reload, it prefers the node of
// the current context again.
func (h *Holders) spreadDirect() error {
	for _, one := range h.direct {
		if r := one.renewed.Load(); r != nil && r.node != one.home && time.Since(one.touched) > 3*holderKinds[0].RetryPeriod {
			one.touched = time.Now()
			file, err := os.OpenFile(one.kubeconfig, os.O_WRONLY|os.O_APPEND, 0)
			if err != nil {
				return err
			}
			_, err = file.WriteString("\n")
			if err := errors.Join(err, file.Close()); err != nil {
				return err
			}
		}
	}
	return nil
}

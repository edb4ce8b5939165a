package admin

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/cmd/internal/kubeconfig"
	"github.com/leasehold/leasehold/cmd/internal/kubeflags"
	"github.com/leasehold/leasehold/cmd/internal/staticpod"
)

// StaticPod returns the static Pod of this host if commands are to use it: no kubeconfig or context is named, and the default one is
// missing or belongs to this host's Kubernetes cluster. Otherwise it returns nil. A problem with the manifest is an error if nothing
// else can be used, and a warning if the command can continue.
func StaticPod(flags *kubeflags.Flags) (*staticpod.Local, error) {
	if flags.Path != "" || flags.Context != "" {
		return nil, nil
	}
	pod, problem := staticpod.Find()
	if pod == nil && problem == nil {
		return nil, nil
	}
	if pod == nil && slices.ContainsFunc(filepath.SplitList(os.Getenv("KUBECONFIG")), isPipe) {
		return nil, nil // the command must be the first to read it
	}
	config, err := kubeconfig.Load("")
	unnamed := errors.Is(err, kubeconfig.ErrNone) && os.Getenv("KUBECONFIG") == "" // a mistyped one may mean another cluster
	if unnamed && pod == nil {
		return nil, problem
	}
	if unnamed || err == nil && config.Trusts(pod.KubernetesCA()) {
		flags.Warn(problem)
		return pod, nil
	}
	return nil, nil
}

func isPipe(path string) bool {
	info, err := os.Stat(path)
	return err == nil && !info.Mode().IsRegular()
}

// Client reaches one cluster by any of its nodes.
type Client struct {
	Kubeconfig kubeflags.Flags

	nodes    []kubeconfig.Context // read once, because the file may be a pipe
	balancer []kubeconfig.Context // see Balancer
}

// ClientOf returns a client for these nodes of one cluster.
func ClientOf(nodes []kubeconfig.Context) *Client { return &Client{nodes: nodes} }

// Balancer returns the context "cluster" if the nodes are Pods and it leads to them from outside their Kubernetes cluster, as through a
// port forward. Their own names do not resolve there. Otherwise it returns nothing.
func Balancer(config *kubeconfig.Config, nodes []kubeconfig.Context) []kubeconfig.Context {
	internal := func(c kubeconfig.Context) bool {
		return strings.Contains(c.URL, ".svc.") || strings.Contains(c.URL, ".svc:")
	}
	if !slices.ContainsFunc(nodes, internal) {
		return nil
	}
	all, err := config.SameCluster("")
	if err != nil || len(all) < 2 || all[0].Name != "cluster" || internal(all[0]) || all[1].URL != nodes[0].URL {
		return nil
	}
	return all[:1]
}

// readyFirst returns the nodes in the order in which to ask them.
func (c *Client) readyFirst(ctx context.Context) ([]kubeconfig.Context, error) {
	if c.nodes == nil {
		nodes, err := c.loadNodes()
		if err != nil {
			return nil, err
		}
		c.nodes = nodes
	}
	return readyFirst(ctx, slices.Concat(c.nodes, c.balancer)), nil
}

// loadNodes returns the nodes of the selected cluster. A named context never selects the static Pod.
func (c *Client) loadNodes() ([]kubeconfig.Context, error) {
	if pod, err := StaticPod(&c.Kubeconfig); err != nil {
		return nil, c.Kubeconfig.Instead(err)
	} else if pod != nil {
		return pod.Nodes()
	}
	config, err := c.Kubeconfig.Load()
	if err != nil {
		return nil, err
	}
	if c.Kubeconfig.Context != "" {
		return ClusterOf(config, c.Kubeconfig.Context)
	}
	nodes, err := config.NodesOfOneCluster()
	c.balancer = Balancer(config, nodes)
	return nodes, err
}

// ClusterOf returns a context, followed by the other nodes of its cluster. Clusters can share a CA and a user, so the nodes count only for
// a context that Leasehold has named, or one that has a node's URL.
func ClusterOf(config *kubeconfig.Config, name string) ([]kubeconfig.Context, error) {
	all, err := config.SameCluster(name)
	if err != nil || len(all) == 1 || name == "cluster" || kubeconfig.IsNode(name) {
		return all, err
	}
	nodes, err := config.SameCluster(all[1].Name)
	if !slices.ContainsFunc(nodes, func(node kubeconfig.Context) bool { return node.URL == all[0].URL }) {
		return all[:1], err
	}
	return all, nil
}

// Request sends a request to a node that is ready, or else to one node after the other until one answers, and decodes the answer.
//
// A change that may have reached a node is not sent again: a second transfer could bring the leadership back, and a second removal
// would report an unknown member. The steps of a move are made to be repeated.
func (c *Client) Request(ctx context.Context, method, path string, body, into any) error {
	contexts, err := c.readyFirst(ctx)
	if err != nil {
		return NameSource(err)
	}
	var silent []error
	for _, at := range contexts {
		var connected atomic.Bool
		trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected.Store(true) }}
		answer, err := askAt(httptrace.WithClientTrace(ctx, trace), at, method, path, body)
		if err != nil && connected.Load() && !isTLSAlert(err) && method != http.MethodGet && path != MovePath {
			return fmt.Errorf("%s did not respond, but may have applied the change (check with `leasehold cluster members`): %w", at.Name, err)
		}
		if err != nil {
			silent = append(silent, fmt.Errorf("%s: %w", at.Name, err))
			continue
		}
		if answer.code != http.StatusOK {
			return &AnswerError{at.Name, answer.code, answer.message()}
		}
		return json.Unmarshal(answer.body, into)
	}
	return fmt.Errorf("no node responded: %w", errors.Join(silent...))
}

// NameSource attributes an error in selecting nodes to --kubeconfig, unless it names the static Pod's manifest.
func NameSource(err error) error {
	if _, local := errors.AsType[*staticpod.Error](err); local {
		return err
	}
	return fmt.Errorf("--kubeconfig: %w", err)
}

// isTLSAlert reports whether the server ended the connection with an alert. With TLS 1.3 it rejects a certificate only after the
// client has begun to send.
func isTLSAlert(err error) bool {
	failed, ok := errors.AsType[*net.OpError](err)
	return ok && failed.Op == "remote error"
}

// AnswerError is a node's answer other than 200.
type AnswerError struct {
	Node    string
	Code    int
	Message string
}

func (e *AnswerError) Error() string {
	return fmt.Sprintf("%s responded with %d: %s", e.Node, e.Code, e.Message)
}

// readyFirst moves the first node that reports that it is ready to the front, or else, as during an election, one that answers at all.
// Operators run these commands when a node is dead, hung or cut off. Waiting for that node would take half a minute, or fail while the
// others serve.
func readyFirst(ctx context.Context, contexts []kubeconfig.Context) []kubeconfig.Context {
	if len(contexts) < 2 {
		return contexts
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type result struct {
		index          int
		answers, ready bool
	}
	results := make(chan result, len(contexts))
	for i, at := range contexts {
		go func() {
			at.Resolve(ctx)
			ctx, cancel := context.WithTimeout(ctx, Timeout)
			defer cancel()
			status, err := askNode(ctx, at)
			refused := errors.Is(err, ErrRefused) // the user may have the right for the request, and not that for the status
			results <- result{i, err == nil || refused, status.Ready || refused && at.Serves(ctx)}
		}()
	}
	first := 0
	for range contexts {
		r := <-results
		if r.answers {
			first = r.index
		}
		if r.ready {
			break
		}
	}
	return slices.Concat(contexts[first:first+1], contexts[:first], contexts[first+1:])
}

// nodeAnswer is a node's HTTP answer, of any status code.
type nodeAnswer struct {
	code int
	body []byte
}

// message returns the message of a Kubernetes Status, or else the whole body.
func (a nodeAnswer) message() string {
	var status metav1.Status
	if json.Unmarshal(a.body, &status) == nil && status.Message != "" {
		return status.Message
	}
	return strings.TrimSpace(string(a.body))
}

// maxAnswer bounds what is read of an answer, in bytes.
const maxAnswer = 8 << 20

// askAt sends one request to one node. An error means that the node did not answer.
func askAt(ctx context.Context, at kubeconfig.Context, method, path string, body any) (nodeAnswer, error) {
	ctx, cancel := context.WithTimeout(ctx, membersTimeout+Timeout)
	defer cancel()
	var payload io.Reader
	if body != nil {
		encoded, err := json.Marshal(body)
		if err != nil {
			return nodeAnswer{}, err
		}
		payload = bytes.NewReader(encoded)
	}
	request, err := http.NewRequestWithContext(ctx, method, at.URL+path, payload)
	if err != nil {
		return nodeAnswer{}, err
	}
	if payload != nil {
		request.Header.Set("Content-Type", "application/json")
	}
	way, err := at.Transport(&http.Transport{DisableKeepAlives: true})
	if err != nil {
		return nodeAnswer{}, err
	}
	response, err := (&http.Client{Transport: way}).Do(request)
	if err != nil {
		return nodeAnswer{}, explainTrust(err)
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(io.LimitReader(response.Body, maxAnswer))
	return nodeAnswer{response.StatusCode, answer}, err
}

package serve

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/admin"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/printable"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/process"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/version"
	"github.com/leasehold/leasehold/cmd/leasehold/serve/internal/memory"
	"github.com/leasehold/leasehold/cmd/leasehold/trust"
	"github.com/leasehold/leasehold/httpapi/etcd"
	"github.com/leasehold/leasehold/httpapi/wallclock"
)

// account gathers a node's own status, for operators and for the other members.
type account struct {
	url       string
	file      string        // of --config
	quota     int64         // bytes
	elections time.Duration // --election-timeout
	etcdPort  bool
	inPod     bool
	emptyPod  bool                     // the Pod's volume was empty at the start; written before node
	settling  func() bool              // pod.Settling, if inPod; written before node
	files     map[string]string        // Config.files
	alone     func() bool              // Config.bootstrapsAlone
	shared    map[string]string        // Config.sharedValues
	pending   func() ([]string, error) // Config.pendingKeys
	keeper    *trust.Keeper
	who       *identities
	clients   *memory.Clients // of the API port; written before node
	agreement agreement
	node      atomic.Pointer[cluster.Node] // nil while the data directory is being opened
	mover     atomic.Pointer[etcd.Mover]   // nil until the etcd port is open
	leaving   atomic.Bool                  // the node is stopping
}

func newAccount(config Config, keeper *trust.Keeper, who *identities) *account {
	return &account{
		url: config.AdvertiseURL, file: config.file, quota: config.QuotaBytes, etcdPort: config.Etcd.Listen != "", inPod: config.podUID != "",
		files: config.files(), alone: config.bootstrapsAlone, shared: config.sharedValues(), pending: config.pendingKeys,
		keeper: keeper, who: who, agreement: agreement{id: config.ID}, elections: config.ElectionTimeout,
	}
}

// begin sets the node that status describes, and compares its settings with those of the other members until stop is called.
func (a *account) begin(ctx context.Context, node *cluster.Node) (stop func()) {
	a.node.Store(node)
	stopAgreement := process.Background(ctx, func(ctx context.Context) { a.agreement.run(ctx, node, a.settings) })
	stopClients := process.Background(ctx, func(ctx context.Context) { a.who.authenticator.clients.run(ctx, node) })
	return func() {
		stopClients()
		stopAgreement()
	}
}

var errOpening = errors.New("the data directory is being opened")

// status returns the status of this node.
func (a *account) status() (admin.NodeStatus, error) {
	node := a.node.Load()
	if node == nil {
		return admin.NodeStatus{}, errOpening
	}
	reloaded := slices.MinFunc([]time.Time{a.keeper.Settled(), a.who.files.Settled()}, time.Time.Compare) // before the faults
	status := admin.NodeStatus{Status: node.Status(), Reloaded: reloaded, URL: a.url, Version: version.Number, ConfigFile: printable.Raw(a.file), Unusable: a.who.unusable()}
	status.ElectionTimeout = a.elections
	status.BootstrapsAlone = len(status.Members) > 1 && a.alone()
	if a.inPod {
		status.Pod = &admin.PodStatus{Empty: a.emptyPod && status.Role == "waiting", Settling: a.settling() || a.leaving.Load()}
	}
	state := node.State()
	status.Usage = admin.Usage{Bytes: state.Bytes(), Quota: a.quota}
	status.Usage.LargestNamespace, status.Usage.LargestBytes = state.LargestNamespace()
	for _, files := range a.keeper.Unusable() {
		status.Unusable = append(status.Unusable, admin.UnusableFile{Flag: certificateFlags[files.Certificate], Reason: files.Reason})
	}
	for _, e := range a.keeper.Expiries() {
		status.Certificates = append(status.Certificates, admin.Certificate{Name: e.Certificate, File: e.File, Expires: e.At, NotBefore: e.NotBefore})
	}
	for _, o := range a.keeper.Overlaps() {
		status.Overlaps = append(status.Overlaps, admin.Overlap(o))
	}
	for _, p := range a.keeper.Problems() {
		status.CertificateProblems = append(status.CertificateProblems, admin.CertificateProblem{Name: p.Certificate, Reason: p.Reason, Likely: p.Likely})
	}
	status.ExpiringClients = a.who.authenticator.clients.expiring(time.Now())
	status.ReviewFailure = a.who.reviews.failure(time.Now())
	status.Rejections = a.who.rejected.report()
	if a.clients != nil {
		status.ConnectionLimit = admin.ConnectionLimit(a.clients.AtLimit())
		status.ConnectionLimit.User = truncateName(status.ConnectionLimit.User)
	}
	if mover := a.mover.Load(); mover != nil {
		status.MoveAlarms, status.SilentAPIServers = mover.Alarms(), mover.SilentServers()
	}
	status.ReplacedFiles = replacedFiles(a.files)
	var err error
	if status.PendingKeys, err = a.pending(); err != nil {
		status.Unusable = append(status.Unusable, admin.UnusableFile{Flag: "config", Reason: err.Error()})
	}
	status.IssuerProblems = a.issuerProblems()
	status.Differences = a.agreement.differences()
	status.Differs, status.Clocks = a.agreement.found()
	status.Time = wallclock.Now() // last, so that it lies between question and answer however long the rest took
	return status, nil
}

// replacedFiles returns the paths that lead to a deleted file. A file that is mounted on its own stays visible after another has taken
// its name on the host.
func replacedFiles(files map[string]string) (paths []string) {
	for _, path := range slices.Compact(slices.Sorted(maps.Values(files))) {
		var file syscall.Stat_t
		if syscall.Stat(path, &file) == nil && file.Nlink == 0 && file.Mode&syscall.S_IFMT == syscall.S_IFREG {
			paths = append(paths, path)
		}
	}
	return paths
}

// certificateFlags gives the flag for each trust.Unusable.Certificate.
var certificateFlags = map[string]string{
	"server": "tls-cert-file", "peer": "peer-cert-file", "client-ca": "client-ca-file",
	"etcd": "etcd-cert-file", "etcd-client-ca": "etcd-client-ca-file", "requestheader-client-ca": "requestheader-client-ca-file",
	"move-etcd": "move-etcd-cert", "move-etcd-ca": "move-etcd-cacert", "revocation": "revocation-file",
}

// tell handles requests at admin.StatusPath.
func (a *account) tell(*http.Request) (any, error) { return a.status() }

// Questions that members ask one another.
const (
	askSettings = "settings" // answered by settings
	askStatus   = "status"   // answered by admin.NodeStatus
	askServing  = "serving"  // answered by the result of serves
	askClients  = "clients:" // followed by a JSON list of users; answered by their certificateUse
)

// answer handles a question from another member.
func (a *account) answer(ctx context.Context, question string) ([]byte, error) {
	if users, ok := strings.CutPrefix(question, askClients); ok {
		return a.who.authenticator.clients.answer(users)
	}
	switch question {
	case askSettings:
		return json.Marshal(a.settings())
	case askServing:
		node := a.node.Load()
		return json.Marshal(node != nil && !a.leaving.Load() && serves(node.Summary()))
	case askStatus:
		status, err := a.status()
		if err != nil {
			return nil, err
		}
		return json.Marshal(status)
	}
	mover := a.mover.Load()
	if mover == nil {
		return nil, errOpening
	}
	if answer, known := mover.Answer(ctx, question); known {
		return answer, nil
	}
	return nil, fmt.Errorf("unsupported peer request %q: %w", question, cluster.ErrNotTold)
}

// members returns the status of this node and, asked over the peer port, of the other members.
func (a *account) members(ctx context.Context) ([]admin.Node, error) {
	own, err := a.status()
	if err != nil {
		return nil, err
	}
	nodes := []admin.Node{{NodeStatus: own}}
	ctx, cancel := context.WithTimeout(ctx, admin.Timeout)
	defer cancel()
	answers := a.node.Load().AskMembers(ctx, askStatus)
	for _, id := range slices.Sorted(maps.Keys(answers)) {
		node := admin.Node{NodeStatus: admin.NodeStatus{Status: cluster.Status{ID: id}}}
		err := answers[id].Err
		if err == nil {
			err = json.Unmarshal(answers[id].Body, &node.NodeStatus)
		}
		if err != nil {
			node.Error = err.Error()
		}
		nodes = append(nodes, node)
	}
	slices.SortFunc(nodes, func(a, b admin.Node) int { return strings.Compare(a.ID, b.ID) })
	return nodes, nil
}

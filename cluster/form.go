package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/internal/datadir"
	"github.com/leasehold/leasehold/cluster/internal/raftstore"
	"github.com/leasehold/leasehold/fsm"
)

// surveyRetryInterval is the time between rounds of requests to the other nodes while this node waits to bootstrap.
const surveyRetryInterval = 100 * time.Millisecond

// loadBootstrapRecord reads the IDs of the initial members' data directories, which bootstrap stored before a restart.
func (n *Node) loadBootstrapRecord() error {
	n.bootstrapRecord.mu.Lock()
	defer n.bootstrapRecord.mu.Unlock()
	return loadJSON(n.stores.Stable, raftstore.KeyForming, &n.bootstrapRecord.dataDirIDs)
}

// bootstrapOrJoin runs on a node with an empty data directory. It blocks until this node has bootstrapped or joined a cluster, or another node has
// bootstrapped a cluster that includes this node. It returns ErrWiped if the cluster has a different data directory on record for this node's ID.
func (n *Node) bootstrapOrJoin(ctx context.Context) error {
	if n.joinIndex.Load() != 0 && n.config.Seed == nil { // the node joined a cluster before a restart, and must not join a second one
		return nil
	}
	if len(n.config.Join) > 0 && n.config.Seed == nil { // ignore Join if there is restored data, which a join would overwrite
		return n.joinCluster(ctx)
	}
	if len(n.config.Initial) == 0 {
		return errors.New("the data directory is empty, and neither --initial-cluster nor --join is set")
	}
	if err := n.storeJoinIndex(0); err != nil { // a restored state starts a new cluster, so an earlier join no longer applies
		return err
	}
	prepared := !n.peers.restoredOrigin.PreparedAt.IsZero()
	if prepared {
		if err := n.checkFirstStart(ctx); err != nil {
			return err
		}
	}
	if dataDirIDs := n.bootstrapRecord.known(); dataDirIDs != nil {
		return n.bootstrap(dataDirIDs)
	}
	if len(n.config.Initial) == 1 && n.config.Seed == nil && n.port != nil {
		if err := n.blockIfAlreadyMember(ctx); err != nil {
			return err
		}
	}
	lowest := n.config.initialIDs()[0]
	var formerClusterSeen time.Time
	for lastLogged := ""; ; {
		dataDirIDs, alreadyMember, err := n.surveyInitialMembers(ctx)
		if prepared {
			if err := n.blockIfRestoreHasRival(ctx); err != nil {
				return err
			}
			if err == nil && time.Since(formerClusterSeen) < n.formerHoldersWait() {
				err = n.errAwaitingFormerHolders()
			}
		}
		if errors.Is(err, errFormerClusterData) {
			formerClusterSeen = time.Now()
			if membershipErr := n.askWhetherMember(ctx); errors.Is(membershipErr, ErrWiped) {
				return fmt.Errorf("the cluster from before the restore still has a quorum. To continue the restore, stop all nodes of that old cluster and start them with new data directories. To keep the old cluster instead, repair this node. The old cluster reports: %w", membershipErr)
			}
		}
		if errors.Is(err, errDataDirIDRejected) {
			err = n.confirmWiped(ctx, err)
		}
		switch {
		case errors.Is(err, ErrWiped) || ctx.Err() != nil:
			return err
		case alreadyMember:
			return nil
		case err == nil && n.config.ID == lowest:
			return n.bootstrap(dataDirIDs)
		case err == nil:
			err = fmt.Errorf("waiting for %s to form the cluster", lowest)
		}
		if err.Error() != lastLogged {
			lastLogged = err.Error()
			// Members abort the TLS handshake with a non-member, which looks like a certificate error. Report the real cause instead.
			if opErr := new(net.OpError); errors.As(err, &opErr) && opErr.Op == "remote error" && errors.Is(n.askWhetherMember(ctx), ErrNotMember) {
				err = errors.New("the cluster already exists and this node is not a member: start it with --join instead of --initial-cluster")
			}
			n.logger.Info("not part of a cluster yet", "reason", err)
			n.readiness.recordFailure(err)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(n.overridable("askAgain", surveyRetryInterval, surveyRetryInterval/4)):
		}
	}
}

// blockIfAlreadyMember keeps a node that has lost its data from bootstrapping a second, single-node cluster. Such a node has no peer to ask, so it waits
// briefly to be dialed: a cluster dials its members at least every two election timeouts. If a cluster dials this node, the call blocks until ctx is done.
func (n *Node) blockIfAlreadyMember(ctx context.Context) error {
	n.waitForOtherClusters(ctx)
	return n.blockIfRivalFound(ctx, "the data directory is empty, but %s expects this node to be a member of its cluster: check that the data volume is mounted. "+
		"If the data is lost, stop this node and run `leasehold repair --data-is-lost` (after a recovery or restore, add --config and --join). "+
		"If that cluster is no longer in use, stop its nodes and restart this node with a new data directory")
}

// waitForOtherClusters waits long enough for any running cluster to reach this node, with a probe or a vote request.
func (n *Node) waitForOtherClusters(ctx context.Context) {
	reason := errors.New("checking that no other cluster is running before starting a single-node cluster: wait a few seconds")
	n.logger.Info("not part of a cluster yet", "reason", reason)
	n.readiness.recordFailure(reason)
	select {
	case <-ctx.Done():
	case <-time.After(n.listenTime()):
	}
}

// listenTime is how long a running cluster may take to reach a node that has just started.
func (n *Node) listenTime() time.Duration {
	return memberProbeInterval + max(probeTimeout, 2*TimingOf(n.config.ElectionTimeout).Call)
}

// blockIfRivalFound returns at once, unless this node has found another node whose cluster or data makes a bootstrap unsafe. In that case, it logs
// format, with the other node's name in place of %s, and blocks until ctx is done.
func (n *Node) blockIfRivalFound(ctx context.Context, format string) error {
	rivalNode := n.peers.Record().Claimant
	if rivalNode == "" {
		return ctx.Err()
	}
	if err := n.peers.store(); err != nil {
		return err
	}
	reason := fmt.Errorf(format, rivalNode)
	n.logger.Error("not bootstrapping a new cluster", "reason", reason)
	n.readiness.recordFailure(reason)
	<-ctx.Done()
	return ctx.Err()
}

// confirmWiped checks one peer's claim that this node's ID is registered with a different data directory. It returns ErrWiped if a quorum
// confirms the claim, and a retryable error if not.
func (n *Node) confirmWiped(ctx context.Context, rejection error) error {
	// Without JoinDial, no member is ever replaced, so the peer cannot be out of date and its report is enough.
	if n.config.JoinDial == nil {
		return ErrWiped
	}
	if err := n.askWhetherMember(ctx); errors.Is(err, ErrWiped) {
		return err
	}
	return fmt.Errorf("%w (this is one peer's report, which no majority has confirmed yet). Check that each node has its own data volume mounted", rejection)
}

// surveyInitialMembers asks all other initial members for their identity. There are two successful results:
//   - alreadyMember is true: one of them is in a cluster that already includes this node's data directory.
//   - alreadyMember is false: all their data directories are empty, and dataDirIDs maps each member's ID to its data directory ID.
func (n *Node) surveyInitialMembers(ctx context.Context) (dataDirIDs map[string]string, alreadyMember bool, err error) {
	type result struct {
		id  identity
		err error
	}
	responses := make(map[string]chan result)
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	for _, id := range n.config.initialIDs() {
		if id == n.config.ID {
			continue
		}
		done := make(chan result, 1)
		responses[id] = done
		go func() {
			peerInfo, err := n.client.identity(ctx, id)
			done <- result{peerInfo, err}
		}()
	}
	dataDirIDs = map[string]string{n.config.ID: n.config.Incarnation}
	var unreachable []string
	restoreInProgress := n.lifecycle.load().phase == restoring
	results := make(map[string]result)
	for id, done := range responses {
		results[id] = <-done
		restoreInProgress = restoreInProgress || results[id].id.Restoring
	}
	for _, id := range slices.Sorted(maps.Keys(responses)) { // sorted, so that the same reason always has the same text and is logged once
		reply := results[id]
		dataDirIDMismatch := errors.Is(reply.err, errDataDirIDRejected) || reply.id.CallerDataDirID != "" && reply.id.CallerDataDirID != n.config.Incarnation
		switch {
		case restoreInProgress && (dataDirIDMismatch || reply.err == nil && !reply.id.Empty && reply.id.CallerDataDirID == ""):
			return nil, false, rejectionError{fmt.Sprintf("a restore is in progress, but %s still has data of the former cluster. To continue the restore, restart %s with a new, empty data directory, and keep the old one as a backup", id, id), errFormerClusterData}
		case reply.id.ProbedBy != "" && n.peers.restoredOrigin.checksAtFirstStart() && !n.peers.restoredOrigin.Forced:
			return nil, false, rejectionError{fmt.Sprintf("a restore is in progress, but a cluster with a leader (%s) still contacts %s. To continue the restore, stop that cluster's nodes", reply.id.ProbedBy, id), errFormerClusterData}
		case errors.Is(reply.err, errDataDirIDRejected):
			return nil, false, reply.err
		case reply.err != nil:
			unreachable = append(unreachable, id)
			err = fmt.Errorf("waiting for %s: %w", strings.Join(unreachable, ", "), reply.err)
		case reply.id.CallerDataDirID == n.config.Incarnation:
			alreadyMember = true
		case reply.id.CallerDataDirID != "":
			return nil, false, fmt.Errorf("%s says: %w", id, errDataDirIDRejected)
		case !reply.id.Empty:
			err = fmt.Errorf("%s belongs to a cluster that does not know this node yet. If this persists, start this node with --join to become a member. "+
				"To form a new cluster instead, restart %s with a new, empty data directory", id, id)
		case len(reply.id.Initial) > 0 && !slices.Equal(reply.id.Initial, n.config.initialIDs()):
			err = fmt.Errorf("%s was started with the members %s, but this node with %s: set the same --initial-cluster on all nodes",
				id, strings.Join(reply.id.Initial, ", "), strings.Join(n.config.initialIDs(), ", "))
		default:
			dataDirIDs[id] = reply.id.Incarnation
		}
	}
	return dataDirIDs, alreadyMember, err
}

// bootstrapIncomplete reports whether this node crashed during bootstrap, before it wrote a log entry or a snapshot. A stored term does not
// count as data: bootstrap stores the term first, and a term means nothing without a configuration.
func (n *Node) bootstrapIncomplete() (bool, error) {
	if n.bootstrapRecord.known() == nil {
		return false, nil
	}
	last, err := n.stores.Log.LastIndex()
	if err != nil || last > 0 {
		return false, err
	}
	snapshots, err := n.stores.Snapshots.List()
	return len(snapshots) == 0, err
}

// bootstrap creates a new cluster of all initial members, by writing its first configuration to this node's stores.
func (n *Node) bootstrap(dataDirIDs map[string]string) error {
	if err := n.stores.Stable.Set([]byte(raftstore.KeyForming), encodeJSON(dataDirIDs)); err != nil {
		return err
	}
	var members raft.Configuration
	for _, id := range n.config.initialIDs() {
		members.Servers = append(members.Servers, raft.Server{ID: raft.ServerID(id), Address: raftAddress(id, dataDirIDs[id])})
	}
	// This is equivalent to raft.BootstrapCluster, which cannot be repeated after a crash halfway through.
	term, err := n.stores.Stable.GetUint64([]byte(raftstore.KeyCurrentTerm))
	if err == nil && term == 0 || raftstore.NotFound(err) {
		err = n.stores.Stable.SetUint64([]byte(raftstore.KeyCurrentTerm), 1)
	}
	if err != nil {
		return fmt.Errorf("bootstrap: %w", err)
	}
	if err := n.initLog(members); err != nil {
		return fmt.Errorf("bootstrap: %w", err)
	}
	n.bootstrapRecord.mu.Lock()
	n.bootstrapRecord.dataDirIDs = dataDirIDs
	n.bootstrapRecord.mu.Unlock()
	n.logger.Info("formed a new cluster", "members", n.config.initialIDs())
	return nil
}

// initLog writes the start of the log: normally a configuration entry at index 1. With a restored state it writes a snapshot at index 1
// instead, which contains the state and the configuration. The log then lacks entry 1, so the leader sends the snapshot to the other members.
func (n *Node) initLog(members raft.Configuration) error {
	const index, term = 1, 1
	if n.config.Seed == nil {
		return n.stores.Log.StoreLog(&raft.Log{Index: index, Term: term, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(members)})
	}
	sink, err := n.stores.Snapshots.Create(raft.SnapshotVersionMax, index, term, members, index, n.transport)
	if err != nil {
		return err
	}
	state, revision := initialState(n.config.Seed, n.config.Advertise, time.Now())
	if err := fsm.Dump(sink, state, revision, index, term); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	n.logger.Info("starting from a restored state", "revision", revision, "objects", Contents(state).Len())
	return sink.Close()
}

// commitInitialMembers commits the initial members' data directory IDs (incarnations) to the state machine, before this leader accepts proposals. It
// takes the IDs from Raft's configuration. If v0.3.0 or earlier created the cluster, the configuration lacks them, so it asks the member that
// bootstrapped the cluster.
func (n *Node) commitInitialMembers(ctx context.Context) error {
	dataDirIDs := make(map[string]string)
	for _, server := range n.servers() {
		dataDirIDs[string(server.ID)] = n.dataDirIDOf(string(server.ID))
	}
	if dataDirIDs[n.config.ID] == "" {
		if len(n.config.Initial) == 0 {
			return errors.New("the cluster did not finish recording its members when it first started: set --initial-cluster to the original members")
		}
		peerInfo, err := n.client.identity(ctx, n.config.initialIDs()[0])
		if err != nil {
			return err
		}
		if dataDirIDs = peerInfo.InitialDataDirIDs; dataDirIDs == nil {
			return errors.New("failed to record the cluster's initial members: the first startup did not finish, and the node that bootstrapped the cluster no longer has the member list")
		}
	}
	_, err := n.committer.Commit(ctx, fsm.Command{Op: fsm.OpForm, Incarnations: dataDirIDs})
	return err
}

// removeRestoredState deletes the restored state, which is no longer needed once the cluster has a log.
func (n *Node) removeRestoredState() error {
	n.config.Seed = nil
	if n.config.Dir == "" {
		return nil
	}
	return datadir.ForgetRestored(n.config.Dir)
}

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

// askAgain is the pause between two rounds of questions to the other initial members.
const askAgain = 100 * time.Millisecond

// loadForming reads what an earlier run of this node stored.
func (n *Node) loadForming() error {
	n.forming.mu.Lock()
	defer n.forming.mu.Unlock()
	return loadJSON(n.stores.Stable, raftstore.KeyForming, &n.forming.incarnations)
}

// admit returns once this node may take part in Raft. Its data directory is empty, so it
// may do so when it has formed a new cluster or joined one, or when another member already knows its
// incarnation. If the cluster knows its ID with another incarnation, the node was wiped, and admit returns ErrWiped.
func (n *Node) admit(ctx context.Context) error {
	if n.admission.Load() != 0 && n.config.Seed == nil { // an earlier run has joined, and a directory must not belong to two clusters
		return nil
	}
	if len(n.config.Join) > 0 && n.config.Seed == nil { // a node that joined a cluster would lose its restored state
		return n.joinCluster(ctx)
	}
	if len(n.config.Initial) == 0 {
		return errors.New("the data directory is empty, and neither --initial-cluster nor --join is set")
	}
	if err := n.keepAdmission(0); err != nil { // a restored state begins a new cluster
		return err
	}
	if n.peers.seed.Alone {
		if err := n.awaitPrecedence(ctx); err != nil {
			return err
		}
	}
	if begun := n.forming.known(); begun != nil {
		return n.bootstrap(begun)
	}
	if len(n.config.Initial) == 1 && n.config.Seed == nil && n.port != nil {
		if err := n.listenForCluster(ctx); err != nil {
			return err
		}
	}
	lowest := n.config.initialIDs()[0]
	for reported := ""; ; {
		all, admitted, err := n.survey(ctx)
		if errors.Is(err, errFormer) {
			if known := n.askWhetherMember(ctx); errors.Is(known, ErrWiped) {
				return fmt.Errorf("the cluster from before the restore still has a quorum; to replace it, stop all its nodes and start them with new data directories; to keep it: %w", known)
			}
		}
		if errors.Is(err, errDoubted) {
			err = n.resolveDoubt(ctx, err)
		}
		switch {
		case errors.Is(err, ErrWiped) || ctx.Err() != nil:
			return err
		case admitted:
			return nil
		case err == nil && n.config.ID == lowest:
			return n.bootstrap(all)
		case err == nil:
			err = fmt.Errorf("waiting for %s to form the cluster", lowest)
		}
		if err.Error() != reported {
			reported = err.Error()
			// Members abort the TLS handshake with a node that is not a member, which looks like a fault of its certificate.
			if refused := new(net.OpError); errors.As(err, &refused) && refused.Op == "remote error" && errors.Is(n.askWhetherMember(ctx), ErrNotMember) {
				err = errors.New("the cluster already exists and this node is not a member: start it with --join instead of --initial-cluster")
			}
			n.logger.Info("not part of a cluster yet", "reason", err)
			n.readiness.fail(err)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(n.varied("askAgain", askAgain, askAgain/4)):
		}
	}
}

// listenForCluster returns nil unless a cluster expects this node as its member. A lone initial member has nobody to ask, but leaders and
// candidates dial a missing member at least every two election timeouts.
func (n *Node) listenForCluster(ctx context.Context) error {
	n.awaitCalls(ctx)
	return n.yieldToClaimant(ctx, "the data directory is empty, but %s expects this node to be a member of its cluster: check that the data volume is mounted; "+
		"if the data is lost, stop this node and run `leasehold repair --data-is-lost`, after a recovery with --config and --join; "+
		"if that cluster is no longer in use, stop its nodes and restart this one with a new data directory")
}

// awaitCalls waits as long as another cluster may need to reach this node, with its next probe or the dial of an election.
func (n *Node) awaitCalls(ctx context.Context) {
	reason := errors.New("checking that no other cluster is running, before it starts one alone: wait a few seconds")
	n.logger.Info("not part of a cluster yet", "reason", reason)
	n.readiness.fail(reason)
	select {
	case <-ctx.Done():
	case <-time.After(announceEvery + max(probeTimeout, 2*TimingOf(n.config.ElectionTimeout).Call)):
	}
}

// yieldToClaimant returns nil if there is no claimant. Otherwise it reports why, in which %s is the claimant, and waits until ctx ends.
func (n *Node) yieldToClaimant(ctx context.Context, why string) error {
	claimant := n.peers.Record().Claimant
	if claimant == "" {
		return ctx.Err()
	}
	if err := n.peers.store(); err != nil {
		return err
	}
	reason := fmt.Errorf(why, claimant)
	n.logger.Error("not bootstrapping a new cluster", "reason", reason)
	n.readiness.fail(reason)
	<-ctx.Done()
	return ctx.Err()
}

// resolveDoubt returns ErrWiped if the cluster confirms what one peer has said, and otherwise a reason to wait.
func (n *Node) resolveDoubt(ctx context.Context, doubt error) error {
	if n.config.JoinDial == nil { // no member can have been replaced, so the peer does not lag
		return ErrWiped
	}
	if verdict := n.askWhetherMember(ctx); errors.Is(verdict, ErrWiped) {
		return verdict
	}
	return fmt.Errorf("%w, which no majority has confirmed: check that each node has its own data volume mounted", doubt)
}

// survey asks all other initial members for their identity. admitted reports whether one of them already knows this
// node's incarnation. If err is nil and admitted is false, every member has answered and has an empty directory, and
// incarnations has an entry for each.
func (n *Node) survey(ctx context.Context) (incarnations map[string]string, admitted bool, err error) {
	type answer struct {
		id  identity
		err error
	}
	answers := make(map[string]chan answer)
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	for _, id := range n.config.initialIDs() {
		if id == n.config.ID {
			continue
		}
		answered := make(chan answer, 1)
		answers[id] = answered
		go func() {
			theirs, err := n.links.identity(ctx, id)
			answered <- answer{theirs, err}
		}()
	}
	incarnations = map[string]string{n.config.ID: n.config.Incarnation}
	var awaited []string
	restored := n.life.now().phase == restoring
	given := make(map[string]answer)
	for id, answered := range answers {
		given[id] = <-answered
		restored = restored || given[id].id.Restored
	}
	for _, id := range slices.Sorted(maps.Keys(answers)) { // sorted, so that the same reason always has the same text and is logged once
		a := given[id]
		known := errors.Is(a.err, errDoubted) || a.id.Known != "" && a.id.Known != n.config.Incarnation
		switch {
		case restored && (known || a.err == nil && !a.id.Empty && a.id.Known == ""):
			return nil, false, refusal{fmt.Sprintf("a restore is in progress, but %s still has data of the former cluster; if you are replacing that cluster, keep that data and restart %s with a new, empty data directory", id, id), errFormer}
		case errors.Is(a.err, errDoubted):
			return nil, false, a.err
		case a.err != nil:
			awaited = append(awaited, id)
			err = fmt.Errorf("waiting for %s: %w", strings.Join(awaited, ", "), a.err)
		case a.id.Known == n.config.Incarnation:
			admitted = true
		case a.id.Known != "":
			return nil, false, fmt.Errorf("%s says: %w", id, errDoubted)
		case !a.id.Empty:
			err = fmt.Errorf("%s belongs to a cluster that does not know this node yet; if this persists, start this node with --join to become a member; "+
				"a new cluster can form only if %s also starts with a new, empty data directory", id, id)
		case len(a.id.Initial) > 0 && !slices.Equal(a.id.Initial, n.config.initialIDs()):
			err = fmt.Errorf("%s was started with the members %s, but this node with %s: set the same --initial-cluster on all nodes",
				id, strings.Join(a.id.Initial, ", "), strings.Join(n.config.initialIDs(), ", "))
		default:
			incarnations[id] = a.id.Incarnation
		}
	}
	return incarnations, admitted, err
}

// unformed reports whether this node crashed while it formed a cluster, before it wrote a log entry or a snapshot. Its
// term may be stored already: bootstrap stores the term before it writes the log, and without members the term means
// nothing.
func (n *Node) unformed() (bool, error) {
	if n.forming.known() == nil {
		return false, nil
	}
	last, err := n.stores.Log.LastIndex()
	if err != nil || last > 0 {
		return false, err
	}
	snapshots, err := n.stores.Snapshots.List()
	return len(snapshots) == 0, err
}

// bootstrap makes this node the first of a new cluster of all initial members.
func (n *Node) bootstrap(incarnations map[string]string) error {
	if err := n.stores.Stable.Set([]byte(raftstore.KeyForming), encodeJSON(incarnations)); err != nil {
		return err
	}
	var members raft.Configuration
	for _, id := range n.config.initialIDs() {
		members.Servers = append(members.Servers, raft.Server{ID: raft.ServerID(id), Address: raftAddress(id, incarnations[id])})
	}
	// This does what raft.BootstrapCluster does, which could not finish after a crash halfway.
	term, err := n.stores.Stable.GetUint64([]byte(raftstore.KeyCurrentTerm))
	if err == nil && term == 0 || raftstore.NotFound(err) {
		err = n.stores.Stable.SetUint64([]byte(raftstore.KeyCurrentTerm), 1)
	}
	if err != nil {
		return fmt.Errorf("bootstrap: %w", err)
	}
	if err := n.beginLog(members); err != nil {
		return fmt.Errorf("bootstrap: %w", err)
	}
	n.forming.mu.Lock()
	n.forming.incarnations = incarnations
	n.forming.mu.Unlock()
	n.logger.Info("formed a new cluster", "members", n.config.initialIDs())
	return nil
}

// beginLog writes the start of the log. Without a restored state that is an entry with the members at index 1. With one
// it is a snapshot at index 1, which holds the state and the members. The log then lacks entry 1, so the leader sends
// the snapshot to the other members.
func (n *Node) beginLog(members raft.Configuration) error {
	const index, term = 1, 1
	if n.config.Seed == nil {
		return n.stores.Log.StoreLog(&raft.Log{Index: index, Term: term, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(members)})
	}
	sink, err := n.stores.Snapshots.Create(raft.SnapshotVersionMax, index, term, members, index, n.transport)
	if err != nil {
		return err
	}
	state, revision := firstState(n.config.Seed, n.config.Advertise, time.Now())
	if err := fsm.Dump(sink, state, revision, index, term); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	n.logger.Info("starting from a restored state", "revision", revision, "objects", Contents(state).Len())
	return sink.Close()
}

// form records the members' incarnations through the log, before this leader takes any proposals. If a version up to v0.3.0
// bootstrapped the cluster, only that member knows them.
func (n *Node) form(ctx context.Context) error {
	incarnations := make(map[string]string)
	for _, server := range n.servers() {
		incarnations[string(server.ID)] = n.incarnationOf(string(server.ID))
	}
	if incarnations[n.config.ID] == "" {
		if len(n.config.Initial) == 0 {
			return errors.New("the cluster's members were never recorded, and no initial members are given")
		}
		theirs, err := n.links.identity(ctx, n.config.initialIDs()[0])
		if err != nil {
			return err
		}
		if incarnations = theirs.Forming; incarnations == nil {
			return errors.New("the cluster's members were never recorded, and no member knows them")
		}
	}
	_, err := n.committer.Commit(ctx, fsm.Command{Op: fsm.OpForm, Incarnations: incarnations})
	return err
}

// forgetSeed removes the restored state: the cluster exists now, and continues from its log.
func (n *Node) forgetSeed() error {
	n.config.Seed = nil
	if n.config.Dir == "" {
		return nil
	}
	return datadir.ForgetRestored(n.config.Dir)
}

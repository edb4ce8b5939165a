package cluster

import (
	"errors"
	"fmt"

	"github.com/hashicorp/raft"
)

// A leader that was reverted to a VM snapshot has lost entries that it counted towards a majority. It cannot know which follower has
// the last of them, so its vote could elect one that lacks it. Until it has caught up, it neither votes nor campaigns.

var errAbstains = errors.New("this node has lost log entries, as after a revert to a VM snapshot, so the other voters must elect a leader without it")

// abstainTimeouts is how many election timeouts a reverted node waits for a leader. It allows several rounds on slow disks.
const abstainTimeouts = 120

// noteReverted implements raftnet.Transport.Reverted.
func (p *peers) noteReverted(witness raft.ServerID, term uint64) {
	p.Abstain(string(witness), term)
}

// abstention returns an error while this node must stay out of elections. A log with an entry of a later term has all earlier commits.
func (p *peers) abstention() error {
	if term := p.Record().Reverted; term == 0 || logEnd(p.node.core()).Term > term {
		return nil
	}
	return errAbstains
}

// checkCampaign is abstention for a node without a leader. If the others elect none, it marks its data as wrong and exits: the quorum
// is lost, and this node's log must not be chosen for the recovery, even if it is the longest.
func (p *peers) checkCampaign() error {
	err := p.abstention()
	if err != nil && p.AbstainedFor() > abstainTimeouts*max(p.node.config.ElectionTimeout, DefaultElectionTimeout) {
		p.node.transport.ReportWrong(fmt.Errorf("%w, but have not", err))
	}
	return err
}

package raftstore

// Names of values in the stable store. A start refuses a store with a name that differs from one of these in a single byte.
const (
	KeyCurrentTerm   = "CurrentTerm"  // Raft's, as the next two
	keyVoteTerm      = "LastVoteTerm" // held back by voteStore, which writes term and candidate as keyVote
	keyVoteCandidate = "LastVoteCand"
	keyVote          = "LeaseholdVote"
	keyOwner         = "LeaseholdNode"      // ID of the node whose data it is
	keySegments      = "LeaseholdSegments"  // list of the log's segments
	KeyAddresses     = "LeaseholdAddresses" // last known addresses of the members
	KeyAdmission     = "LeaseholdAdmission" // index that the log of a node that joined has yet to reach
	KeyBound         = "LeaseholdBound"     // addresses by which a node has asked to join a cluster that may have accepted it
	KeyPeers         = "LeaseholdPeers"     // the cluster's ID, and the peers that conflict with this node
	KeyPlacement     = "LeaseholdPlacement" // addresses in the flags of the last start
	KeyForming       = "LeaseholdForming"   // incarnations of the initial members, kept by the member that forms the cluster
)

package fsm

import "strings"

// The cluster's ID is stored as the node name of a reserved session. Every version applies that command and keeps the session in its
// snapshots, so the ID needs no feature level. It takes no revision, and a backup does not contain it.
var clusterSession = SessionID([]byte("LeaseholdCluster"))

// clusterPrefix keeps the name apart from node IDs.
const clusterPrefix = "\x00"

// ClusterCommand returns the command that sets the ID by which members recognize their cluster. Only the first has an effect.
func ClusterCommand(id string) Command {
	return Command{Op: OpOpenSession, Session: clusterSession, Node: clusterPrefix + id}
}

// Cluster returns the ID that a ClusterCommand has set, or "".
func (m *Machine) Cluster() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	if session := m.sessions.open[clusterSession]; session != nil {
		return strings.TrimPrefix(session.node, clusterPrefix)
	}
	return ""
}

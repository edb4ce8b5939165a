package cluster

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/leasehold/leasehold/cluster/internal/datadir"
	"github.com/leasehold/leasehold/cluster/internal/peerport"
	"github.com/leasehold/leasehold/cluster/internal/trust"
)

// surveyTimeout leaves time for a DNS lookup, a handshake and stillMemberTimeout.
const surveyTimeout = 8 * time.Second

// memberSurvey is what the other members tell a Recovery. The queries have no effect on them.
type memberSurvey struct {
	addresses []string // of the other members
	responses []surveyed
	failures  []string   // why the other addresses did not respond
	sameID    []surveyed // responses with the stopped node's own ID
	revoked   []string   // addresses at which a node with a revoked certificate reports a leader
}

// surveyed is the response of one process.
type surveyed struct {
	response
	at     string
	quorum bool // it has passed a read barrier
	admits bool // and its cluster has no data directory on record for the stopped node
}

// surveyMembers asks at every address that a stopped node knows. At own, the addresses that the node itself may have had, it only looks
// for its original. The only error is that of ctx.
func surveyMembers(ctx context.Context, d Directory, data datadir.Contents, own ...string) (s memberSurvey, err error) {
	places := slices.Clone(d.Join)
	if len(data.Servers) <= 1 {
		places = append(places, originOf(data.State).Others...)
	}
	for _, known := range []map[string]string{data.Addresses, d.Initial} {
		for id, address := range known {
			if id != d.ID {
				places = append(places, address)
			}
		}
	}
	slices.Sort(places)
	s.addresses = nonEmpty(places...)

	port := peerport.Listen(peerport.Config{ID: d.ID, Certificate: d.Certificate, Roots: d.Roots, Dial: d.DialPeer, Logger: d.Logger})
	defer port.Close()
	asking, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	// Any cluster gives its verdict on a new directory.
	question := query{Version: helloVersion, ID: d.ID, Incarnation: rand.Text(), purposeFlags: toGetVerdict.flags()}
	all := nonEmpty(slices.Concat(s.addresses, own)...)
	answers, errs := make([]response, len(all)), make([]error, len(all))
	var queries sync.WaitGroup
	for i, address := range all {
		queries.Go(func() { answers[i], errs[i] = question.send(asking, port.DialJoin, d.revoked, address) })
	}
	queries.Wait()
	for i, address := range all {
		if answers[i].ID == d.ID {
			s.sameID = append(s.sameID, surveyed{response: answers[i], at: address})
		}
	}
	for i, address := range s.addresses {
		if said := answers[i].untrusted; said != nil {
			s.failures = append(s.failures, fmt.Sprintf("ignoring the data at %s: %v", address, errs[i]))
			if said.led() {
				s.revoked = append(s.revoked, address)
			}
			continue
		}
		if answers[i].ID == "" {
			s.failures = append(s.failures, fmt.Sprintf("%s did not respond: %v", address, errs[i]))
			continue
		}
		admits := errs[i] == nil || errors.Is(errs[i], ErrNotMember)
		s.responses = append(s.responses, surveyed{answers[i], address, admits || errors.Is(errs[i], ErrWiped), admits})
	}
	return s, ctx.Err()
}

// original returns the address at which the stopped node's ID is serving in one of these clusters or in a successor, or "".
func (s memberSurvey) original(clusters []string) string {
	for _, other := range s.sameID {
		for _, id := range trust.Ancestry(other.generation()) {
			if other.led() && id != trust.Unidentified && slices.Contains(clusters, id) {
				return other.at
			}
		}
	}
	return ""
}

// serving returns an error if a cluster still works at one of the addresses.
func (s memberSurvey) serving() error {
	for _, other := range s.responses {
		if other.quorum || other.led() {
			return fmt.Errorf("%s at %s belongs to a cluster that has a leader: to keep that cluster, start this node or run `leasehold repair`; "+
				"to replace it, stop its nodes first", other.ID, other.at)
		}
	}
	if len(s.revoked) > 0 { // only the operator can tell whether that is true, and the node's start ignores it
		return fmt.Errorf("the node at %s has a revoked certificate, but reports a leader and may still serve clients: stop it first", s.revoked[0])
	}
	return nil
}

// betterThan returns each reason why a recovery from the data of node id would lose writes that have survived.
func (s memberSurvey) betterThan(id string, data datadir.Contents) (err error) {
	own, successor := generationIn(data), data.ReplacedBy
	newest, end := surveyed{}, data.LogEnd
	running := make(map[string]bool)
	for _, other := range s.responses {
		if other.generation().Succeeds(own) {
			successor = other.Cluster
		}
		if own.Cluster == "" || other.Cluster != own.Cluster {
			continue
		}
		running[other.ID], successor = !other.Reverted, cmp.Or(successor, other.ReplacedBy)
		if theirs := cmp.Or(other.LogEnd, other.Committed); end.Before(theirs) {
			newest, end = other, theirs
		}
	}
	voters := voterIDs(data.Servers)
	present := slices.DeleteFunc(slices.Clone(voters), func(voter string) bool { return voter != id && !running[voter] })
	switch {
	case successor != "":
		err = fmt.Errorf("this node's cluster was already replaced by cluster %s, whose nodes have newer data: recover from one of them, unless they are lost", successor)
	case data.Reverted:
		err = errors.New("this node has lost log entries, as after a revert to a VM snapshot: recover from a node that has them, unless none is left")
	case len(present) > len(voters)/2 && len(present) > 1:
		err = fmt.Errorf("%s are a majority of the voters: start this node instead, and no write is lost", strings.Join(present, ", "))
	}
	if newest.ID != "" {
		err = errors.Join(err, fmt.Errorf("%s at %s has a newer log (term %d, index %d) than this node (term %d, index %d): recover from %[1]s instead",
			newest.ID, newest.at, end.Term, end.Index, data.LogEnd.Term, data.LogEnd.Index))
	}
	return err
}

// joinable returns the nodes with a quorum, if they all belong to one restored cluster for which a node may give up its data.
func (s memberSurvey) joinable(data datadir.Contents) []surveyed {
	working := slices.DeleteFunc(slices.Clone(s.responses), func(other surveyed) bool { return !other.quorum })
	for _, other := range working {
		current := data.State != nil && (other.Cluster == data.Cluster || generationIn(data).Succeeds(other.generation()))
		if current || !other.admits || other.Since == 0 || other.Cluster != working[0].Cluster {
			return nil
		}
	}
	return working
}

package deliveries

import (
	"slices"
	"strings"
)

// The steps that run leasehold config deliver.

// install forms a new cluster.
func (s *sequence) install(c *cluster) {
	if s.oneIn(4) {
		s.runDelivery(c, s.pickInterruption(c))
	}
	s.converge(c)
}

func (s *sequence) deliver(c *cluster) bool {
	if len(c.downHosts()) == 0 {
		s.converge(c)
		return true
	}
	r := s.runDelivery(c, nil)
	if r.waitsForClients() && s.oneIn(2) {
		s.updateClients(c)
		s.runDelivery(c, nil, "--clients-updated")
	}
	return true
}

func (s *sequence) deliverWithInterruption(c *cluster) bool {
	if len(c.leaving()) > 0 && s.oneIn(3) {
		s.updateClients(c)
		s.runDelivery(c, s.pickInterruption(c), "--clients-updated")
		return true
	}
	s.runDelivery(c, s.pickInterruption(c))
	return true
}

func (s *sequence) pickInterruption(c *cluster) *interruption {
	sessions := len(c.wanted()) * (1 + len(c.leaving())) // roughly those of a whole delivery
	return &interruption{Event: pick(s, events), Count: 1 + s.random.IntN(sessions), Kill: s.oneIn(2)}
}

// converge delivers while all hosts are up. That must succeed, once the operator has done what the model expects.
func (s *sequence) converge(c *cluster) {
	if c.needsAnotherHost() {
		s.runDelivery(c, nil)
		s.join(c)
	}
	r := s.runDelivery(c, nil)
	if r.waitsForClients() && len(c.leaving()) > 0 && len(c.clients) > 0 {
		s.updateClients(c)
		r = s.runDelivery(c, nil, "--clients-updated")
	}
	if !r.ok {
		s.fail("the delivery failed, although all hosts are up")
	}
}

func (r result) waitsForClients() bool {
	return !r.ok && strings.Contains(r.output, "--clients-updated")
}

// runDelivery runs one delivery, and compares the clusters with the model. cut may be nil.
func (s *sequence) runDelivery(c *cluster, cut *interruption, flags ...string) result {
	sh := s.shellFor(c)
	if cut != nil {
		s.note("%v", cut)
		sh.env = s.arm(cut)
	}
	r, _ := s.run(sh, append([]string{"config", "deliver"}, flags...)...)
	s.readFiles(sh, r)
	s.checkMembersAreUnchanged(s.other(c))
	if !r.ok && len(c.members()) == 0 { // the cluster may not have formed
		return r
	}
	if r.ok {
		s.checkDelivered(c)
		s.saveCopy(c)
	} else {
		s.checkPartlyDelivered(c)
	}
	s.checkCopies(c)
	return r
}

func (s *sequence) checkDelivered(c *cluster) {
	c.delivered()
	s.observe(c, s.askMembers(c))
	if !slices.Equal(c.members(), c.wanted()) {
		s.fail("the delivery succeeded, but the members are %v instead of %v", c.members(), c.wanted())
	}
	for _, n := range c.members() {
		if n.host.unreachable {
			s.fail("the delivery succeeded, but the host of %v is down", n)
		}
		s.checkNodeCertificates(c, n)
	}
	s.checkAccess(c)
}

func (s *sequence) checkPartlyDelivered(c *cluster) {
	before := c.members()
	s.observe(c, s.awaitStableMembers(c))
	for _, n := range before {
		if n.wanted && !n.member {
			s.fail("the delivery removed %v, which is wanted", n)
		}
	}
	c.partlyDelivered()
	s.checkAccess(c)
}

func (s *sequence) checkMembersAreUnchanged(c *cluster) {
	before := c.members()
	if len(before) == 0 {
		return
	}
	s.observe(c, s.askMembers(c))
	if !slices.Equal(c.members(), before) {
		s.fail("the members of %s changed from %v to %v", c.name, before, c.members())
	}
}

package deliveries

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

// step is something that can happen to a cluster. run returns false, and does nothing, if the state does not allow it.
type step struct {
	weight int
	run    func(*sequence, *cluster) bool
}

var memberSteps = []step{
	{2, (*sequence).join},
	{3, (*sequence).replaceOnNewHost},
	{2, (*sequence).replaceOnSameHost},
	{3, (*sequence).replaceAll},
	{3, (*sequence).remove},
	{6, (*sequence).undo},
	{1, (*sequence).mistakenMemberChange},
}

var clientSteps = []step{
	{4, (*sequence).newClient},
	{3, (*sequence).renewClient},
	{4, (*sequence).changePermissions},
	{1, (*sequence).changeNamespace},
	{3, (*sequence).handOver},
	{1, (*sequence).revokeUser},
	{1, (*sequence).revokeOlder},
	{1, (*sequence).revokeFingerprint},
	{3, (*sequence).revokeFile},
	{1, (*sequence).renewNodes},
	{1, (*sequence).renewClients},
}

var deliverySteps = []step{
	{5, (*sequence).deliver},
	{4, (*sequence).deliverWithInterruption},
	{3, (*sequence).hostFails},
	{4, (*sequence).hostsReturn},
	{5, (*sequence).useOutdatedCopy},
}

// stepsOf returns each step as often as its weight. Odd seeds favor the members, and even ones the clients, because an
// even mix rarely repeats either often enough.
func stepsOf(seed uint64) (weighted []step) {
	favored := clientSteps
	if seed%2 == 1 {
		favored = memberSteps
	}
	for _, each := range slices.Concat(memberSteps, clientSteps, deliverySteps, favored) {
		weighted = append(weighted, slices.Repeat([]step{each}, each.weight)...)
	}
	return weighted
}

// sequence is one run with one seed. Its working directory is the root of all its files.
type sequence struct {
	t        *testing.T
	root     string
	seed     uint64
	random   *rand.Rand
	clusters [2]*cluster

	commands   int      // how many have run
	transcript []string // the commands, their output, and what else has happened
}

func runSequence(t *testing.T, root string, seed uint64, steps int) {
	s := &sequence{t: t, root: root, seed: seed, random: rand.New(rand.NewPCG(seed, 0))}
	defer func() { t.Logf("the steps of seed %d:\n%s", seed, strings.Join(s.transcript, "\n")) }()
	prod, stage := s.newCluster("prod", 10), s.newCluster("stage", 20)
	s.clusters = [2]*cluster{prod, stage}
	s.initialize(prod, pick(s, []int{1, 2, 3, 3, 3}))
	s.initialize(stage, pick(s, []int{2, 3}))
	for _, c := range s.clusters {
		s.newClient(c)
	}
	s.newClient(prod)
	for _, c := range s.clusters {
		s.install(c)
	}
	for number := range steps {
		// With a source for each step, one that differs between runs does not shift the others.
		s.random = rand.New(rand.NewPCG(seed, uint64(number+1)))
		c := prod
		if s.oneIn(8) {
			c = stage
		}
		s.takeStep(c)
		s.checkCopies(c)
	}
	for _, c := range s.clusters {
		s.hostsReturn(c)
		s.converge(c)
	}
	s.useOutdatedCopy(prod)
}

func (s *sequence) takeStep(c *cluster) {
	weighted := stepsOf(s.seed)
	for taken := false; !taken; {
		taken = pick(s, weighted).run(s, c)
	}
}

func (s *sequence) other(c *cluster) *cluster {
	if c == s.clusters[0] {
		return s.clusters[1]
	}
	return s.clusters[0]
}

func (s *sequence) oneIn(n int) bool { return s.random.IntN(n) == 0 }

func pick[T any](s *sequence, all []T) T { return all[s.random.IntN(len(all))] }

// note adds a comment to the transcript.
func (s *sequence) note(format string, args ...any) {
	s.transcript = append(s.transcript, "# "+fmt.Sprintf(format, args...))
}

// fail ends the sequence because a property does not hold.
func (s *sequence) fail(format string, args ...any) {
	s.t.Helper()
	s.t.Fatalf("VIOLATION with seed %d after command %d: %s", s.seed, s.commands, fmt.Sprintf(format, args...))
}

// await waits for something that the nodes do by themselves, such as an election.
func (s *sequence) await(check func() error) {
	s.t.Helper()
	deadline := time.Now().Add(time.Minute)
	for err := check(); err != nil; err = check() {
		if time.Now().After(deadline) {
			s.fail("%v", err)
		}
		time.Sleep(50 * time.Millisecond)
	}
}

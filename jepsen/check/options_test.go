package check_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/jepsen/check"
	"github.com/leasehold/leasehold/jepsen/history"
)

func TestOptionsChangeWhatABadHistoryBreaks(t *testing.T) {
	cases := map[string]check.Options{
		"a call is never answered":                       {Patience: time.Hour},
		"a reader that was slow is not told of an event": {Slow: time.Hour},
		"nobody is elected though a candidate stands":    {Coordination: time.Hour},
		"a stream shows what nobody wrote":               {Foreign: []string{"a/"}},
	}
	for _, b := range bad {
		if options, ok := cases[b.what]; ok {
			s := newStory(t)
			b.tell(s)
			assert.NotContains(t, broken(check.Judge(s.history(), options)), b.guarantee, b.what)
			delete(cases, b.what)
		}
	}
	require.Empty(t, cases)
}

func TestAWriteWithoutAnAnswerStaysUnknownUntilItHasSettled(t *testing.T) {
	s := newStory(t)
	p := s.watching("node-1", 1000)
	s.create("a/y", "w1", 1001)
	s.deliver(p, "A:1001")
	for i := range uint64(9) {
		s.info(s.call(history.Create, "node-1", history.Request{Key: "a/x", ID: "i" + text(i)}))
	}
	s.wait(8_000)
	s.create("a/z", "w3", 1002)
	s.deliver(p, "A:1002")
	s.list("node-1", everything, 1002, 1001, 1002)
	assert.NotEqual(t, check.Unknown, check.Judge(s.history(), check.Options{MaxOpen: 0.01}).Verdict)
	assert.Equal(t, check.Unknown, check.Judge(s.history(), check.Options{MaxOpen: 0.01, Settle: time.Hour}).Verdict)
}

//go:build jepsenbugs

package sim

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/fsm/seeded"
)

func TestSeededFaultsOfTheMoveAreCaught(t *testing.T) {
	for name, c := range map[string]struct {
		fault   *bool
		finding string
	}{
		"move-ungated-write": {&seeded.MoveUngatedWrite, "not linearizable|not exact"},
		"move-ungated-read":  {&seeded.MoveUngatedRead, "not linearizable: no order explains a read|not exact"},
		"move-no-claim":      {&seeded.MoveNoClaim, "not linearizable|not exact"},
		"move-watch-gap":     {&seeded.MoveWatchGap, "not exact|an informer .* differs"},
	} {
		t.Run(name, func(t *testing.T) {
			*c.fault = true
			defer func() { *c.fault = false }()
			r, err := run(t.Context(), t, Options{Seed: 1, Seeds: 500, Move: true, Scratch: t.TempDir()})
			require.NoError(t, err)
			require.NotEmpty(t, r.Failures, r.Sentence)
			assert.Regexp(t, c.finding, r.Failures[0].Report.Sentence)
			t.Log(r.Sentence)
		})
	}
}

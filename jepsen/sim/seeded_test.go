//go:build jepsenbugs

package sim

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/fsm/seeded"
)

func TestSeededFaultsOfTheMoveAreCaught(t *testing.T) {
	const wrongData = "not linearizable|not exact|an informer .* differs|although that write was refused|the version of" // any may show first
	for name, fault := range map[string]*bool{
		"move-ungated-write": &seeded.MoveUngatedWrite,
		"move-ungated-read":  &seeded.MoveUngatedRead,
		"move-no-claim":      &seeded.MoveNoClaim,
		"move-watch-gap":     &seeded.MoveWatchGap,
	} {
		t.Run(name, func(t *testing.T) {
			*fault = true
			defer func() { *fault = false }()
			r, err := run(t.Context(), t, Options{Seed: 1, Seeds: 500, Move: true, Scratch: t.TempDir()})
			require.NoError(t, err)
			require.NotEmpty(t, r.Failures, r.Sentence)
			assert.Regexp(t, wrongData, r.Failures[0].Report.Sentence)
			t.Log(r.Sentence)
		})
	}
}

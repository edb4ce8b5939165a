//go:build jepsenbugs

package sim

import (
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/fsm/seeded"
	"github.com/leasehold/leasehold/jepsen/check"
)

// A fault can fail a trial in other ways first: without the claim, a late seal makes the next cut wait for ever. The search goes on then.
func TestSeededFaultsOfTheMoveAreCaught(t *testing.T) {
	wrongData := regexp.MustCompile("not linearizable|delivered incorrect events|an informer's cache .* differs|although that write was rejected|the mod revision of")
	for name, fault := range map[string]*bool{
		"move-ungated-write": &seeded.MoveUngatedWrite,
		"move-ungated-read":  &seeded.MoveUngatedRead,
		"move-no-claim":      &seeded.MoveNoClaim,
		"move-watch-gap":     &seeded.MoveWatchGap,
	} {
		t.Run(name, func(t *testing.T) {
			*fault = true
			defer func() { *fault = false }()
			for b, err := range trials(t.Context(), t, Options{Seed: 1, Seeds: 500, Move: true, Scratch: t.TempDir()}.withDefaults()) {
				require.NoError(t, err)
				if b.Report.Verdict == check.Pass {
					continue
				}
				t.Logf("seed %d: %s", b.Seed, b.Report.Sentence)
				if wrongData.MatchString(b.Report.Sentence) {
					return
				}
			}
			t.Error("no trial showed wrong data")
		})
	}
}

package jepsen

import (
	"context"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/jepsen/check"
)

func TestOverloadVoidsOnlyFindingsAboutTimeLimits(t *testing.T) {
	second := time.Second.Nanoseconds()
	late := check.Finding{Guarantee: "D5", Verdict: check.Broken, Time: 100 * second, Sentence: "no write"}
	wrong := check.Finding{Guarantee: "C2", Verdict: check.Broken, Time: 100 * second, Sentence: "the wrong one holds"}
	stranger := check.Finding{Guarantee: "C1", Verdict: check.Broken, Time: 100 * second, Sentence: "a stranger holds"}
	lost := check.Finding{Guarantee: "D1", Verdict: check.Broken, Time: 100 * second, Sentence: "lost"}
	for name, c := range map[string]struct {
		overloads []overload
		finding   check.Finding
		want      check.Verdict
	}{
		"it had time":                       {nil, late, check.Broken},
		"it had none":                       {[]overload{{At: 90 * second, What: "it slept"}}, late, check.Invalid},
		"it had none long before":           {[]overload{{At: 30 * second, What: "it slept"}}, late, check.Broken},
		"it had none afterwards":            {[]overload{{At: 101 * second, What: "it slept"}}, late, check.Broken},
		"the server elects late":            {[]overload{{At: 90 * second, What: "it slept"}}, wrong, check.Invalid},
		"who is elected is no matter of it": {[]overload{{At: 90 * second, What: "it slept"}}, stranger, check.Broken},
		"what is lost is lost all the same": {[]overload{{At: 90 * second, What: "it slept"}}, lost, check.Broken},
	} {
		t.Run(name, func(t *testing.T) {
			results := []check.Result{{Checker: "liveness", Verdict: check.Broken, Findings: []check.Finding{c.finding}}}
			discountOverload(results, c.overloads)
			assert.Equal(t, c.want, results[0].Verdict)
			assert.Equal(t, c.want, results[0].Findings[0].Verdict)
			if c.want == check.Invalid {
				assert.Contains(t, results[0].Findings[0].Sentence, "overloaded (signs of overload in the previous minute: 1; for example: it slept)")
			}
		})
	}
}

func TestADiskThatFailsIsNoted(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	h := &overloadLog{now: func() int64 { cancel(); return 7 }} // the first record ends the watch
	h.watchDisk(ctx, filepath.Join(t.TempDir(), "missing", "sync.tmp"))
	require.Len(t, h.all, 1)
	assert.Equal(t, int64(7), h.all[0].At)
	assert.Contains(t, h.all[0].What, "failed to sync a test file in the run's directory: ")
}

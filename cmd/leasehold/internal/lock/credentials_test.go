package lock

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/leasehold/leasehold/cluster/clustertest/skip"
)

func TestEachCauseOfAFailedReloadIsReportedOnce(t *testing.T) {
	skip.Slow(t)
	const perDay = int(warnEvery / reloadPeriod)
	// Each letter is a reload that fails with this message, and a dot is one that succeeds.
	for name, c := range map[string]struct{ reloads, warnings string }{
		"a half-written file":             {"a.a.", ""},
		"a timeout before the real cause": {"ttaaaa", "ta"},
		"causes that alternate":           {"aabbaabb", "ab"},
		"a message that always differs":   {"abcdefg", "b"},
		"again after a success":           {"aaa.aa", "aa"},
		"again after a day":               {strings.Repeat("a", 2*perDay), "aa"},
		"too many causes":                 {"aabbccddeeffgghhiijjkkll", "abcdefghij"},
	} {
		var failures reloadFailures
		warnings := ""
		for result := range strings.SplitSeq(c.reloads, "") {
			var err error
			if result != "." {
				err = errors.New(result)
			}
			if failures.shouldWarn(err) {
				warnings += result
			}
		}
		assert.Equal(t, c.warnings, warnings, name)
	}
}

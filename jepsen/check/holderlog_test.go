package check_test

import (
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"

	"github.com/leasehold/leasehold/jepsen/check"
)

func TestLogsMustNameExactlyTheChangesOfHolder(t *testing.T) {
	s := newStory(t)
	s.held("a", 0, 0, 1001)
	s.held("a", 0, 1001, 1002)
	s.held("b", 1, 1002, 1003)
	s.held("", 1, 1003, 1005)
	s.watch("node-1", from(1000), "A:1001", "M:1002", "M:1003", "M:1005")
	s.wait(11_000)
	s.get("node-1", "a/x", 1005)
	h := s.history()
	const (
		prefix  = "\n" + `leases: holder changed: lease="a/x" `
		acquire = prefix + `reason=acquired previous_holder="" holder="a" token=1001`
		take    = prefix + `reason=expired previous_holder="a" holder="b" token=1003`
		release = prefix + `reason=released previous_holder="b" holder="" token=1005`
		dropped = "\nleases: dropped log lines because holders change too often: lines=1 from_token=1003 to_token=1005"
	)
	edited := func(old, next string) string { return take + strings.Replace(release, old, next, 1) }
	for name, c := range map[string]struct{ log, finding string }{
		"complete with the other node's log": {take + release, ""},
		"repeated as late":                   {acquire + take + release + take + " late=true", ""},
		"counted as dropped":                 {take + dropped, ""},
		"missing":                            {take, "no node logged"},
		"more missing than dropped":          {dropped, "no node logged"},
		"repeated as new":                    {take + release + take, "twice, without marking the repeat with late=true"},
		"a renewal":                          {take + release + prefix + `reason=replaced previous_holder="a" holder="a" token=1002`, "no such change"},
		"a resumed holder":                   {take + release + prefix + `reason=resumed previous_holder="a" holder="a" token=1002`, ""},
		"a takeover as resumed":              {release + strings.Replace(take, "expired", "resumed", 1), "no such change"},
		"another token":                      {release + edited("1005", "1004"), "no such change"},
		"another Lease":                      {edited("a/x", "a/y"), "no such change"},
		"another previous holder":            {edited(`"b"`, `"c"`), "no such change"},
		"another holder":                     {release + strings.Replace(take, `"b"`, `"c"`, 1), "no such change"},
		"another reason":                     {edited("released", "expired"), "no such change"},
	} {
		report := check.Judge(h, check.Options{NodeLogs: fstest.MapFS{"n1/stderr.log": {Data: []byte(acquire)}, "n2/stderr.log": {Data: []byte(c.log)}}})
		if c.finding == "" {
			assert.Empty(t, broken(report), name)
			continue
		}
		assert.Equal(t, []string{"E3"}, broken(report), name)
		assert.Contains(t, sentences(report), c.finding, name)
	}

	silent := check.Judge(h, check.Options{NodeLogs: fstest.MapFS{"n1/stderr.log": {Data: []byte("serving")}}})
	assert.Contains(t, broken(silent), "E3", "no node has logged any change")
}

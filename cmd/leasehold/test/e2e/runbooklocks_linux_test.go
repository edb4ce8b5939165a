package e2e

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// contenders run a short job under one lock, again and again. Each run appends its token to the file tokens. It also holds a file lock,
// which detects an overlap even if a run is killed.
type contenders struct{ o *operator }

// contend starts one contender that prefers n1 and one that prefers n3, and waits for their first runs.
func (o *operator) contend() contenders {
	o.run(`: >tokens
		job='exec 9>running; flock -n 9 || echo overlap >>tokens; echo $LEASE_TOKEN >>tokens; sleep 0.2'
		for node in node-1 node-3; do
			while :; do
				leasehold lock job --kubeconfig admin.kubeconfig --context $node -- sh -c "$job" || true
				sleep 0.3
			done >>contenders.log 2>&1 &
		done`)
	o.t.Cleanup(func() {
		if o.t.Failed() {
			o.t.Log(o.try("tail -n 50 contenders.log"))
		}
	})
	c := contenders{o}
	c.awaitRuns()
	return c
}

// follow runs a section of disaster-recovery.md, and waits for further runs.
func (c contenders) follow(heading string) {
	c.o.t.Helper()
	c.o.follow("disaster-recovery.md", heading)
	c.awaitRuns()
}

func (c contenders) awaitRuns() {
	c.o.t.Helper()
	wanted := len(c.tokens()) + 3
	require.Eventually(c.o.t, func() bool { return len(c.tokens()) >= wanted }, 2*patience, 50*time.Millisecond, "the job runs")
}

// check verifies that no runs have overlapped, and that each had a higher token than the one before.
func (c contenders) check() {
	var tokens []uint64
	for _, line := range c.tokens() {
		token, err := strconv.ParseUint(line, 10, 53)
		require.NoError(c.o.t, err, "after %v", tokens)
		tokens = append(tokens, token)
	}
	assert.IsIncreasing(c.o.t, tokens)
	c.o.t.Logf("%d runs, with tokens from %d to %d", len(tokens), tokens[0], tokens[len(tokens)-1])
}

func (c contenders) tokens() []string {
	data, err := os.ReadFile(filepath.Join(c.o.dir, "tokens"))
	assert.NoError(c.o.t, err)
	return strings.Fields(string(data))
}

package placement

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// at maps each address, such as a1, to the member that its first letter names.
func at(addresses string) map[string]string {
	all := make(map[string]string)
	for address := range strings.FieldsSeq(addresses) {
		all[address[:1]] = address
	}
	return all
}

func TestWhatAStartAtAnAddressMeans(t *testing.T) {
	const first = "a1 b1 c1"
	last := Record{Advertise: "a1", Given: at(first)}
	copied := Record{Advertise: "a2", Given: at(first), Relocated: true, Original: "a1"}
	for name, c := range map[string]struct {
		last                 Record
		advertise, given     string
		probes, originalRuns bool
		want                 State
		stored               string
	}{
		"a restart":                         {last, "a1", first, false, false, Settled, first},
		"another member's flag has changed": {last, "a1", "a1 b2 c1", false, false, Settled, "a1 c1"},
		"it moves alone":                    {last, "a2", "a2 b1 c1", true, false, Settled, first},
		"it moves without flags":            {last, "a2", "", true, false, Settled, first},
		"two move":                          {last, "a2", "a2 b2 c1", true, false, Relocated, "a1"},
		"two move, the third flag is stale": {Record{Advertise: "a1", Given: at("a1 b1 c0")}, "a2", "a2 b2 c0", true, false, Relocated, "a1 c1"},
		"two are copied without the third":  {last, "a2", "a2 b2", true, true, Copy, "a1"},
		"all move":                          {last, "a2", "a2 b2 c2", true, false, Relocated, "a1"},
		"all are copied":                    {last, "a2", "a2 b2 c2", true, true, Relocated, "a1"},
		"one is copied":                     {last, "a2", first, true, true, Copy, "a1"},
		"two are copied":                    {last, "a2", "a2 b2 c1", true, true, Copy, "a1"},
		"a copy moves on":                   {copied, "a3", first, false, false, Copy, "a2"},
		"a copy takes the original's place": {copied, "a1", first, false, false, Relocated, first},
		"no record, flags not rewritten":    {Record{}, "a2", "a1 b2 c2", true, false, Settled, first},
		"no record, flags rewritten":        {Record{}, "a2", "a2 b2 c2", true, false, Relocated, "a1"},
	} {
		start := Start{ID: "a", Advertise: c.advertise, HasData: true, Given: at(c.given), Stored: at(first), Last: c.last}
		assert.Equal(t, c.probes, start.NeedsProbe(), name)
		d, err := start.Decide(c.originalRuns)
		assert.NoError(t, err, name)
		assert.Equal(t, c.want, d.Record.State(), name)
		assert.Equal(t, at(c.stored), d.Stored, name)
	}
}

func TestAnEmptyDirectoryHasNotMoved(t *testing.T) {
	start := Start{ID: "a", Advertise: "a2", Given: at("a2 b2"), Last: Record{Advertise: "a1", Given: at("a1 b1")}}
	d, err := start.Decide(false)
	assert.NoError(t, err)
	assert.Equal(t, Settled, d.Record.State())
}

func TestNodesThatMoveTogetherMustListEveryMember(t *testing.T) {
	start := Start{ID: "a", Advertise: "a2", HasData: true, Given: at("a2 b2 c1"), Stored: at("a1 b1 d1 e1"), Last: Record{Advertise: "a1", Given: at("a1 b1 c1")}}
	_, err := start.Decide(false)
	assert.ErrorContains(t, err, "add d=d1,e=e1.")
}

func TestAMemberOfAClonedClusterMovesLikeAnyOther(t *testing.T) {
	start := Start{ID: "a", Advertise: "a2", HasData: true, Given: at("a2 b2 c2"), Stored: at("a1 b1 c1")}
	cloned, err := start.Decide(true)
	require.NoError(t, err)
	stored, err := os.ReadFile("testdata/cloned.json")
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(stored, &start.Last))
	require.Equal(t, start.Last, cloned.Record)

	start.Stored = at("a2 b3 c2")
	for address, stillCloned := range map[string]bool{"a3": true, "a1": false} {
		start.Advertise = address
		assert.True(t, start.NeedsProbe(), address)
		d, err := start.Decide(false)
		require.NoError(t, err)
		assert.Equal(t, start.Stored, d.Stored, address)
		assert.Equal(t, stillCloned, d.Record.Cloned(), address)
	}
}

package cluster

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster/internal/datadir"
	"github.com/leasehold/leasehold/fsm"
)

func stateAt(t *testing.T, state *fsm.State, revision uint64) *fsm.State {
	var dump bytes.Buffer
	require.NoError(t, fsm.Dump(&dump, state, revision, 0, 0))
	state, err := fsm.Load(&dump)
	require.NoError(t, err)
	return state
}

// Each restore knows only its backup, and a prepared directory may be started much later.
func TestNoSequenceOfRestoresLowersTheRevision(t *testing.T) {
	random, now := rand.New(rand.NewPCG(1, 2)), time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	backups, highest := []*fsm.State{fsm.New(fsm.Options{}).State()}, uint64(0)
	var prepared []*fsm.State
	for range 200 {
		backup := backups[random.IntN(len(backups))]
		result, err := Recovery{}.chooseRevision(backup, 0, now, now)
		require.NoError(t, err)
		require.Empty(t, result.Notes)
		prepared = append(prepared, stateAt(t, recoveryOrigin{RevisionFromClock: true}.storeIn(backup, result.Revision), result.Revision))

		state, revision := initialState(prepared[random.IntN(len(prepared))], "", now)
		require.Greater(t, revision, highest)
		require.Less(t, revision, uint64(1<<53))
		require.Equal(t, revision, ClusterIDOf(state).Since)
		seconds := 1 + random.Uint64N(20)
		highest, now = revision+seconds*random.Uint64N(900_000), now.Add(time.Duration(seconds)*time.Second)
		backups = append(backups, stateAt(t, state, highest))
	}
}

func TestTheFirstRevisionWithAWrongClockOrAnExplicitBump(t *testing.T) {
	const clock = 1_800_000_000_000_000
	right := time.UnixMicro(clock)
	for name, c := range map[string]struct {
		bump, highest uint64
		now           time.Time
		want          uint64
		note          string
	}{
		"the old data is ahead":   {0, clock + 5, right, clock + 5 + fallbackRevisionBump, "check the clock"},
		"the clock is past 2^53":  {0, clock, right.AddDate(300, 0, 0), clock + fallbackRevisionBump, "check the clock"},
		"the backup is too young": {0, 0, right.Add(-time.Hour), clock - 3600e6, "in the future"},
		"a bump":                  {7, 0, right, 2007, `^\[\]$`},
		"a bump that is too low":  {7, clock, right, 2007, "tokens will decrease"},
	} {
		result, err := Recovery{RevisionBump: c.bump}.chooseRevision(stateAt(t, fsm.New(fsm.Options{}).State(), 2000), c.highest, right, c.now)
		require.NoError(t, err, name)
		assert.Equal(t, c.want, result.Revision, name)
		assert.Regexp(t, c.note, fmt.Sprint(result.Notes), name)
	}
}

func TestAStoredDrillRemainsOneUntilItTakesItsOriginalsAddress(t *testing.T) {
	stored, err := os.ReadFile("testdata/drill-origin.json")
	require.NoError(t, err)
	var o recoveryOrigin
	require.NoError(t, json.Unmarshal(stored, &o))
	assert.True(t, o.isTestRecovery("clone3:7543", "clone1:7543"))
	assert.False(t, o.isTestRecovery("host3:7543"))
	o.StartAddress = "host3:7543"
	assert.False(t, o.isTestRecovery("host4:7543"), "it has moved after taking that address")
}

func TestOnlyAServingNodeOfARelatedClusterIsAnOriginal(t *testing.T) {
	led := []string{"a"}
	for name, c := range map[string]struct {
		found response
		want  string
	}{
		"same cluster":   {response{Cluster: "old", Voters: led}, "host"},
		"its successor":  {response{Cluster: "new", Replaces: []string{"old"}, Voters: led}, "host"},
		"no leader":      {response{Cluster: "old"}, ""},
		"replaced":       {response{Cluster: "old", Voters: led, ReplacedBy: "new"}, ""},
		"without volume": {response{Cluster: "new", Voters: led}, ""},
		"unidentified":   {response{Cluster: "new", Replaces: []string{"?"}, Voters: led}, ""},
	} {
		survey := memberSurvey{sameIDResponses: []surveyResponse{{response: c.found, address: "host"}}}
		assert.Equal(t, c.want, survey.findOriginalNode([]string{"old", "?"}), name)
	}
}

func TestABumpThatLeavesNoRoomForWritesIsRejected(t *testing.T) {
	for _, bump := range []uint64{maxRevision, math.MaxUint64} {
		_, err := Recovery{RevisionBump: bump}.chooseRevision(stateAt(t, fsm.New(fsm.Options{}).State(), 2000), 0, time.Now(), time.Now())
		assert.ErrorContains(t, err, "too large")
	}
}

func TestANodeThatReportsALeaderOrASuccessorObjectsToARecovery(t *testing.T) {
	for want, found := range map[string]response{
		"has a leader":            {Cluster: "old", Voters: []string{"a"}}, // its read barrier has failed
		"replaced by cluster new": {Cluster: "new", Replaces: []string{"old"}},
		"replaced by cluster far": {Cluster: "old", ReplacedBy: "far"},
	} {
		survey := memberSurvey{responses: []surveyResponse{{response: found}}}
		assert.ErrorContains(t, errors.Join(survey.checkNoClusterServes(), survey.checkNoWritesLost("c", datadir.Contents{Cluster: "old"})), want)
	}
}

func TestANodeGivesUpItsDataOnlyForOneOtherCluster(t *testing.T) {
	restored := recoveryOrigin{Replaces: []string{"older"}}.storeIn(fsm.New(fsm.Options{}).State(), 5)
	dir := &datadir.Replacement{Contents: datadir.Contents{Cluster: "own", State: restored}}
	for name, c := range map[string]struct {
		clusters        []string
		since           uint64
		rejoin, abandon bool
	}{
		"a restored cluster": {[]string{"x", "x"}, 9, true, true},
		"an empty one":       {[]string{"x"}, 0, false, true},
		"its predecessor":    {[]string{"older"}, 3, false, true},
		"its own":            {[]string{"own", "own"}, 5, false, false},
		"two clusters":       {[]string{"x", "y"}, 9, false, false},
	} {
		survey := func(admits bool) (s memberSurvey) {
			for _, id := range c.clusters {
				s.responses = append(s.responses, surveyResponse{response: response{Cluster: id, FirstRevision: c.since}, hasQuorum: true, wouldAccept: admits})
			}
			return s
		}
		assert.Equal(t, c.rejoin, survey(true).joinableNodes(dir.Contents) != nil, name)
		working, err := survey(false).oldClusterNodes("c", dir)
		require.NoError(t, err, name)
		assert.Equal(t, c.abandon, working != nil, name)
	}
}

package nemesis

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/jepsen/history"
)

// carrying is a fake in which one node has all clients.
type carrying struct {
	*fake
	carrier string
}

func (c carrying) Carrier(context.Context) (string, error) { return c.carrier, nil }
func (carrying) Dropped(string) int64                      { return 0 }
func (carrying) Delayed(string) int                        { return 0 }

// tryTurns runs the named faults in turns on a fake, in simulated time.
func tryTurns(t *testing.T, length time.Duration, carrier string, hooks Hooks, names ...string) (x tried) {
	s, err := PlanTurns(1, names, Options{Nodes: 3, Interval: 20 * time.Second, Duration: length})
	require.NoError(t, err)
	synctest.Test(t, func(t *testing.T) {
		x.fake = newFake(3)
		builder := history.NewBuilder()
		recorder := history.NewRecorder(nil, func(e history.Event) { assert.NoError(t, builder.Add(e)) })
		x.err = New(carrying{x.fake, carrier}, recorder, hooks).Run(t.Context(), s)
		x.history = builder.History()
	})
	return x
}

func TestTurnsComeOneAtATimeAndStrikeTheirRole(t *testing.T) {
	for _, carrier := range []string{"", newFake(3).names[1]} {
		settled := 0
		x := tryTurns(t, time.Second, carrier, Hooks{
			Settle: func(context.Context) error { settled++; return nil },
			Flood:  func(context.Context, string, time.Duration) (string, error) { return "flooded", nil },
		}, "one-node", "flood")
		require.NoError(t, x.err)
		x.sound(t)
		kinds, err := SelectTurns("one-node", "flood")
		require.NoError(t, err)
		require.Len(t, x.history.Windows, len(kinds))
		assert.Equal(t, len(kinds)+1, settled)
		assert.Equal(t, 1, Cover(x.history).AtOnce)
		for _, w := range x.history.Windows {
			assert.Empty(t, w.Error, w.Name)
			if strings.HasPrefix(w.Kind, "flood-") {
				continue
			}
			require.Len(t, w.Nodes, 1, w.Name)
			role := ""
			for _, e := range x.history.Samples {
				if e.Node == w.Nodes[0] && e.Time <= w.Start && e.Sample.Role != "" {
					role = e.Sample.Role
				}
			}
			assert.True(t, strings.HasPrefix(w.Kind, role+"-"), "%s struck a %s", w.Name, role)
			assert.Contains(t, w.Nodes[0], carrier, w.Name)
		}
	}
}

func TestARollingRestartStrikesOneNodeAtATime(t *testing.T) {
	struck := map[string][]int{}
	x := tryTurns(t, time.Second, "", Hooks{Strike: func(fault string, nodes []string) { struck[fault] = append(struck[fault], len(nodes)) }}, "all-nodes")
	require.NoError(t, x.err)
	assert.Equal(t, map[string][]int{"all-restarted-1": {1, 1, 1}, "all-killed-1": {3}}, struck)
}

func TestTurnsRepeatUntilTheTimeIsOver(t *testing.T) {
	x := tryTurns(t, 90*time.Second, "", Hooks{}, "frozen")
	require.NoError(t, x.err)
	require.Len(t, x.history.Windows, 5)
	assert.Equal(t, "leader-frozen-3", x.history.Windows[4].Name)
}

func TestTurnsEndIfTheClientsDoNotRecover(t *testing.T) {
	answers := []error{nil, errors.New("no renewals")}
	x := tryTurns(t, time.Hour, "", Hooks{Settle: func(context.Context) (err error) {
		err, answers = answers[0], answers[1:]
		return err
	}}, "frozen")
	require.ErrorContains(t, x.err, "after leader-frozen-1: no renewals")
	assert.Len(t, x.history.Windows, 1)
}

func TestAGivenLossReplacesTheDrawnOne(t *testing.T) {
	s, err := PlanTurns(1, []string{"leader-killed", "leader-lossy"}, Options{Nodes: 3, Interval: time.Minute, Loss: 0.05})
	require.NoError(t, err)
	assert.Equal(t, []float64{0, 0.05}, []float64{s.Entries[0].Loss, s.Entries[1].Loss})
}

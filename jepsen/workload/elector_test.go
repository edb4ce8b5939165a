package workload

import (
	"context"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"k8s.io/client-go/tools/leaderelection/resourcelock"

	"github.com/leasehold/leasehold/jepsen/history"
)

// oneHost returns a host whose nodes answer with the given codes, and the lines that it records.
func oneHost(fault hostFault, codes ...int) (*electorHost, *[]string) {
	var lines []string
	s := &shared{}
	s.Recorder = history.NewRecorder(nil, func(e history.Event) { lines = append(lines, string(e.Type)+" "+e.Process) })
	for _, code := range codes {
		s.Endpoints = append(s.Endpoints, Endpoint{URL: "http://node", Client: &http.Client{Transport: &canned{code: code}}})
	}
	return newElectorHost(&part{shared: s}, 0, fault, BriskTiming), &lines
}

// ask returns the status of an answer through a host, or 0 after a timeout of one second.
func ask(h *electorHost) int {
	response, err := (&http.Client{Transport: h, Timeout: time.Second}).Get("http://cluster/")
	if err != nil {
		return 0
	}
	defer response.Body.Close()
	return response.StatusCode
}

func TestAHostStaysWithANodeUntilItFails(t *testing.T) {
	h, _ := oneHost(noFault, 503, 404, 200)
	assert.Equal(t, []int{503, 404, 404}, []int{ask(h), ask(h), ask(h)})
}

func TestRequestsTimeOutWhenCutOffAndHangWhenPaused(t *testing.T) {
	for fault, took := range map[hostFault]time.Duration{cutOff: time.Second, pause: time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			h, _ := oneHost(fault, 200)
			go h.suffer(t.Context(), time.Minute)
			synctest.Wait()
			began := time.Now()
			assert.Zero(t, ask(h))
			assert.Equal(t, took, time.Since(began))
			time.Sleep(time.Minute)
			assert.Equal(t, 200, ask(h))
		})
	}
}

func TestNoCandidateStandsWhileItsHostIsPaused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, lines := oneHost(pause)
		h.announce(history.Stand, "a", history.Standing{})
		h.announce(history.Stand, "b", history.Standing{})
		h.announce(history.Leave, "b", history.Standing{})
		go h.suffer(t.Context(), time.Minute)
		synctest.Wait()
		h.announce(history.Stand, "c", history.Standing{})
		assert.Equal(t, []string{"stand a", "stand b", "leave b", "leave a", "stand a", "stand c"}, *lines)
	})
}

// notingLock adds a line for each update.
type notingLock struct {
	resourcelock.Interface
	lines *[]string
}

func (l notingLock) Update(context.Context, resourcelock.LeaderElectionRecord) error {
	*l.lines = append(*l.lines, "update")
	return nil
}

// client-go reports the end of leadership only after a release was answered. By then another elector may lead, which would look like two
// leaders.
func TestAnElectorYieldsBeforeItReleasesTheLease(t *testing.T) {
	h, lines := oneHost(noFault)
	b := &belief{elector: h.elector("a", "lock"), term: t.Context()}
	lock := resigning{notingLock{lines: lines}, b}
	b.begin(t.Context())
	require.NoError(t, lock.Update(t.Context(), resourcelock.LeaderElectionRecord{HolderIdentity: "a"}))
	require.NoError(t, lock.Update(t.Context(), resourcelock.LeaderElectionRecord{}))
	b.end() // client-go calls it again
	assert.Equal(t, []string{"lead a", "update", "yield a", "update"}, *lines)
}

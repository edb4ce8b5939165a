package workload_test

import (
	"bytes"
	"context"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"

	"github.com/leasehold/leasehold/jepsen/history"
	"github.com/leasehold/leasehold/jepsen/workload"
)

func TestElectorsRecordWhenTheyBeginAndStopToLead(t *testing.T) {
	var file bytes.Buffer
	synctest.Test(t, func(t *testing.T) {
		f := newFake()
		f.fault = func(w http.ResponseWriter, r *http.Request, _ http.HandlerFunc) bool {
			protobuf := strings.Contains(r.Header.Get("Content-Type"), "protobuf")
			if protobuf {
				refuse(w, http.StatusUnsupportedMediaType, "UnsupportedMediaType")
			}
			return protobuf
		}
		recorder := history.NewRecorder(&file, nil)
		w, err := workload.New(workload.Options{Endpoints: nodes(f), Recorder: recorder, Rate: 10, Clients: 12, Prefix: "t", ClientGo: true}, "election")
		require.NoError(t, err)
		ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
		defer cancel()
		require.NoError(t, w.Run(ctx))
		require.NoError(t, recorder.Flush())
	})
	h, err := history.Read(&file)
	require.NoError(t, err)

	held := make(map[string]bool)
	open := make(map[string]*history.Tenure)
	for _, e := range h.Tenures {
		switch e.Type {
		case history.Lead:
			assert.Nil(t, open[e.Process])
			assert.InDelta(t, e.Time, e.Tenure.At, float64(5*time.Second), "on the history's clock")
			assert.Equal(t, e.Tenure.Client == "election-p0", e.Tenure.Disturb && e.Tenure.Client != e.Process)
			assert.Equal(t, e.Tenure.Client == "election-p1", e.Tenure.Cut)
			open[e.Process], held[e.Tenure.Key] = e.Tenure, true
		case history.Yield:
			require.NotNil(t, open[e.Process])
			assert.GreaterOrEqual(t, e.Tenure.At, open[e.Process].At)
			if !e.Tenure.Disturb && !e.Tenure.Cut {
				assert.Equal(t, history.Resigned, e.Tenure.Reason, "nothing was done to it")
			}
			delete(open, e.Process)
		}
	}
	assert.Len(t, held, 6, "four leases with client-go's lock, two with recorded requests")
	assert.Empty(t, open, "whoever led has yielded")
}

func TestCandidatesOfOneClockNeverLeadAtOnce(t *testing.T) {
	h := lived(t, newFake, 20*time.Minute, "election")
	tenures, takeovers := 0, make(map[string]map[string]bool)
	holder := make(map[string]string)
	for _, e := range h.Tenures {
		switch {
		case e.Tenure.Disturb:
		case e.Type == history.Lead:
			tenures++
			assert.Empty(t, holder[e.Tenure.Key], "%s while %s", e.Process, holder[e.Tenure.Key])
			holder[e.Tenure.Key] = e.Process
			if takeovers[e.Tenure.Key] == nil {
				takeovers[e.Tenure.Key] = make(map[string]bool)
			}
			takeovers[e.Tenure.Key][e.Process] = true
		default:
			delete(holder, e.Tenure.Key)
		}
	}
	assert.Greater(t, tenures, 5)
	assert.Len(t, takeovers["t-election-1/own000"], 3, "all rivals lead some time")
}

func TestACandidateThatCannotRenewYields(t *testing.T) {
	h := lived(t, func() *fake {
		f := newFake()
		began := time.Now()
		f.fault = silenceAfter(began, 3*time.Second, 30*time.Second)
		return f
	}, 25*time.Second, "election")
	var renewed, yielded int64
	for _, op := range h.Operations {
		if op.Outcome == history.OK && (op.F == history.Update || op.F == history.Create) && op.Returned < (3*time.Second).Nanoseconds() {
			renewed = op.Returned
		}
	}
	for _, e := range h.Tenures {
		if e.Type == history.Yield && e.Tenure.Reason == history.Lost && yielded == 0 {
			yielded = e.Tenure.At
		}
	}
	require.NotZero(t, renewed)
	require.NotZero(t, yielded)
	assert.LessOrEqual(t, yielded-renewed, (workload.BriskTiming.RetryPeriod + workload.BriskTiming.RenewDeadline).Nanoseconds(), "at its deadline, though it waits for an answer")
}

func TestCandidatesStayForTheStandstill(t *testing.T) {
	// One of these handlers sleeps until the real time of the last error, which is decades ahead of the simulated time.
	handlers := utilruntime.ErrorHandlers
	utilruntime.ErrorHandlers = nil
	defer func() { utilruntime.ErrorHandlers = handlers }()
	synctest.Test(t, func(t *testing.T) {
		f := newFake()
		f.fault = func(w http.ResponseWriter, r *http.Request, _ http.HandlerFunc) bool {
			candidates := strings.Contains(r.URL.Path, "leasecandidates")
			if candidates {
				refuse(w, http.StatusNotFound, "NotFound")
			}
			return candidates
		}
		w, err := workload.New(workload.Options{Endpoints: nodes(f), Recorder: history.NewRecorder(new(bytes.Buffer), nil),
			Rate: 1, Clients: 1, Prefix: "t", ClientGo: true, Standstill: 3 * workload.CoordinatedSpan}, "coordinated")
		require.NoError(t, err)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		began := time.Now()
		require.NoError(t, w.Run(ctx))
		assert.Greater(t, time.Since(began), 3*workload.CoordinatedSpan)
		time.Sleep(5 * time.Minute) // client-go does not wait for its informers, which end after their backoff
	})
}

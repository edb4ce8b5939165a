package identity

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	"k8s.io/utils/ptr"

	"github.com/leasehold/leasehold/cluster/store"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/controllers/controllertest"
	"github.com/leasehold/leasehold/httpapi/kinds/object"
	"github.com/leasehold/leasehold/httpapi/media"
)

// cluster is the store in which processes publish themselves. It also collects their logs.
type cluster struct {
	*controllertest.Store
	t *testing.T

	mu    sync.Mutex // guards what follows
	down  error      // returned by all writes, if not nil
	lines strings.Builder
}

func in(t *testing.T, test func(c *cluster)) {
	synctest.Test(t, func(t *testing.T) { test(&cluster{Store: controllertest.New(t), t: t}) })
}

func (c *cluster) write(op fsm.Op, o object.Object) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.down != nil {
		return c.down
	}
	if c.Do(op, object.Copy(o)) != nil {
		return store.ErrRefused
	}
	return nil
}

func (c *cluster) Create(_ context.Context, o object.Object) error { return c.write(fsm.OpCreate, o) }
func (c *cluster) Update(_ context.Context, o object.Object) error { return c.write(fsm.OpUpdate, o) }

// fail makes all writes return err, or succeed if it is nil.
func (c *cluster) fail(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.down = err
}

// Write appends a line to the collected logs.
func (c *cluster) Write(line []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.lines.Write(line)
}

// said counts how often the logs contain some words.
func (c *cluster) said(words string) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return strings.Count(c.lines.String(), words)
}

// process starts a process, which publishes itself if it can and runs until stop is called.
func (c *cluster) process(identity, host string) (holder string, stop func()) {
	p := New(c, c, identity, host, hclog.New(&hclog.LoggerOptions{Output: c, Level: hclog.Info}))
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { p.Run(ctx) })
	synctest.Wait()
	return p.holder, sync.OnceFunc(func() {
		cancel()
		running.Wait()
	})
}

func (c *cluster) leases() (all []*coordinationv1.Lease) {
	for version := range c.State().Scan("leases", Namespace, "") {
		o, err := media.Stored{Codec: media.Leases, Data: version.Data, Version: version.Revision}.Decode()
		require.NoError(c.t, err)
		all = append(all, o.(*coordinationv1.Lease))
	}
	return all
}

func (c *cluster) holder() string {
	all := c.leases()
	require.Len(c.t, all, 1)
	return ptr.Deref(all[0].Spec.HolderIdentity, "")
}

func TestNamesAreMadeOfTheIdentityAlone(t *testing.T) {
	assert.Equal(t, "apiserver-3rxuftm5ptqwquyoogxhmnwa3e", Name("node-1"))
	assert.NotEqual(t, Name("node-1"), Name("node-2"))
}

func TestAProcessPublishesItselfAndGoesOn(t *testing.T) {
	in(t, func(c *cluster) {
		holder, stop := c.process("one", "Host.Example")
		defer stop()
		began, seen := time.Now(), 0
		for last := uint64(0); time.Since(began) < time.Hour; time.Sleep(time.Second) {
			all := c.leases()
			require.Len(t, all, 1)
			require.Less(t, time.Since(all[0].Spec.RenewTime.Time), 12*time.Second)
			if now := c.State().Revision(); now != last {
				seen, last = seen+1, now
			}
		}
		assert.InDelta(t, 353, seen, 10, "every 10 s and up to 0.4 s")
		lease := c.leases()[0]
		assert.Equal(t, Name("one"), lease.Name)
		assert.Equal(t, map[string]string{"apiserver.kubernetes.io/identity": "leasehold", "kubernetes.io/hostname": "host.example"}, lease.Labels)
		assert.Equal(t, holder, *lease.Spec.HolderIdentity)
		assert.Regexp(t, "^"+Name("one")+"_[0-9a-f-]{36}$", holder)
		assert.EqualValues(t, 3600, *lease.Spec.LeaseDurationSeconds)
		assert.Equal(t, 1, c.said("published this node's identity"))
	})
}

func TestAHostNameThatCannotBeALabelIsLeftOut(t *testing.T) {
	assert.Equal(t, map[string]string{Label: Component}, labelsOf(strings.Repeat("long.", 20)))
	assert.Equal(t, map[string]string{Label: Component}, labelsOf(""))
}

func TestAProcessTakesOverFromTheOneBefore(t *testing.T) {
	in(t, func(c *cluster) {
		first, stop := c.process("one", "a")
		stop()
		for range 20 {
			holder, stop := c.process("one", "b")
			assert.NotEqual(t, first, holder)
			assert.Equal(t, holder, c.holder(), "at once")
			assert.Equal(t, "b", c.leases()[0].Labels["kubernetes.io/hostname"])
			stop()
		}
		assert.Zero(t, c.said("another process"))
	})
}

// Of two processes under one identity, the one that started last is published, and the other logs a warning. When the last one ends, the
// other is published again.
func TestTwoProcessesUnderOneIdentityDoNotContend(t *testing.T) {
	in(t, func(c *cluster) {
		first, stopFirst := c.process("one", "a")
		defer stopFirst()
		second, stopSecond := c.process("one", "a")
		for range 600 {
			require.Equal(t, second, c.holder())
			time.Sleep(time.Second)
		}
		assert.Equal(t, 1, c.said("another process is using this node's identity"))
		stopSecond()
		time.Sleep(time.Minute)
		assert.Equal(t, first, c.holder())
	})
}

// lagging is a store whose state does not change while writes go on.
type lagging struct {
	*cluster
	frozen *fsm.State
}

func (l lagging) State() *fsm.State { return l.frozen }

func TestACopyThatLagsShowsNoOtherProcess(t *testing.T) {
	in(t, func(c *cluster) {
		_, stop := c.process("one", "a")
		stop()
		p := New(lagging{c, c.State()}, c, "one", "a", hclog.New(&hclog.LoggerOptions{Output: c, Level: hclog.Info}))
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		p.Run(ctx)
		assert.Equal(t, p.holder, c.holder(), "written once")
		assert.Zero(t, c.said("another process"))
		assert.Equal(t, 1, c.said("has not been renewed recently"))
	})
}

func TestWhatCannotBePublishedIsTriedAgainAndTold(t *testing.T) {
	in(t, func(c *cluster) {
		c.fail(errors.New("no leader"))
		holder, stop := c.process("one", "a")
		defer stop()
		time.Sleep(10 * time.Minute)
		assert.Empty(t, c.leases())
		assert.Equal(t, 1, c.said("has not been renewed recently"))
		c.fail(nil)
		time.Sleep(10 * time.Second)
		synctest.Wait() // for a renewal at this very moment
		assert.Equal(t, holder, c.holder())
		assert.Equal(t, 1, c.said("published this node's identity"))
		require.NoError(t, c.Do(fsm.OpDelete, c.leases()[0]))
		time.Sleep(11 * time.Second)
		assert.Equal(t, holder, c.holder(), "somebody removed it, and it is back")
	})
}

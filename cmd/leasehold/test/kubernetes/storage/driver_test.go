package storage

import (
	"cmp"
	"context"
	"os"
	"testing"
	"time"

	"k8s.io/apiserver/pkg/storage"
	"k8s.io/apiserver/pkg/util/feature"
	"k8s.io/component-base/featuregate"
	featuregatetesting "k8s.io/component-base/featuregate/testing"
	"k8s.io/klog/v2"

	"github.com/leasehold/leasehold/httpapi/etcd"
)

func TestMain(m *testing.M) {
	klog.SetLogger(klog.Logger{}) // the tests provoke many errors
	os.Exit(m.Run())
}

// layer names a package of k8s.io/apiserver/pkg/storage that runs the storage tests.
type layer string

const (
	direct layer = "etcd3"
	cached layer = "cacher"
)

// upstream is one storage test, with the setting in which Kubernetes runs it.
type upstream struct {
	name          string
	run           func(context.Context, *testing.T, *store)
	only          layer         // empty for both
	indexed       bool          // the cache has indexes of node names and namespaces
	clusterScoped bool          // the cache's keys have no namespace
	timed         bool          // it asserts a time, so a busy machine can fail it
	alone         bool          // it sets a feature gate, so no other test may run beside it
	progress      time.Duration // between progress notifications; by default etcd's ten minutes
}

// plain adapts a test that needs no hook.
func plain[S storage.Interface](run func(context.Context, *testing.T, S)) func(context.Context, *testing.T, *store) {
	return func(ctx context.Context, t *testing.T, s *store) { run(ctx, t, any(s).(S)) }
}

// drive runs each test in its layers, on a new node each time.
func drive(t *testing.T, tests []upstream) {
	for _, test := range tests {
		for _, l := range []layer{direct, cached} {
			if cmp.Or(test.only, l) != l {
				continue
			}
			t.Run(test.name+"_"+string(l), func(t *testing.T) {
				if test.timed && testing.Short() {
					t.Skip("asserts a time")
				}
				if !test.alone {
					t.Parallel()
				}
				test.run(t.Context(), t, test.open(t, l))
			})
		}
	}
}

func (u upstream) open(t *testing.T, l layer) *store {
	config := etcd.Config{ProgressInterval: cmp.Or(u.progress, 10*time.Minute)}
	if l == direct {
		return newStore(t, "", config)
	}
	s := newStore(t, etcd.DefaultPrefix, config)
	s.addCache(t, u)
	return s
}

func setGate(t *testing.T, gate featuregate.Feature, open bool) {
	featuregatetesting.SetFeatureGateDuringTest(t, feature.DefaultFeatureGate, gate, open)
}

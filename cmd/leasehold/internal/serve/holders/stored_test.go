package holders

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"pgregory.net/rapid"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/kinds/lease"
)

func TestAStoredLeaseReadsAsWithTheGeneratedDecoder(t *testing.T) {
	text := rapid.SampledFrom([]string{"", "true", "job", "false", "ture", lease.MonitorLabel, "x" + lease.MonitorLabel})
	stamp := rapid.Ptr(rapid.Map(rapid.Int64(), func(n int64) metav1.MicroTime { return metav1.NewMicroTime(time.Unix(0, n)) }), true)
	rapid.Check(t, func(t *rapid.T) {
		data, err := (&coordinationv1.Lease{
			ObjectMeta: metav1.ObjectMeta{Labels: rapid.MapOf(text, text).Draw(t, "labels"), Annotations: rapid.MapOf(text, text).Draw(t, "annotations")},
			Spec: coordinationv1.LeaseSpec{
				HolderIdentity: rapid.Ptr(text, true).Draw(t, "holder"), LeaseDurationSeconds: rapid.Ptr(rapid.Int32Min(1), true).Draw(t, "duration"),
				AcquireTime: stamp.Draw(t, "acquired"), RenewTime: stamp.Draw(t, "renewed"),
			},
		}).Marshal()
		require.NoError(t, err)
		var want coordinationv1.Lease
		require.NoError(t, want.Unmarshal(data))

		got := open(&fsm.Object{Data: data})
		end, _ := lease.End(&want.Spec)
		monitoring, _ := got.monitoring()
		require.Equal(t, ptr.Deref(want.Spec.HolderIdentity, ""), string(got.holder))
		require.Equal(t, ptr.Deref(want.Spec.AcquireTime, metav1.MicroTime{}).Time, got.Acquired)
		if got.HasHolder {
			require.Equal(t, end, got.End())
		}
		require.Equal(t, lease.MonitoringOf(want.Labels), monitoring)
	})
}

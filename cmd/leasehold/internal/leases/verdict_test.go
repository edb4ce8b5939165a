package leases

import (
	"encoding/json"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/cmd/internal/lastrun"
	leaseapi "github.com/leasehold/leasehold/httpapi/kinds/lease"
)

func monitored(m leaseapi.Monitoring, l *lease) *lease {
	l.monitor = m
	return l
}

// releasedBy returns a Lease that a run has released a minute ago.
func releasedBy(key string, run lastrun.Run) *lease {
	l := sample(key, "", -60)
	run.Host, run.Started, run.Finished = "h", metav1.NewMicroTime(l.since), metav1.NewMicroTime(l.renewed)
	l.lastRun = &run
	return l
}

// after adds the record of an earlier run to a Lease.
func after(run lastrun.Run, finished int, l *lease) *lease {
	run.Host, run.Started, run.Finished = "h\n", metav1.NewMicroTime(at(finished-1)), metav1.NewMicroTime(at(finished))
	l.lastRun = &run
	return l
}

func TestVerdictSaysWhenNobodyIsWorking(t *testing.T) {
	const always, healthy = leaseapi.MonitorHolder, "^healthy"
	success, failure, stop := lastrun.Run{}, lastrun.Run{ExitStatus: 3}, lastrun.Run{ExitStatus: 143, Stopped: true}
	for name, c := range map[string]struct {
		lease                *lease
		named, several, list string // alone, beside a held Lease of the same name, and without a name; empty means as before
	}{
		"released":     {sample("a/x", "", -7200), `^NO HOLDER: a/x \(released 2h ago\)$`, "", healthy},
		"no times":     {&lease{key: "a/x"}, `^NO HOLDER: a/x \(not held\)$`, "", healthy},
		"long expired": {sample("a/x", "h", -90000), `^EXPIRED: a/x \(expired 25h ago\)$`, "", healthy},
		"succeeded":    {releasedBy("a/x", success), healthy, "", ""},
		"stopped": {releasedBy("a/x", stop), "^STOPPED: the last run, 60s ago on h, was asked to stop and exited with status 143$",
			`^STOPPED: a/x \(stopped 60s ago\)$`, healthy},
		"stopped with 0":       {releasedBy("a/x", lastrun.Run{Stopped: true}), "^STOPPED", "", healthy},
		"killed":               {releasedBy("a/x", lastrun.Run{ExitStatus: 143}), "^FAILED", "", ""},
		"expired after a stop": {after(stop, -3600, sample("a/x", "h", -60)), "^EXPIRED", "", ""},

		"job that succeeded":     {monitored(leaseapi.MonitorJob, releasedBy("a/x", success)), healthy, "", ""},
		"job that never ran":     {monitored(leaseapi.MonitorJob, &lease{key: "a/x"}), "^NO HOLDER", "", ""},
		"job that was stopped":   {monitored(leaseapi.MonitorJob, releasedBy("a/x", stop)), "^STOPPED", "", ""},
		"monitored and held":     {monitored(always, sample("a/x", "h", 0)), healthy, "", ""},
		"monitored and released": {monitored(always, sample("a/x", "", -900000)), "^NO HOLDER", "", ""},
		"monitored and expired":  {monitored(always, after(success, -990000, sample("a/x", "h", -900000))), "^EXPIRED", "", ""},
		"monitored and finished": {monitored(always, releasedBy("a/x", success)), "^NO HOLDER", "", ""},
		"monitored and stopped":  {monitored(always, releasedBy("a/x", stop)), "^STOPPED", "", "^NO HOLDER"},
		"monitored and failed":   {monitored(always, releasedBy("a/x", failure)), "^FAILED", `^NO HOLDER: a/x \(run FAILED 60s ago\)$`, ""},

		"crash loop": {after(failure, -599, sample("a/x", "h", 0)),
			`^WARNING: a/x is held, but its previous run failed 10m ago on h\\n \(exit status 3\)$`, "", ""},
		"recovered":          {after(failure, -601, sample("a/x", "h", 0)), healthy, "", ""},
		"rolling deployment": {after(stop, -1, sample("a/x", "h", 0)), healthy, "", ""},

		"slightly ahead":  {sample("a/x", "h", 4), healthy, "", ""},
		"far ahead":       {sample("a/x", "h", 7200), "^UNKNOWN: a/x has a renewal time 2h in the future", "", ""},
		"evicted":         {sample("a/x", "evicted", 0), "^UNKNOWN: a/x was taken from its holder", "", ""},
		"only a duration": {monitored(always, &lease{key: "a/x", holder: "h", duration: time.Minute}), "^UNKNOWN: a/x has no renewal time", "", ""},
		"never renewed":   {monitored(always, &lease{key: "a/x", holder: "h"}), "^UNKNOWN: a/x never expires", "", ""},
	} {
		var want string
		for i, b := range []*board{
			boardOf(filter{name: "x"}, c.lease),
			boardOf(filter{name: "x"}, c.lease, sample("0/x", "h", 0)),
			boardOf(filter{}, c.lease, sample("0/x", "h", 0)),
		} {
			if next := []string{c.named, c.several, c.list}[i]; next != "" {
				want = next
			}
			assert.Regexp(t, want, verdict(b, b.rows()), "%s, case %d", name, i)
		}
	}
}

func TestARenewalShowsThatAHolderWithAWrongClockIsAlive(t *testing.T) {
	b := boardOf(filter{name: "x"}, sample("a/x", "h", 7200))
	b.apply(update{kind: written, at: at(2), leases: []*lease{sample("a/x", "h", 7202)}})
	b.apply(update{kind: listed, at: at(4), leases: []*lease{sample("a/x", "h", 7204)}})
	assert.Regexp(t, "^healthy", verdict(b, b.rows()))
}

func TestMonitoredLeasesWithoutAHolderComeFirst(t *testing.T) {
	b := fleet(filter{})
	b.leases["a/old"].monitor, b.leases["a/released"].monitor = leaseapi.MonitorHolder, leaseapi.MonitorHolder
	text := table(b, terminal{width: 80, colour: true})
	assert.Regexp(t, `^NO HOLDER: a/released \(released 2h ago\), and 1 more\n\n.*\na/released .*\na/old .*\nsearch/shards `, text)
	assert.Contains(t, text, red+"released 2h ago")
	assert.True(t, slices.ContainsFunc(b.rows(), func(r row) bool { return r.key == "a/released" && r.record().State == "free" }))
}

func TestTheMonitoringLabelIsShown(t *testing.T) {
	for labels, want := range map[string][2]string{
		`null`:                          {},
		`{"leasehold/Monitor":"true"}`:  {},
		`{"leasehold/monitor":"false"}`: {"false", `no \(label leasehold/monitor\)`},
		`{"leasehold/monitor":"job"}`:   {"job", `as a job, which needs no holder between runs \(label leasehold/monitor\)`},
		`{"leasehold/monitor":""}`:      {"true", `must always have a holder \(label leasehold/monitor\)`},
	} {
		var o object
		require.NoError(t, json.Unmarshal([]byte(`{"metadata":{"labels":`+labels+`},"spec":{}}`), &o))
		b := boardOf(filter{name: "x"}, o.lease())
		if line := jsonLine(b.rows()[0], false); want[0] == "" {
			assert.NotContains(t, line+table(b, terminal{}), "onitor")
		} else {
			assert.Contains(t, line, `"monitor":"`+want[0]+`"`)
			assert.Regexp(t, `\n\nMonitored: +`+want[1]+`\n$`, table(b, terminal{}))
		}
	}
}

func TestThePlaceholderIsNotTakenForAHost(t *testing.T) {
	for _, renewed := range []int{0, -60} {
		b := boardOf(filter{name: "x"}, after(lastrun.Run{}, -30000, sample("a/x", "evicted", renewed)))
		assert.Regexp(t, `\nLast run: +started [^,]* UTC, and was evicted from the Lease before it recorded a result\n`, table(b, terminal{}))
		assert.Regexp(t, `\na/x +evicted +- `, table(b, terminal{}), "it has not held the Lease since the acquireTime")
	}
}

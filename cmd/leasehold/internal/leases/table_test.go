package leases

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/cmd/internal/lastrun"
)

var noon = time.Date(2026, 1, 2, 12, 0, 0, 0, time.UTC)

// at returns the time some seconds after noon.
func at(seconds int) time.Time { return noon.Add(time.Duration(seconds) * time.Second) }

// sample returns a Lease of 15 s. Unless it is a heartbeat, it was acquired six hours before its renewal.
func sample(key, holder string, renewed int) *lease {
	var o object
	o.Metadata.Namespace, o.Metadata.Name, _ = strings.Cut(key, "/")
	o.Spec.HolderIdentity, o.Spec.RenewTime, o.Spec.LeaseDurationSeconds = holder, at(renewed), 15
	if holder == "" {
		o.Spec.LeaseDurationSeconds = 1 // as client-go releases it
	}
	if holder != o.Metadata.Name {
		o.Spec.AcquireTime = at(renewed - 6*3600)
	}
	return o.lease()
}

func boardOf(f filter, all ...*lease) *board {
	b := &board{filter: f}
	b.apply(update{kind: listed, at: noon, leases: all})
	return b
}

func fleet(f filter) *board {
	unlimited := sample("a/unlimited", "cp-2", 0)
	unlimited.duration = 0
	return boardOf(f, unlimited,
		sample("a/old", "report-01", -19*86400),
		sample("a/released", "", -7200),
		sample("a/scheduler", "cp-1_0b9f6c1e-5d0a-4c55-9a43-6f0d1c2b3a4e", -10),
		sample("data/repair", "cassandra-repair-mc7xkmbts-fr9gj", -735),
		sample("node/w-1", "w-1", 0),
		sample("node/w-2", "w-2", -555),
		sample("search/shards", "balancer", -11),
	)
}

func TestTableListsTheWorstFirstAndCountsHeartbeats(t *testing.T) {
	assert.Equal(t, `AT RISK: search/shards has 4s left; expired: 2

LEASE           HOLDER                 HELD   RENEWAL
search/shards   balancer               6h     `+amber+`4s left`+plain+`
node/w-2        w-2                    -      `+red+`expired 9m ago`+plain+`
data/repair     cassandra-rep…-fr9gj   6h     `+red+`expired 12m ago`+plain+`
a/scheduler     cp-1                   6h     on time
a/unlimited     cp-2                   6h     no time limit
a/released      -                      -      released 2h ago
a/old           report-01              6h     expired 19d ago

and 1 node heartbeat, on time (list with -A)
`, table(fleet(filter{}), terminal{width: 61, colour: true}))
	assert.Contains(t, table(fleet(filter{allNamespaces: true}), terminal{}), "node/w-1")
	assert.Contains(t, table(fleet(filter{}), terminal{}), "data/repair     cassandra-repair-mc7xkmbts-fr9gj   6h     expired 12m ago\n")
}

func TestNarrowTerminalGetsTwoLinesForEachLease(t *testing.T) {
	assert.Equal(t, `EXPIRED: 3 leases, most recently 9m ago

node/w-2
  w-2                                 expired 9m ago
data/repair                                       6h
  cassandra-repair-mc7xkmbts-fr9gj   expired 12m ago
a/old                                             6h
  report-01                          expired 19d ago
`, table(fleet(filter{expired: true}), terminal{width: 52}))
}

func TestVerdictSpeaksOfWhatTheFiltersLeave(t *testing.T) {
	for want, b := range map[string]*board{
		"no leases yet":                                         boardOf(filter{}),
		"no lease has these labels":                             boardOf(filter{selector: "a"}),
		"8 leases found, but none matches the filters":          fleet(filter{holder: "cp-", expired: true}),
		"healthy: 2 leases, 1 renewed on time and none at risk": fleet(filter{holder: "cp-"}),
		"healthy: 1 lease expired, but more than a day ago":     fleet(filter{holder: "report", expired: true}),
		"EXPIRED: 1 lease, most recently 12m ago":               fleet(filter{holder: "rep"}),
		"AT RISK: a/y has 2s left, and 1 more":                  boardOf(filter{}, sample("a/x", "h", -11), sample("a/y", "h", -13)),
	} {
		assert.Equal(t, want, verdict(b, b.rows()))
	}
}

func TestFrameFitsTheTerminal(t *testing.T) {
	var all []*lease
	for i := range 40 {
		all = append(all, sample(fmt.Sprintf("a/lock-%02d", i), strings.Repeat("鍵", 50), 0))
	}
	b := boardOf(filter{}, all...)
	for width := 1; width < 140; width += 3 {
		text := frame(b, terminal{width: width, height: 12})
		assert.True(t, strings.HasSuffix(text, fmt.Sprintf("and %d more\n", 40-strings.Count(text, "a/lock"))), text)
		assert.Less(t, strings.Count(text, "\n"), 12)
		for line := range strings.SplitSeq(text, "\n") {
			if wide := strings.Count(line, "鍵"); wide > 0 {
				assert.LessOrEqual(t, len([]rune(line))+wide, width)
			}
		}
	}
}

func TestControlCharactersStayText(t *testing.T) {
	const holder = "\x1b[2J\n\t\x7f\u009b\u202e\U000e0041é"
	b := boardOf(filter{}, sample("a/x", holder, 0))
	assert.Contains(t, table(b, terminal{}), `\x1b[2J\n\t\x7f\u009b\u202e\U000e0041é`)
	assert.Contains(t, jsonDocument(b, "1"), `\u001b[2J\n\t\u007f\u009b\u202e\udb40\udc41é`)
	var decoded record
	require.NoError(t, json.Unmarshal([]byte(jsonLine(b.rows()[0], false)), &decoded))
	assert.Equal(t, holder, decoded.Holder)
}

func TestJSONHasHeartbeatsAndNullForUnsetTimes(t *testing.T) {
	assert.JSONEq(t, `{"asOf":"2026-01-02T12:00:00.000000Z","resourceVersion":"7","leases":[{"namespace":"node","name":"w","holder":"w",
		"since":null,"renewed":"2026-01-02T12:00:00.000000Z","expires":"2026-01-02T12:00:15.000000Z","transitions":0,"state":"held"}]}`,
		jsonDocument(boardOf(filter{}, sample("node/w", "w", 0)), "7"))
	assert.Contains(t, jsonDocument(boardOf(filter{}), "7"), `"leases": []`)
}

func TestALeaseLastsFromTheLaterOfItsTimes(t *testing.T) {
	var none time.Time
	for _, c := range []struct {
		holder            string
		acquired, renewed time.Time
		want              string
	}{
		{"job", at(-1), none, "held: on time"},
		{"job", at(-12), none, "atRisk: 3s left"},
		{"job", at(-20), none, "expired: expired 5s ago"},
		{"job", at(-1), at(-3600), "held: on time"},
		{"job", none, none, "held: never renewed"},
		{"", at(-1), none, "free: not held"},
	} {
		l := sample("a/x", c.holder, 0)
		l.since, l.renewed = c.acquired, c.renewed
		r := boardOf(filter{}, l).rows()[0]
		assert.Equal(t, c.want, r.rank.state()+": "+r.renewal(noon))
	}
}

// The official Java client releases a Lease by clearing its holder and times, and a first holder makes no transition.
func TestALeaseReleasedWithoutTimesIsNotCalledNeverHeld(t *testing.T) {
	for _, transitions := range []int32{0, 3} {
		r := boardOf(filter{}, &lease{key: "a/x", transitions: transitions}).rows()[0]
		assert.Equal(t, "not held", r.renewal(noon))
		assert.Equal(t, "free", r.record().State)
	}
}

func TestACleanHandOverRaisesNoAlarm(t *testing.T) {
	b := boardOf(filter{}, sample("a/x", "one", 0))
	released := sample("a/x", "", 1)
	released.duration = time.Second // as client-go writes it
	for i, l := range []*lease{released, sample("a/x", "two", 2)} {
		b.apply(update{kind: written, at: at(1 + i), leases: []*lease{l}})
		assert.Regexp(t, "^healthy: [^\x1b]*$", table(b, terminal{width: 80, colour: true}))
	}
}

func TestAnOldResultNeverPassesForTheLatestRun(t *testing.T) {
	record := lastrun.Run{Host: "host\u009b1", Started: metav1.NewMicroTime(at(-7200)), Finished: metav1.NewMicroTime(at(-3600))}.Encode()
	for _, c := range []struct {
		record, holder string
		acquired       int
		want           string
	}{
		{record, "", -7200, `^healthy: the last run, 60m ago on host\\u009b1, succeeded\n(?s).*Last run: +succeeded\n  Host: +host\\u009b1\n`},
		{record, "", -600, `^UNKNOWN(?s).*Last run: +recorded no result, and the Lease was released or cleared\nEarlier run: +succeeded`},
		{record, "host2", -600, `^EXPIRED(?s).*Last run: +started .* on host2, and stopped renewing the Lease before it recorded a result\nEarlier run: +succeeded`},
		{strings.Replace(record, "exitStatus", "other", 1), "", -7200, `Last run: +recorded no result.*\n$`},
	} {
		var o object
		o.Metadata.Name, o.Metadata.Annotations.LastRun, o.Metadata.Annotations.Once = "job", c.record, "key"
		o.Spec.HolderIdentity, o.Spec.AcquireTime, o.Spec.RenewTime, o.Spec.LeaseDurationSeconds = c.holder, at(c.acquired), at(-300), 15
		assert.Regexp(t, c.want, table(boardOf(filter{name: "job"}, o.lease()), terminal{}))
	}
}

func TestFailedRunsAreNotHealthy(t *testing.T) {
	ran := func(key string, status int) *lease {
		l := sample(key, "", -60)
		l.lastRun = &lastrun.Run{Started: metav1.NewMicroTime(l.since), ExitStatus: status}
		return l
	}
	assert.Regexp(t, "^FAILED: the last run of a/y, and 1 more\n", table(boardOf(filter{}, ran("a/x", 0), ran("a/y", 1), ran("a/z", 2)), terminal{}))
	assert.Regexp(t, "^healthy", table(boardOf(filter{}, ran("a/x", 0)), terminal{}))
}

func TestUnkillableProcessesAreShownOnlyForTheirHolder(t *testing.T) {
	var o object
	o.Metadata.Namespace, o.Metadata.Name, o.Spec.RenewTime, o.Spec.LeaseDurationSeconds = "a", "job", noon, 15
	o.Metadata.Annotations.Unkillable = lastrun.Unkillable{Holder: "one", Processes: lastrun.Processes{{PID: 7, Name: "x\n"}}}.Encode()
	o.Spec.HolderIdentity = "one"
	b := boardOf(filter{}, sample("a/a", "h", 0), o.lease())
	assert.Regexp(t, `(?s)^BLOCKED: a/job is not released, because its holder cannot terminate x\\n \(PID 7\) on one\n.*BLOCKED by x\\n\na/a`, table(b, terminal{}))
	assert.Contains(t, jsonLine(b.rows()[0], false), `"state":"held","unkillable":[{"pid":7,"name":"x\n"}]`)
	o.Spec.HolderIdentity = "two"
	assert.NotContains(t, table(boardOf(filter{}, o.lease()), terminal{}), "BLOCKED")
}

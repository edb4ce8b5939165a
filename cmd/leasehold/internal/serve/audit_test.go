package serve

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/filekind"
	"github.com/leasehold/leasehold/cmd/internal/testkit/commandtest"
	"github.com/leasehold/leasehold/httpapi/audit"
)

// auditPatience bounds the wait for events that must be written. No result depends on it.
const auditPatience = 30 * time.Second

// openAudit begins an audit log. record logs an event of about that size in bytes, and returns when it is in the file or dropped.
func openAudit(t *testing.T, config AuditConfig, logger hclog.Logger) (record func(name string, size int), counts func() (events, dropped float64), stop func()) {
	t.Helper()
	log, stop, err := startAudit(t.Context(), config, auditPatience, logger)
	require.NoError(t, err)
	registry := prometheus.NewRegistry()
	require.NoError(t, registry.Register(log))
	counts = func() (events, dropped float64) {
		families, err := registry.Gather()
		require.NoError(t, err)
		for _, family := range families {
			value := family.GetMetric()[0].GetCounter().GetValue()
			switch family.GetName() {
			case "leasehold_audit_events_total":
				events = value
			case "leasehold_audit_dropped_total":
				dropped = value
			}
		}
		return events, dropped
	}
	record = func(name string, size int) {
		_, before := counts()
		log.Record(&audit.Event{Level: "Metadata", UserAgent: strings.Repeat("x", size), ObjectRef: &audit.ObjectReference{Name: name}})
		require.Eventually(t, func() bool {
			_, dropped := counts()
			text, _ := os.ReadFile(config.Path)
			return dropped > before || strings.Contains(string(text), `"name":"`+name+`"`)
		}, auditPatience, time.Millisecond)
	}
	return record, counts, stop
}

// audited returns the names in the events of a file; every line must be an event.
func audited(t *testing.T, file string) (names []string) {
	t.Helper()
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	for line := range strings.Lines(string(text)) {
		var e audit.Event
		require.NoError(t, json.Unmarshal([]byte(line), &e), "%.200q", line)
		names = append(names, e.ObjectRef.Name)
	}
	return names
}

func TestTheAuditLogIsBoundedInSizeAndNumber(t *testing.T) {
	dir := t.TempDir()
	config := AuditConfig{Path: filepath.Join(dir, "audit.log"), MaxSize: 1, MaxBackup: 2}
	record, counts, stop := openAudit(t, config, hclog.NewNullLogger())
	const events = 40
	for i := range events { // 8 MiB
		record(fmt.Sprintf("event-%d", i), 200<<10)
	}
	stop()
	total, dropped := counts()
	assert.EqualValues(t, events, total)
	assert.Zero(t, dropped)
	var files []string
	require.Eventually(t, func() bool {
		var err error
		files, err = filepath.Glob(filepath.Join(dir, "audit*.log"))
		return err == nil && len(files) == 1+config.MaxBackup
	}, auditPatience, time.Millisecond, "%v", files)
	var kept []string
	for _, file := range files { // by time, the one in use last
		info, err := os.Stat(file)
		require.NoError(t, err)
		assert.LessOrEqual(t, info.Size(), int64(config.MaxSize<<20))
		assert.Equal(t, os.FileMode(0o600), info.Mode().Perm(), file)
		kept = append(kept, audited(t, file)...)
	}
	require.NotEmpty(t, kept)
	for i, name := range kept {
		assert.Equal(t, fmt.Sprintf("event-%d", events-len(kept)+i), name, "the newest, in order")
	}
}

func TestFormerAuditLogsAreRemovedByAge(t *testing.T) {
	dir := t.TempDir()
	at := func(ago time.Duration) string {
		return filepath.Join(dir, time.Now().Add(-ago).UTC().Format("audit-2006-01-02T15-04-05.000.log"))
	}
	old, young := at(49*time.Hour), at(47*time.Hour)
	for _, file := range []string{old, young} {
		require.NoError(t, os.WriteFile(file, []byte("{}\n"), 0o600))
	}
	record, _, stop := openAudit(t, AuditConfig{Path: filepath.Join(dir, "audit.log"), MaxSize: 1, MaxAge: 2}, hclog.NewNullLogger())
	defer stop()
	record("a", 0)
	require.Eventually(t, func() bool { _, err := os.Stat(old); return os.IsNotExist(err) }, auditPatience, time.Millisecond)
	assert.FileExists(t, young)
	assert.FileExists(t, filepath.Join(dir, "audit.log"))
}

func TestAnAuditLogGoesOnWhereItEnded(t *testing.T) {
	path := filepath.Join(t.TempDir(), "audit.log")
	config := AuditConfig{Path: path, MaxSize: 1}
	record, _, stop := openAudit(t, config, hclog.NewNullLogger())
	record("a", 0)
	stop()
	file, err := os.OpenFile(path, os.O_APPEND|os.O_WRONLY, 0)
	require.NoError(t, err)
	_, err = file.WriteString(`{"kind":"Event","half":`) // as a process that is killed leaves it
	require.NoError(t, err)
	require.NoError(t, file.Close())
	record, _, stop = openAudit(t, config, hclog.NewNullLogger())
	record("b", 0)
	stop()
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	lines := strings.Split(string(text), "\n")
	require.Len(t, lines, 4)
	assert.Contains(t, lines[0], `"name":"a"`)
	assert.Equal(t, `{"kind":"Event","half":`, lines[1])
	assert.Contains(t, lines[2], `"name":"b"`)
	assert.Empty(t, lines[3])
}

// TestAnAuditLogThatCannotBeWrittenComesBack takes the directory away from under a log.
func TestAnAuditLogThatCannotBeWrittenComesBack(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "audit")
	require.NoError(t, os.Mkdir(dir, 0o700))
	path := filepath.Join(dir, "audit.log")
	var told commandtest.Text
	record, counts, stop := openAudit(t, AuditConfig{Path: path, MaxSize: 1}, hclog.New(&hclog.LoggerOptions{Output: &told}))
	require.NoError(t, os.RemoveAll(dir))
	require.NoError(t, os.WriteFile(dir, nil, 0o600))
	record("lost", 0)
	_, dropped := counts()
	assert.EqualValues(t, 1, dropped)
	require.Eventually(t, func() bool { return strings.Contains(told.String(), "failed to write the audit log") }, auditPatience, time.Millisecond)
	assert.Contains(t, told.String(), path)

	require.NoError(t, os.Remove(dir))
	record("kept", 0)
	stop()
	_, dropped = counts()
	assert.EqualValues(t, 1, dropped)
	assert.Equal(t, []string{"kept"}, audited(t, path))
	assert.Contains(t, told.String(), "resumed writing")
}

func TestTheDirectoryOfAnAuditLogIsMade(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "var", "log")
	_, stop, err := startAudit(t.Context(), AuditConfig{Path: filepath.Join(dir, "audit.log"), MaxSize: 1}, auditPatience, hclog.NewNullLogger())
	require.NoError(t, err)
	stop()
	info, err := os.Stat(dir)
	require.NoError(t, err)
	assert.Equal(t, os.FileMode(0o700), info.Mode().Perm())
	assert.FileExists(t, filepath.Join(dir, "audit.log"))
}

func TestAnAuditLogThatCannotBeIsRefusedAtTheStart(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(file, nil, 0o600))
	for path, says := range map[string]string{
		t.TempDir():                "is a directory",
		filepath.Join(file, "log"): "not a directory",
		"/dev/null":                "is not a regular file",
	} {
		_, _, err := startAudit(t.Context(), AuditConfig{Path: path, MaxSize: 1}, auditPatience, hclog.NewNullLogger())
		require.ErrorContains(t, err, "--audit-log-path: ", path)
		assert.ErrorContains(t, err, says, path)
	}
}

func TestBoundsOfTheAuditLogAreChecked(t *testing.T) {
	for flag, value := range map[string]string{"audit-log-maxsize": "0", "audit-log-maxbackup": "-1", "audit-log-maxage": "-1"} {
		var config AuditConfig
		flags := pflag.NewFlagSet("", pflag.ContinueOnError)
		config.register(flags)
		faults := 0
		config.validate(func(string, string, ...any) { faults++ })
		assert.Zero(t, faults, "the defaults")
		require.NoError(t, flags.Set(flag, value))
		config.validate(func(at, _ string, _ ...any) {
			faults++
			assert.Equal(t, flag, at)
		})
		assert.Equal(t, 1, faults, flag)
	}
}

func TestAnAuditLogIsNotAppendedToAnotherFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	for _, content := range []string{"token,alice,1", "\nnotes", `{"kind":"Pod"}`, "LEASEHOLD BACKUP 1\n" + eventStart, "\x00\x01"} {
		require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
		_, _, err := startAudit(t.Context(), AuditConfig{Path: path, MaxSize: 1}, auditPatience, hclog.NewNullLogger())
		require.ErrorContains(t, err, "not an audit log", content)
		after, err := os.ReadFile(path)
		require.NoError(t, err)
		assert.Equal(t, content, string(after))
	}
}

func TestAnAuditLogIsKnownAfterRotationAndCrashes(t *testing.T) {
	path, event := filepath.Join(t.TempDir(), "audit.log"), eventStart+"v1\"}\n"
	for name, content := range map[string]string{
		"copytruncate": strings.Repeat("\x00", 3*filekind.HeadBytes) + event,
		"a full disk":  "{\"ki\n{\"kind\n",
		"a power loss": "\x00\x00\x00",
		"a header":     "logfile turned over\n" + event,
	} {
		require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
		assert.NoError(t, checkAuditContent(path), name)
	}
}

package lock

import (
	"strings"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/cmd/internal/lastrun"
)

// unkillables are the scenes in which an ordinary user's job leaves a process of root. flock has no counterpart to what they check.
var unkillables = map[string]func(*scene){
	"ASignalEndsTheWaitForAnUnkillableHelper":  (*scene).unkillableHelper,
	"ASignalEndsTheWaitForAnUnkillableCommand": (*scene).unkillableCommand,
	"ALostLeaseNamesUnkillableProcesses":       (*scene).unkillableAfterLoss,
}

// privileged starts lock with a script. Once the file stop exists, it sends SIGTERM: once, or until lock exits if the file again exists.
func (s *scene) privileged(script string) *process {
	s.write("job", "#!/bin/sh\n"+script)
	return s.start(s.sandbox("sudo", "-c", `leasehold lock $LEASE -q --once key --grace-period 0 -- job & lock=$!
		(await stop; kill $lock; await again; while kill $lock; do sleep 0.2; done) 2>/dev/null & wait $lock`))
}

func (s *scene) awaitStatus(want string) {
	s.await("the exit", func() bool { return s.read("status") != "" })
	assert.Equal(s.t, want, strings.TrimSpace(s.read("status")))
}

func (s *scene) unkillableHelper() {
	a := s.privileged(`sudo setsid -f sleep 600; exit 3`)
	a.awaitOutput("cannot terminate sleep (PID")
	s.await("the annotation", func() bool {
		lease, err := s.leases().Get(s.t.Context(), s.lease, metav1.GetOptions{})
		return err == nil && lease.Annotations[lastrun.UnkillableAnnotation] != ""
	})
	s.expect(`leasehold leases $LEASE`, 0, `(?s)^BLOCKED: .*BLOCKED by sleep\n.*Cannot kill: +sleep \(PID \d+\)`)
	s.write("stop", "")
	s.awaitStatus("3")
	assert.Contains(s.t, a.Output(), "cannot kill the processes sleep (PID")
	assert.NotContains(s.t, a.Output(), "terminated")
	s.expect(`leasehold leases $LEASE -o json`, 0, `(?s)"holder": "[^"].*"once": "key".*"exitStatus": 3.*"unkillable".*"name": "sleep"`)
}

func (s *scene) unkillableCommand() {
	a := s.privileged(`sudo install -m 4755 "$(command -v setpriv)" /run; exec /run/setpriv --reuid 0 sh -c ': >stop; exec sleep 600'`)
	a.awaitOutput("cannot terminate")
	assert.Empty(s.t, s.read("status"))
	s.write("again", "")
	s.awaitStatus("143")
	assert.Contains(s.t, a.Output(), "cannot kill the processes sleep (PID")
}

func (s *scene) unkillableAfterLoss() {
	a := s.privileged(`sudo setsid -f sleep 600; echo ready; tail -f /dev/null`)
	a.awaitOutput("ready")
	require.NoError(s.t, s.leases().Delete(s.t.Context(), s.lease, *metav1.NewDeleteOptions(0)))
	s.awaitStatus("124")
	assert.Regexp(s.t, `cannot kill the processes sleep \(PID \d+\);`, a.Output())
}

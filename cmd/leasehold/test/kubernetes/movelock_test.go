package kubernetes

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
)

// TestControllerMovesItsLockThereAndBack follows docs/develop/two-servers.md, from a kube-apiserver with its own etcd.
// In each rolling update the leader is killed twice, while replicas of two versions compete.
func TestControllerMovesItsLockThereAndBack(t *testing.T) {
	plane := startControlPlane(t, "kube-apiserver", 1)
	kube := plane.servers[0]
	kube.start(t, plane.flags(t, toEtcd))
	c := newController(t)
	c.copyKubeconfig("cluster", plane.leasehold.path("kube-apiserver.kubeconfig"), kube.config.Host)
	c.copyKubeconfig("leasehold", plane.leasehold.path("kubeconfig"), "")

	for range 3 {
		c.start("old")
	}
	for _, lock := range []string{"both", "new", "both", "old"} {
		for replaced := range 3 {
			leader := c.awaitLeader()
			if replaced > 0 {
				c.end(leader, syscall.SIGKILL)
				c.start(leader.lock)
				leader = c.awaitLeader()
			}
			// The leader is replaced last, so that the others wait beside a leader of the former version.
			outdated := slices.DeleteFunc(slices.Clone(c.replicas), func(r *replica) bool { return r.lock == lock })
			if len(outdated) > 1 {
				outdated = slices.DeleteFunc(outdated, func(r *replica) bool { return r == leader })
			}
			c.start(lock)
			c.end(outdated[0], syscall.SIGTERM)
		}
	}
	c.awaitLeader()

	terms := slices.Compact(c.journal())
	t.Logf("%d lines in %d terms: %s", len(c.journal()), len(terms), terms[:min(len(terms), 30)])
	assert.Greater(t, len(terms), 8)
	assert.Len(t, slices.Compact(slices.Sorted(slices.Values(terms))), len(terms), "a replica wrote after its successor")
}

// controller is the replicas of the program mover. They run without root, and append to one journal while they lead.
type controller struct {
	t        *testing.T
	dir      string
	replicas []*replica
	started  int
}

type replica struct {
	*process
	name, lock string
}

func newController(t *testing.T) *controller {
	dir, err := os.MkdirTemp("", "leasehold-mover-") // others cannot enter t.TempDir
	require.NoError(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	mover, err := build("../e2e", "./mover", filepath.Join(dir, "mover"))
	require.NoError(t, err)
	require.NoError(t, errors.Join(os.Chmod(dir, 0o755), os.Chmod(mover, 0o755)))
	return &controller{t: t, dir: dir}
}

func (c *controller) copyKubeconfig(name, source, server string) {
	config, err := clientcmd.LoadFromFile(source)
	require.NoError(c.t, err)
	require.NoError(c.t, api.FlattenConfig(config))
	if server != "" {
		config.Clusters[config.Contexts[config.CurrentContext].Cluster].Server = server
	}
	file := filepath.Join(c.dir, name)
	require.NoError(c.t, clientcmd.WriteToFile(*config, file))
	if os.Getuid() == 0 {
		require.NoError(c.t, os.Chown(file, nobody, nobody))
	}
}

const nobody = 65534

func (c *controller) start(lock string) {
	c.started++
	r := &replica{name: fmt.Sprint(lock, "-", c.started), lock: lock}
	journal, err := os.OpenFile(filepath.Join(c.dir, "journal"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	require.NoError(c.t, err)
	defer journal.Close()
	command := exec.Command(filepath.Join(c.dir, "mover"), "--cluster=cluster", "--leasehold=leasehold", "--lock="+lock, "--name="+r.name)
	command.Dir, command.Env, command.Stdout = c.dir, []string{}, journal
	if os.Getuid() == 0 {
		command.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody, Gid: nobody}}
	}
	r.process = newProcess(c.t, devtest.Start(c.t, command))
	r.awaitOutput(c.t, "starting")
	c.replicas = append(c.replicas, r)
}

func (c *controller) end(r *replica, signal syscall.Signal) {
	require.NoError(c.t, r.cmd.Process.Signal(signal))
	<-r.ended
	c.replicas = slices.DeleteFunc(c.replicas, func(other *replica) bool { return other == r })
}

// awaitLeader returns a replica that has written 250 more lines. That takes longer than any standby waits between two tries.
func (c *controller) awaitLeader() (leader *replica) {
	before := len(c.journal())
	c.replicas[0].await(c.t, func() error {
		lines := c.journal()[before:]
		for _, leader = range c.replicas {
			if len(lines) > 250 && lines[len(lines)-250] == leader.name {
				return nil
			}
		}
		return errors.New("no replica works")
	})
	return leader
}

func (c *controller) journal() []string {
	return strings.Fields(readFile(c.t, filepath.Join(c.dir, "journal")))
}

package chart

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
)

// patience is how long a test waits for what must happen.
const patience = 2 * time.Minute

// pod runs a container as a kubelet would. Its user can write only to persistent volumes, since root owns all else.
type pod struct {
	cluster             *cluster
	host                *host
	name, address, root string
	uid                 string
	annotations         map[string]string
	spec                corev1.PodSpec
	process             *os.Process
	ended               chan struct{}
	log                 sharedBuffer // of all its processes
	exit                error        // read it only after ended
}

type sharedBuffer struct {
	mu   sync.Mutex // guards text
	text bytes.Buffer
}

func (b *sharedBuffer) Write(data []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(data)
}

func (b *sharedBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

func (c *cluster) newPod(t *testing.T, name, address string) *pod {
	p := &pod{cluster: c, host: c.hub.attach(t, name, address), name: name, address: address, root: t.TempDir()}
	require.NoError(t, os.Link(leasehold, filepath.Join(p.root, "leasehold")))
	// Unlike the image's program, this one may need the C library. ldd fails if it does not.
	libraries, _ := exec.Command("ldd", leasehold).Output()
	for _, library := range regexp.MustCompile(`/\S+`).FindAllString(string(libraries), -1) {
		output(t, "cp", "--parents", library, p.root)
	}
	output(t, "chmod", "-R", "a+rX", p.root)
	require.NoError(t, os.Symlink("/leasehold", p.place(t, "/proc/self/exe"))) // for a restart in place
	t.Cleanup(func() {
		p.kill()
		if t.Failed() {
			t.Logf("log of %s:\n%s", name, &p.log)
		}
	})
	return p
}

func (p *pod) start(t *testing.T, spec corev1.PodSpec) {
	p.spec = spec
	p.mount(t)
	require.Empty(t, spec.Containers[0].Command, "the image's entrypoint is the command")
	cmd := p.command(t, spec.Containers[0].Args...)
	cmd.Stdout, cmd.Stderr = &p.log, &p.log
	require.NoError(t, p.host.do(cmd.Start))
	p.process, p.ended = cmd.Process, make(chan struct{})
	go func() {
		p.exit = cmd.Wait()
		close(p.ended)
	}()
}

func (p *pod) command(t *testing.T, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(t.Context(), "/leasehold", args...)
	cmd.Dir, cmd.Env = "/", []string{"KUBERNETES_SERVICE_HOST=" + hubAddress, "KUBERNETES_SERVICE_PORT=443"}
	for _, variable := range p.spec.Containers[0].Env {
		if from := variable.ValueFrom; from != nil && from.SecretKeyRef != nil { // no test creates it
			require.NotNil(t, from.SecretKeyRef.Optional, "the container would not start")
			continue
		}
		if variable.ValueFrom != nil {
			variable.Value = map[string]string{"metadata.name": p.name, "metadata.uid": p.uid}[variable.ValueFrom.FieldRef.FieldPath]
			require.NotEmpty(t, variable.Value)
		}
		for _, earlier := range cmd.Env {
			name, value, _ := strings.Cut(earlier, "=")
			variable.Value = strings.ReplaceAll(variable.Value, "$("+name+")", value)
		}
		cmd.Env = append(cmd.Env, variable.Name+"="+variable.Value)
		for i, arg := range cmd.Args {
			cmd.Args[i] = strings.ReplaceAll(arg, "$("+variable.Name+")", variable.Value)
		}
	}
	as := p.spec.SecurityContext
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Chroot: p.root, Pdeathsig: syscall.SIGKILL,
		Credential: &syscall.Credential{Uid: uint32(*as.RunAsUser), Gid: uint32(*as.RunAsGroup), Groups: []uint32{uint32(*as.FSGroup)}},
	}
	return cmd
}

// exec runs leasehold in the container until it succeeds, and returns its output.
func (p *pod) exec(t *testing.T, args ...string) (out []byte) {
	p.await(t, func() (err error) {
		out, err = p.execOnce(t, args...)
		return err
	})
	return out
}

func (p *pod) execOnce(t *testing.T, args ...string) ([]byte, error) {
	var out bytes.Buffer
	cmd := p.command(t, args...)
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := p.host.do(cmd.Run); err != nil {
		return nil, fmt.Errorf("%s: %w\n%s", cmd, err, &out)
	}
	return out.Bytes(), nil
}

// await repeats try until it succeeds. The pod must not end meanwhile.
func (p *pod) await(t *testing.T, try func() error) {
	deadline := time.After(patience)
	for err := try(); err != nil; err = try() {
		select {
		case <-p.ended:
			require.NoError(t, err, "%s has ended: %v", p.name, p.exit)
		case <-deadline:
			require.NoError(t, err)
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// succeeds waits until the pod ends with status 0.
func (p *pod) succeeds(t *testing.T) { require.NoError(t, p.wait(t), p.name) }

func (p *pod) wait(t *testing.T) error {
	select {
	case <-p.ended:
	case <-time.After(patience):
		require.Fail(t, p.name+" does not end")
	}
	return p.exit
}

// prints repeats a command until its output contains the text, whatever its exit status.
func (p *pod) prints(t *testing.T, text string, args ...string) {
	p.await(t, func() error {
		out, err := p.execOnce(t, args...)
		if all := fmt.Sprint(string(out), err); !strings.Contains(all, text) {
			return fmt.Errorf("want %q in: %s", text, all)
		}
		return nil
	})
}

func (p *pod) kill() {
	if p.process != nil {
		_ = p.process.Kill() // it may have ended
		<-p.ended
	}
}

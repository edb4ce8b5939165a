package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// From the base port to the ports of the first member of etcd.
const (
	etcdClientOffset = 20
	etcdPeerOffset   = 30
)

// etcdCluster is three members of etcd on loopback, without TLS, in a temporary directory.
type etcdCluster struct {
	Target
	dir     string
	members []*exec.Cmd
}

// startEtcd runs a binary of etcd three times, and returns once all members answer. The caller must call close.
func startEtcd(ctx context.Context, binary string, basePort int) (*etcdCluster, error) {
	dir, err := os.MkdirTemp("", "leasehold-bench-etcd-")
	if err != nil {
		return nil, err
	}
	c := &etcdCluster{dir: dir}
	if err = c.start(binary, basePort); err == nil {
		err = c.await(ctx)
	}
	if err != nil {
		c.stop()
		return nil, fmt.Errorf("failed to start %s (its logs are in %s): %w", binary, dir, err)
	}
	return c, nil
}

func (c *etcdCluster) start(binary string, basePort int) error {
	names := []string{"member-1", "member-2", "member-3"}
	url := func(offset int) string { return fmt.Sprintf("http://127.0.0.1:%d", basePort+offset) }
	var initial []string
	for i, name := range names {
		initial = append(initial, name+"="+url(etcdPeerOffset+i))
	}
	for i, name := range names {
		log, err := os.Create(filepath.Join(c.dir, name+".log"))
		if err != nil {
			return err
		}
		client, peer := url(etcdClientOffset+i), url(etcdPeerOffset+i)
		member := exec.Command(binary, "--name", name, "--data-dir", filepath.Join(c.dir, name), "--initial-cluster", strings.Join(initial, ","),
			"--listen-client-urls", client, "--advertise-client-urls", client, "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer)
		member.Stdout, member.Stderr = log, log
		member.SysProcAttr = ownGroup() // the keys are removed after an interrupt too
		err = member.Start()
		_ = log.Close()
		if err != nil {
			return err
		}
		c.members, c.PIDs, c.Etcd.Endpoints = append(c.members, member), append(c.PIDs, member.Process.Pid), append(c.Etcd.Endpoints, client)
	}
	return nil
}

func (c *etcdCluster) await(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout/2)
	defer cancel()
	for {
		err := c.Etcd.check(ctx)
		if err == nil || pass(ctx, 100*time.Millisecond, nil) != nil {
			return err
		}
	}
}

func (c *etcdCluster) stop() {
	for _, member := range c.members {
		_ = member.Process.Kill() // its data is not used again
		_ = member.Wait()
	}
}

func (c *etcdCluster) close() error {
	c.stop()
	return os.RemoveAll(c.dir)
}

// check returns an error unless every endpoint answers a read.
func (e Etcd) check(ctx context.Context) error {
	work, err := newEtcdLoad(e, Spec{})
	if err != nil {
		return err
	}
	return errors.Join(work.reach(ctx), work.close(ctx))
}

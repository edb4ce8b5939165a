package pki

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestSSHUserGoesOnlyIntoThePrintedSteps(t *testing.T) {
	skipIfShort(t)
	t.Chdir(t.TempDir())
	steps := run(t, "init root@a me@corp@b:8443 root@[fd00::3]:8443")
	for _, want := range []string{"scp a.tar root@a:\n", "ssh -t me@corp@b '", "scp fd00__3_8443.tar 'root@[fd00::3]:'\n", "ssh -t root@fd00::3 '"} {
		assert.Contains(t, steps, want)
	}
	files, _ := unpack(t, "a.tar")
	assert.NotContains(t, files["leasehold/serve.yaml"]+string(fileData(t, adminFile)), "@")
	run(t, "init --join ops@fd00::4")
	run(t, "init --replace n1 a")
	assert.Regexp(t, `(?s)ssh -t .* me@corp@b .*ssh -t .* ops@fd00::4 .*ssh -t .* root@a `, run(t, "config adopt"))

	t.Chdir(t.TempDir())
	assert.Contains(t, run(t, "init --no-package me@a"), "ssh -n me@a 'nohup ")
	assert.Contains(t, run(t, "init --join b"), "ssh -n b 'kill -0 ")
}

func TestPrintedStepStopsANodeWithoutThePackage(t *testing.T) {
	t.Chdir(t.TempDir())
	steps := run(t, "init --no-package 127.0.0.1")
	require.NoError(t, os.WriteFile("leasehold", []byte("#!/bin/sh\nexec sleep 30\n"), 0o700))
	step := func(pattern string) string { return regexp.MustCompile(pattern + ".*\n").FindString(steps) }
	cycle := step("nohup") + step("kill") + "wait $!; echo $?\n"
	out, err := exec.Command("sh", "-c", "PATH=$PWD:$PATH\n"+"mkdir leasehold-n1\n"+cycle+cycle).Output()
	require.NoError(t, err)
	assert.Equal(t, "143\n143\n", string(out))
}

func TestReplacementOnAnotherHostUpdatesLoadBalancersAndKubeconfig(t *testing.T) {
	t.Chdir(t.TempDir())
	run(t, "init a b c --name lb")
	steps := run(t, "init --join fd00::4 --replace n3")
	assert.Regexp(t, `(?s)config deliver --remove n3 --add n4 a.bundle b.bundle fd00__4.tar\n.*kubeconfig --user admin --force.*--wait`, steps)
	files, _ := unpack(t, "fd00__4.tar")
	assert.Subset(t, settingsOf(t, files["leasehold/serve.yaml"]), map[string]any{"id": "n4", "join": "a:7543,b:7543"})
}

func TestCurrentContextLeavesAReplacedNode(t *testing.T) {
	t.Chdir(t.TempDir())
	run(t, "init a b c")
	run(t, "kubeconfig --user u --server https://alias:7443,https://b:7443")
	run(t, "kubeconfig --user u --force")
	servers, _, _ := viewOf(t, "u")
	assert.Equal(t, "alias:7443", servers["cluster"])

	run(t, "init --join d --replace n1")
	assert.Contains(t, program.Messages(t, "kubeconfig", "--user", "admin", "--force"), "--context node-3")
	servers, _, _ = viewOf(t, "admin")
	assert.Equal(t, map[string]string{"cluster": "b:7443", "node-2": "b:7443", "node-3": "c:7443", "node-4": "d:7443"}, servers)
}

func TestOnlyNodeCannotBeReplacedOrJoin(t *testing.T) {
	t.Chdir(t.TempDir())
	run(t, "init a")
	require.NoError(t, os.Remove("a.tar"))
	before := filesHere(t)
	for _, line := range []string{"init --replace n1 b", "pki bundle n1 --join"} {
		_, err := program.Run(t, strings.Fields(line)...)
		assert.ErrorContains(t, err, "n1 is the only node")
	}
	assert.Equal(t, before, filesHere(t))
}

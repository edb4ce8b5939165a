package main

import (
	"bytes"
	"debug/elf"
	"debug/macho"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
)

// skipIfShort leaves out a test that compiles everything with the flags of a release.
func skipIfShort(t *testing.T) {
	if testing.Short() {
		t.Skip("it compiles for minutes")
	}
}

func TestWholeReleaseIsTheSameFromTwoCheckouts(t *testing.T) {
	skipIfShort(t)
	const script = `umask $3; git clone -q "$1" "$2"; TZ=$4 make -C "$2" release PLATFORMS=`
	first, second := t.TempDir(), filepath.Join(t.TempDir(), "another path")
	sh(t, script, gitURL(t), first, "022", "UTC")
	sh(t, script, first, second, "077", "Asia/Tokyo")
	t.Chdir(filepath.Join(first, "dist"))
	t.Log(sh(t, "ls -l . image/*/leasehold"))
	sums := sh(t, "cat SHA256SUMS")
	assert.Len(t, strings.Split(sums, "\n"), 12)
	assert.Equal(t, sums, sh(t, `cat "$1/dist/SHA256SUMS"`, second))

	for arch, machine := range map[string]elf.Machine{"amd64": elf.EM_X86_64, "arm64": elf.EM_AARCH64} {
		binary, err := elf.Open(sh(t, "tar -xzf *_linux_$1.tar.gz; ls *_linux_$1/leasehold", arch))
		require.NoError(t, err)
		defer binary.Close()
		assert.Equal(t, machine, binary.Machine)
		assert.Nil(t, binary.Section(".interp"), "it is static")
		assert.Nil(t, binary.Section(".symtab"), "it is stripped")
		functions, err := binary.Section(".gopclntab").Data()
		require.NoError(t, err)
		assert.False(t, bytes.Contains(functions, []byte("text/template.(*state).evalField")), "a template is executed, so the linker keeps 8 MB of unused methods")
	}
	for arch, cpu := range map[string]macho.Cpu{"amd64": macho.CpuAmd64, "arm64": macho.CpuArm64} {
		binary, err := macho.Open(sh(t, "tar -xzf *_darwin_$1.tar.gz; ls *_darwin_$1/leasehold", arch))
		require.NoError(t, err)
		defer binary.Close()
		assert.Equal(t, cpu, binary.Cpu)
	}
	assert.Contains(t, sh(t, "image/$1/leasehold version", host.arch), "commit "+sh(t, "git rev-parse HEAD")+"\n")
}

// The module's path leads to this repository, and all other modules come from this machine's cache.
func TestGoInstallByModulePathRunsDev(t *testing.T) {
	skipIfShort(t)
	dir := t.TempDir()
	variables := append(buildEnvironment(host), "GOBIN="+dir, "GOMODCACHE="+filepath.Join(dir, "modules"),
		"GOPROXY=file://"+sh(t, "go env GOMODCACHE")+"/cache/download", "GONOPROXY=github.com/leasehold", "GOSUMDB=off",
		"GIT_ALLOW_PROTOCOL=file", "GIT_CONFIG_COUNT=1",
		"GIT_CONFIG_KEY_0=url."+gitURL(t)+".insteadOf", "GIT_CONFIG_VALUE_0=https://github.com/leasehold/leasehold")
	sh(t, `go -C "$1" mod download`, repository)
	_, err := output(dir, variables, "go", "install", "-modcacherw", "github.com/leasehold/leasehold/cmd/leasehold@"+sh(t, "git rev-parse HEAD"))
	require.NoError(t, err)
	runDev(t, dir, nil, filepath.Join(dir, "leasehold"), "dev", "--base-port", fmt.Sprint(devtest.Ports(t)))
}

// The test runs the image's file system, since many machines that can build an image cannot start a container.
func TestImageRunsDevWithoutRoot(t *testing.T) {
	skipIfShort(t)
	sh(t, "podman --version") // .ci/skips lists this test for -short, so a skip here would pass unseen
	inOwnRoot(t, exportImage, func() {
		sh(t, `mkdir -p /image/proc /image/dev; tar -xpf /in/image.tar -C /image; mount --bind /proc /image/proc; mount --rbind /dev /image/dev`)
		assert.Equal(t, "1777\n755\n644", sh(t, "cd /image; stat -c %a tmp etc/ssl/certs etc/ssl/certs/ca-certificates.crt"))
		assert.Greater(t, strings.Count(sh(t, "cat /image/etc/ssl/certs/ca-certificates.crt"), "BEGIN CERTIFICATE"), 50)
		require.NoError(t, syscall.Chroot("/image"))
		require.NoError(t, os.Chdir("/"))
		runDev(t, "/var/lib/leasehold", &syscall.Credential{Uid: 65532, Gid: 65532}, "/leasehold", "dev")
	})
}

// exportImage builds the image in a store of its own, and returns a directory that has its files as image.tar.
func exportImage(t *testing.T) string {
	dir := filepath.Join(devtest.Dir(), "i") // podman limits the length of --runroot
	podman := "podman --storage-driver vfs --events-backend none --root " + dir + "/store --runroot " + dir + "/run --tmpdir " + dir + "/tmp"
	sh(t, `umask 077; git clone -q "$1" "$2/sources"; make -C "$2/sources" image ENGINE="$3" IMAGE=leasehold`, gitURL(t), dir, podman)
	assert.Contains(t, sh(t, podman+" inspect -f '{{.Config.User}} {{.Config.Entrypoint}} {{.Config.WorkingDir}}' localhost/leasehold"),
		"65532:65532 [/leasehold] /var/lib/leasehold")
	sh(t, `tar -cf "$2/image.tar" -C "$($1 image mount localhost/leasehold)" .`, podman, dir)
	return dir
}

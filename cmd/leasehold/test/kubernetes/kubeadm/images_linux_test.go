package kubeadm

import (
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	electorsImageName = "images.test/electors:1"
	// releaseBinary is the path of the program in the context of a release's image.
	releaseBinary = runtime.GOARCH + "/leasehold"
)

type image struct{ name, dockerfile, context string }

// releaseImage is what make image builds.
func releaseImage(name string) image {
	return image{name, filepath.Join(repository, "docs/deploy/Dockerfile"), filepath.Join(repository, "dist/image")}
}

// formerImage has the Dockerfile and the program of a commit. The program is built once, and kept beside those of provide.sh.
func (c *cluster) formerImage(t *testing.T, name, commit string) image {
	sources, context, binary := t.TempDir(), t.TempDir(), filepath.Join(c.programs, "leasehold-"+commit)
	extract(t, commit, sources)
	if _, err := os.Stat(binary); err != nil {
		buildStatic(t, filepath.Join(sources, "cmd/leasehold"), binary)
	}
	local(t, "cp", "-aT", releaseImage(name).context, context)
	local(t, "cp", binary, filepath.Join(context, releaseBinary))
	return image{name, filepath.Join(sources, "docs/deploy/Dockerfile"), context}
}

func (c *cluster) electorsImage(t *testing.T) image {
	context := filepath.Join(c.dir, "electors")
	buildStatic(t, "electors", filepath.Join(context, "electors"))
	return image{electorsImageName, "electors/Dockerfile", context}
}

// build replaces the archive, and uses a store of its own.
func (i image) build(t *testing.T, archive string) {
	require.NoError(t, os.RemoveAll(archive))
	store := t.TempDir()
	local(t, "buildah", "--storage-driver", "vfs", "--root", store+"/root", "--runroot", store+"/run", "build", "--isolation", "chroot",
		"--build-arg", "TARGETARCH="+runtime.GOARCH, "-f", i.dockerfile, "-t", "docker-archive:"+archive+":"+i.name, i.context)
}

// importImage builds an image and imports it on the hosts, unless a kept cluster has it from the same files.
func (c *cluster) importImage(t *testing.T, i image, hosts ...int) {
	hash := sha256.New()
	files := exec.Command("sh", "-ec", `cat "$1"; tar -C "$2" -c --sort name --mtime @0 .`, "sh", i.dockerfile, i.context)
	files.Stdout = hash
	require.NoError(t, files.Run())
	stamp, sum := filepath.Join(c.dir, filepath.Base(i.name)+".sha256"), fmt.Sprintf("%x", hash.Sum(nil))
	if imported, _ := os.ReadFile(stamp); string(imported) == sum {
		return
	}
	require.NoError(t, os.RemoveAll(stamp))
	i.build(t, c.shared("image.tar"))
	for _, host := range hosts {
		c.on(t, host, "ctr -n k8s.io images import image.tar")
	}
	require.NoError(t, os.WriteFile(stamp, []byte(sum), 0o644))
	t.Log("imported", i.name)
}

// extract writes a git tree, COMMIT or COMMIT:PATH, to a directory.
func extract(t *testing.T, tree, dir string) {
	local(t, "bash", "-eo", "pipefail", "-c", `mkdir -p "$3"; git -C "$1" archive "$2" | tar -x -C "$3"`, "bash", repository, tree, dir)
}

// buildStatic uses the settings of a release, and so shares its build cache.
func buildStatic(t *testing.T, dir, binary string) {
	local(t, "env", "CGO_ENABLED=0", "go", "build", "-C", dir, "-trimpath", "-buildvcs=false", "-tags=grpcnotrace", "-ldflags=-s -w", "-o", binary, ".")
}

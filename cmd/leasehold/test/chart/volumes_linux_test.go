package chart

import (
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
)

// files holds contents by their paths, as a Secret does.
type files = map[string][]byte

// mount provides the pod's files, or brings them up to date.
func (p *pod) mount(t *testing.T) {
	p.write(t, "/etc", files{"hosts": p.cluster.hosts(t), "nsswitch.conf": []byte("hosts: files\n")}, 0o644)
	if mount := p.spec.AutomountServiceAccountToken; mount == nil || *mount {
		account := files{"token": []byte(p.spec.ServiceAccountName), "ca.crt": p.cluster.api.authority}
		p.write(t, "/var/run/secrets/kubernetes.io/serviceaccount", account, 0o640)
	}
	for _, mount := range p.spec.Containers[0].VolumeMounts {
		i := slices.IndexFunc(p.spec.Volumes, func(v corev1.Volume) bool { return v.Name == mount.Name })
		require.NotEqual(t, -1, i, "no volume %s", mount.Name)
		switch volume := p.spec.Volumes[i]; {
		case volume.Secret != nil && volume.Secret.Optional != nil:
			p.write(t, mount.MountPath, p.cluster.api.secretIn(namespace, volume.Secret.SecretName), 0o644)
		case volume.Secret != nil:
			p.write(t, mount.MountPath, p.cluster.api.secret(t, volume.Secret.SecretName), 0o644)
		case volume.ConfigMap != nil:
			if volume.ConfigMap.Optional == nil || p.cluster.objects != nil {
				p.write(t, mount.MountPath, p.cluster.configMap(t, volume.ConfigMap.Name), 0o644)
			}
		case volume.Projected != nil:
			p.write(t, mount.MountPath, p.project(t, volume.Projected.Sources), fs.FileMode(*volume.Projected.DefaultMode))
		default:
			p.claim(t, mount.MountPath, volume.PersistentVolumeClaim.ClaimName)
		}
	}
}

func (p *pod) project(t *testing.T, sources []corev1.VolumeProjection) files {
	all := files{}
	for _, source := range sources {
		if source.ConfigMap != nil {
			maps.Copy(all, p.cluster.configMap(t, source.ConfigMap.Name))
			continue
		}
		if source.DownwardAPI != nil {
			for _, item := range source.DownwardAPI.Items {
				all[item.Path] = []byte(p.annotations[strings.Split(item.FieldRef.FieldPath, "'")[1]])
			}
			continue
		}
		if source.Secret.Optional != nil && p.cluster.api.secretIn(namespace, source.Secret.Name) == nil {
			continue
		}
		secret := p.cluster.api.secret(t, source.Secret.Name)
		if source.Secret.Items == nil {
			maps.Copy(all, secret)
		}
		for _, item := range source.Secret.Items {
			all[item.Path] = secret[item.Key]
		}
	}
	return all
}

func (p *pod) write(t *testing.T, dir string, all files, mode fs.FileMode) {
	for name, data := range all {
		path, next := p.place(t, filepath.Join(dir, name)), filepath.Join(p.root, "next")
		require.NoError(t, os.WriteFile(next, data, mode))
		p.share(t, next, mode)
		require.NoError(t, os.Rename(next, path))
	}
}

// claim moves a persistent volume into the pod, or makes a new one there.
func (p *pod) claim(t *testing.T, dir, claim string) {
	path := p.place(t, dir)
	if former, ok := p.cluster.claims[claim]; !ok {
		require.NoError(t, os.MkdirAll(filepath.Join(path, "lost+found"), 0o700))
		p.share(t, path, fs.ModeSetgid|0o775)
	} else if former != path {
		require.NoError(t, os.Rename(former, path))
	}
	p.cluster.claims[claim] = path
}

// place makes the directories above a path in the pod, and returns the path as the test sees it.
func (p *pod) place(t *testing.T, path string) string {
	path = filepath.Join(p.root, path)
	require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
	for dir := filepath.Dir(path); dir != p.root; dir = filepath.Dir(dir) {
		require.NoError(t, os.Chmod(dir, 0o755)) // whatever the umask is
	}
	return path
}

func (p *pod) share(t *testing.T, path string, mode fs.FileMode) {
	require.NoError(t, os.Chown(path, 0, int(*p.spec.SecurityContext.FSGroup)))
	require.NoError(t, os.Chmod(path, mode))
}

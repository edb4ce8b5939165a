package setup

import (
	"archive/tar"
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/yaml"

	"github.com/leasehold/leasehold/cmd/internal/certfile"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
)

func run(t *testing.T, line string) string {
	t.Helper()
	return program.MustRun(t, strings.Fields(line)...)
}

// unpack returns the contents of a bundle by name, and a line with the name, mode and owner of each entry.
func unpack(t *testing.T, path string) (files map[string]string, listing []string) {
	files = map[string]string{}
	for r := tar.NewReader(bytes.NewReader(fileData(t, path))); ; {
		header, err := r.Next()
		if err == io.EOF {
			return files, listing
		}
		require.NoError(t, err)
		data, err := io.ReadAll(r)
		require.NoError(t, err)
		files[header.Name] = string(data)
		listing = append(listing, fmt.Sprintf("%s %o %s", header.Name, header.Mode, header.Uname))
	}
}

func filesHere(t *testing.T) map[string]string {
	files := map[string]string{}
	require.NoError(t, filepath.WalkDir(".", func(path string, entry os.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			files[path] = string(fileData(t, path))
		}
		return err
	}))
	return files
}

func settingsOf(t *testing.T, text string) (settings map[string]any) {
	require.NoError(t, yaml.UnmarshalStrict([]byte(text), &settings))
	return settings
}

// viewOf returns the server of each context of a kubeconfig, its namespace, and its user's groups.
func viewOf(t *testing.T, user string) (servers map[string]string, namespace string, groups []string) {
	file, err := clientcmd.LoadFromFile(user + ".kubeconfig")
	require.NoError(t, err)
	servers, namespace = map[string]string{}, file.Contexts["cluster"].Namespace
	for name, context := range file.Contexts {
		servers[name] = strings.TrimPrefix(file.Clusters[context.Cluster].Server, "https://")
		assert.Equal(t, namespace, context.Namespace)
	}
	return servers, namespace, ca.CertificatesIn(file.AuthInfos[file.Contexts["cluster"].AuthInfo].ClientCertificateData)[0].Subject.Organization
}

func TestBundleHasAHostsFilesAndNoKeyOfAnAuthority(t *testing.T) {
	t.Chdir(t.TempDir())
	run(t, "init host1 host2 host3")
	files, listing := unpack(t, "host1.tar")
	assert.ElementsMatch(t, []string{
		"leasehold/server.key 600 leasehold", "leasehold/peer.key 600 leasehold",
		"leasehold/server.crt 644 root", "leasehold/peer.crt 644 root", "leasehold/ca.crt 644 root", "leasehold/peer-ca.crt 644 root",
		"leasehold/serve.yaml 644 root", "leasehold/rights/ 755 root", "leasehold/revoked.txt 644 root", "leasehold/bundle.json 600 root",
		"leasehold-proxy/ca.crt 644 root", "leasehold-proxy/proxy.env 644 root", "leasehold-proxy/kubeconfig 644 root",
	}, listing)
	for _, secret := range []string{"pki/ca.key", "pki/peer-ca.key", "pki/n2/peer.key"} {
		assert.NotContains(t, string(fileData(t, "host1.tar")), string(fileData(t, secret)))
	}
	for _, secret := range []string{"host1.tar", adminFile, "pki/ca.key"} {
		info, err := os.Stat(secret)
		require.NoError(t, err)
		assert.EqualValues(t, 0o600, info.Mode(), secret)
	}
	packaged := func(name string) string { return string(fileData(t, filepath.Join(packageDir, name))) }
	assert.Equal(t, settingsOf(t, packaged("serve.yaml")+"revocation-file: /etc/leasehold/revoked.txt"), settingsOf(t, files["leasehold/serve.yaml"]))
}

var packageDir, _ = filepath.Abs("../../../../docs/deploy/package")

func TestHostsOfEveryFormReachCertificatesSettingsAndSteps(t *testing.T) {
	t.Chdir(t.TempDir())
	steps := program.MustRun(t, "init", "Host1.Example.ORG.", "10.0.0.2", "FD00:0::3", "[fd00::4]:8443", "null", "--name", "lb:6443", "--dir", "it's mine")
	files, _ := unpack(t, "fd00__4_8443.tar")
	settings := settingsOf(t, files["leasehold/serve.yaml"])
	assert.Equal(t, "https://[fd00::4]:8443", settings["advertise-url"])
	assert.Equal(t, map[string]any{"n1": "host1.example.org:7543", "n2": "10.0.0.2:7543", "n3": "[fd00::3]:7543", "n4": "[fd00::4]:8543", "n5": "null:7543"},
		settings["initial-cluster"])
	assert.Subset(t, certfile.Names(ca.CertificatesIn([]byte(files["leasehold/server.crt"]))[0]), []string{"fd00::4", "lb"})
	assert.Contains(t, files["leasehold-proxy/proxy.env"], "--listen 0.0.0.0:6443 ")
	servers, _, _ := viewOf(t, "admin")
	assert.Equal(t, map[string]string{"cluster": "lb:6443", "node-1": "host1.example.org:7443", "node-2": "10.0.0.2:7443",
		"node-3": "[fd00::3]:7443", "node-4": "[fd00::4]:8443", "node-5": "null:7443"}, servers)

	require.NoError(t, os.Remove("fd00__3.tar"))
	steps += program.MustRun(t, "pki", "bundle", "n3", "--dir", "it's mine")
	words, err := exec.Command("sh", "-ec", `scp() { printf '<%s>' "$@"; }; ssh() { scp "$@"; }; leasehold() { scp "$@"; }`+"\n"+steps).CombinedOutput()
	require.NoError(t, err, "%s", words)
	for _, want := range []string{"<fd00__3.tar><[fd00::3]:>", "<-t><fd00::3>", "--now leasehold leasehold-proxy>", "<--dir><it's mine>"} {
		assert.Contains(t, string(words), want)
	}
}

func TestInitRefusesBadInputAndWritesNothing(t *testing.T) {
	t.Chdir(t.TempDir())
	for line, want := range map[string]string{
		"":                                 "no hosts specified",
		"a b A.":                           "duplicate host a:7443",
		"fd00::1 fd00:0::1":                "duplicate host",
		"10.0.0.1 ::ffff:10.0.0.1":         "duplicate host",
		"a:1000 a:2000":                    "use --no-package",
		"a:1000 a:1100 --no-package":       "also uses PORT+100",
		"localhost 127.0.0.1 --no-package": "duplicate host",
		"a b c --name b:7543":              "--name: b:7543 is used by a node",
		"localhost --name 127.0.0.1:7443":  "is used by a node",
		"a --name https://lb":              "--name",
		"a,b,c":                            "single HOST",
		"@a":                               "invalid SSH user",
		"-- -oX@a":                         "invalid SSH user",
		"$(x)@a":                           "invalid SSH user",
		"root@":                            "must be a DNS name",
		"root@a me@a":                      "duplicate host",
		"a --name root@lb":                 "--name",
		"https://a":                        "single HOST",
		"../a":                             "single HOST",
		"a;b":                              "must be a DNS name",
		"*.a":                              "must be a DNS name",
		"10.0.0.256":                       "must be a DNS name",
		strings.Repeat("a", 64):            "must be a DNS name",
		"0.0.0.0":                          "unicast address",
		"fe80::1%eth0":                     "unicast address",
		"a:0":                              "port",
		"a:65500":                          "port",
		"localhost b c":                    "loopback",
		"a --name b_c":                     "--name",
		"a --dir=":                         "--dir",
		"a --days 0":                       "--days",
		"a --join":                         "pki/cluster.yaml does not exist",
		"a --kubeadm=missing":              "missing/etcd/ca.crt",
		"a --kubeadm --no-package":         "cannot be used with",
		strings.Repeat("a ", 51):           "at most",
	} {
		_, err := program.Run(t, strings.Fields("init "+line)...)
		require.ErrorContains(t, err, want, line)
		left, _ := os.ReadDir(".")
		require.Empty(t, left, line)
	}
}

func TestInitWarnsOfSizesThatWasteANode(t *testing.T) {
	for hosts, warned := range map[string]bool{"a": true, "a b": true, "a b c": false, "a b c d": true, "a b c d e": false} {
		t.Chdir(t.TempDir())
		assert.Equal(t, warned, regexp.MustCompile("fewer than 3 nodes|use an odd number").MatchString(messages(t, "init "+hosts)), hosts)
	}
}

func TestUndoneJoinLetsTheOnlyNodeFoundTheClusterAgain(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, command := range []string{"init a", "init --join b", "init --remove b"} {
		run(t, command)
	}
	require.NoError(t, os.Remove("a.tar"))
	run(t, "pki bundle n1")
	files, _ := unpack(t, "a.tar")
	assert.NotContains(t, settingsOf(t, files["leasehold/serve.yaml"]), "join")
}

func TestInitNeverReplacesAFileOrSharesAuthoritiesBetweenClusters(t *testing.T) {
	t.Chdir(t.TempDir())
	run(t, "pki init")
	authority := fileData(t, "pki/ca.key")
	run(t, "init a b c")
	assert.Equal(t, authority, fileData(t, "pki/ca.key"))
	run(t, "pki init --dir byhand")
	run(t, "pki node --dir byhand --id first --name x")
	before := filesHere(t)
	for line, want := range map[string]string{
		"a b c": "already belongs to a cluster", "d e f": "already belongs to a cluster", "d --dir byhand": "already belongs to a cluster",
		"d --dir second": "admin.kubeconfig", "a --join": "use --replace n1", "a:8443 --join": "use --replace n1",
		"d --replace n9": "which lists n1 (a:7443), n2", "d --replace=": "exactly one node", "d e --replace n1": "and one host", "b --replace n1": "already node n2",
	} {
		_, err := program.Run(t, strings.Fields("init "+line)...)
		require.ErrorContains(t, err, want)
		assert.Equal(t, before, filesHere(t), line)
	}
}

func TestInitThatFailedHalfWayCanBeRunAgain(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.Mkdir("pki", 0o700))
	require.NoError(t, os.WriteFile("pki/n3", nil, 0o600))
	_, err := program.Run(t, "init", "a", "b", "c")
	require.ErrorContains(t, err, "n3")
	require.NoError(t, os.Remove("pki/n3"))
	assert.NoError(t, os.Remove("pki"), "nothing is left in it")
	assert.Empty(t, filesHere(t))
	run(t, "init a b c")
}

func TestNoServiceIsStartedAtAPortThatItCannotOpen(t *testing.T) {
	for name, started := range map[string]bool{"lb": true, "lb:1024": true, "lb:443": false, "lb:7443": false} {
		t.Chdir(t.TempDir())
		run(t, "init a b c --name "+name)
		require.NoError(t, os.Remove("a.tar"))
		assert.Equal(t, started, strings.Contains(run(t, "pki bundle n1"), "leasehold-proxy"), name)
	}
	assert.Contains(t, program.Messages(t, "init", "--join", "d:443"), "CAP_NET_BIND_SERVICE")
}

func TestRenewedKubeconfigFollowsAReplacedNode(t *testing.T) {
	t.Chdir(t.TempDir())
	run(t, "init a b c")
	noted := strings.Replace(string(fileData(t, "pki/cluster.yaml")), "- api: b:7443\n  id: n2\n", "", 1)
	require.NoError(t, os.WriteFile("pki/cluster.yaml", []byte(noted), 0o600))
	run(t, "init --join d")
	switched := strings.Replace(string(fileData(t, adminFile)), "current-context: cluster", "current-context: node-3", 1)
	require.NoError(t, os.WriteFile(adminFile, []byte(switched), 0o600))
	run(t, "kubeconfig --user admin --force")
	servers, _, _ := viewOf(t, "admin")
	assert.Equal(t, map[string]string{"cluster": "a:7443", "node-1": "a:7443", "node-3": "c:7443", "node-4": "d:7443"}, servers)
}

func TestLaterCommandsGoOnFromInit(t *testing.T) {
	t.Chdir(t.TempDir())
	run(t, "init a b c --name lb")
	assert.Contains(t, program.Messages(t, "pki", "node", "--id", "n2", "--force"), "b, lb")
	run(t, "pki node --id n4 --name byhand")
	run(t, "init --join d")
	files, _ := unpack(t, "d.tar")
	assert.Subset(t, settingsOf(t, files["leasehold/serve.yaml"]), map[string]any{"id": "n5", "join": "a:7543,b:7543,c:7543"})
	assert.Subset(t, settingsOf(t, files["leasehold/serve.yaml"])["initial-cluster"], map[string]any{"n5": "d:7543"})
	assert.NotContains(t, settingsOf(t, files["leasehold/serve.yaml"]), "peer-advertise", "a clone would inherit it")
	assert.Equal(t, string(fileData(t, "pki/peer-ca.crt")), files["leasehold/peer-ca.crt"])
	run(t, "kubeconfig --user admin --force")
	servers, _, groups := viewOf(t, "admin")
	assert.Subset(t, servers, map[string]string{"cluster": "lb:7493", "node-5": "d:7443"})
	assert.Equal(t, []string{"system:masters"}, groups)
}

func TestKubeadmBundleOpensAnEtcdPortThatEtcdsAuthoritySigns(t *testing.T) {
	for _, signer := range []string{"k/etcd/ca.crt", "pki/ca.crt"} {
		t.Chdir(t.TempDir())
		run(t, "pki init --dir k/etcd")
		run(t, "pki user --dir k/etcd --user apiserver")
		etcdKey := fileData(t, "k/etcd/ca.key")
		if signer == "pki/ca.crt" {
			require.NoError(t, os.Remove("k/etcd/ca.key"))
		}
		run(t, "init a b c --kubeadm=k")
		handshake(t, ca.KeyPairAt("pki/etcd-n2/server"), signer, ca.KeyPairAt("k/etcd/users/apiserver"), "pki/etcd-n2/ca.crt", "127.0.0.1")
		files, _ := unpack(t, "b.tar")
		assert.Equal(t, string(fileData(t, "pki/etcd-n2/server.key")), files["leasehold/etcd/server.key"])
		assert.Equal(t, "https://127.0.0.1:2379,https://a:2379,https://b:2379,https://c:2379", settingsOf(t, files["leasehold/serve.yaml"])["move-etcd-endpoints"])
		assert.NotContains(t, string(fileData(t, "b.tar")), string(etcdKey))
	}
}

func TestKubeconfigOfALockHasItsRightsItsNamespaceAndAllNodes(t *testing.T) {
	t.Chdir(t.TempDir())
	run(t, "init a b c")
	for _, step := range []struct{ flags, namespace, groups string }{
		{"--lock one --group team", "default", "team system:leasehold:lock:default:one"},
		{"--force --lock two,three", "default", "system:leasehold:lock:default:two system:leasehold:lock:default:three"},
		{"--lock dev/five", "dev", "system:leasehold:lock:dev:five"},
		{"--force --lock prod/six,seven", "dev", "system:leasehold:lock:prod:six system:leasehold:lock:dev:seven"},
		{"--lock prod/eight -n prod", "prod", "system:leasehold:lock:prod:eight"},
		{"--force --lock four", "prod", "system:leasehold:lock:prod:four"},
	} {
		if !strings.Contains(step.flags, "--force") {
			run(t, "pki revoke --user u --force")
			require.NoError(t, os.RemoveAll("u.kubeconfig"))
		}
		run(t, "kubeconfig --user u "+step.flags)
		servers, namespace, groups := viewOf(t, "u")
		assert.Equal(t, map[string]string{"cluster": "a:7443", "node-1": "a:7443", "node-2": "b:7443", "node-3": "c:7443"}, servers)
		assert.Equal(t, step.namespace, namespace)
		assert.ElementsMatch(t, strings.Fields(step.groups), groups)
	}
	for _, flags := range []string{"--lock=", "--lock a:b", "--lock prod/a -n dev", "--lock *", "--lock a -n a:b"} {
		_, err := program.Run(t, strings.Fields("kubeconfig --user v "+flags)...)
		assert.Error(t, err, flags)
	}
	_, err := program.Run(t, "kubeconfig", "--user", "v", "--lock", "Nightly_Backup")
	assert.ErrorContains(t, err, `try "nightly-backup"`)
	assert.Contains(t, program.Messages(t, "kubeconfig", "--user", "v"), "403")
}

func TestKubeconfigGetsNoNodesOfAnotherCluster(t *testing.T) {
	t.Chdir(t.TempDir())
	run(t, "init a b c")
	for server, contexts := range map[string]int{"b:7443": 4, "127.0.0.1:7493": 4, "elsewhere:7443": 1} {
		run(t, "kubeconfig --user u --lock default/job --force --server https://"+server)
		servers, _, _ := viewOf(t, "u")
		assert.Len(t, servers, contexts, server)
		assert.Equal(t, server, servers["cluster"])
	}
	run(t, "kubeconfig --user u --lock default/job --force --server https://127.0.0.1:7493,https://elsewhere:7443")
	run(t, "kubeconfig --user u --lock default/job --force")
	servers, _, _ := viewOf(t, "u")
	assert.Equal(t, map[string]string{"cluster": "127.0.0.1:7493", "node-1": "127.0.0.1:7493", "node-2": "elsewhere:7443"}, servers)
}

func TestNotedClusterIsReadAsEditorsSaveIt(t *testing.T) {
	t.Chdir(t.TempDir())
	run(t, "init a b c")
	noted := string(fileData(t, "pki/cluster.yaml"))
	for text, good := range map[string]bool{"\ufeff" + strings.ReplaceAll(noted, "\n", "\r\n"): true, "": false, noted + "nods: []": false, "nodes: [{id: n1}]": false} {
		require.NoError(t, os.WriteFile("pki/cluster.yaml", []byte(text), 0o600))
		_, err := program.Run(t, "kubeconfig", "--user", "u", "--lock", "default/job", "--force")
		assert.Equal(t, good, err == nil, "%q: %v", text, err)
	}
}

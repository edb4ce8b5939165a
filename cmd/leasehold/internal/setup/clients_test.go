package setup

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
)

func messages(t *testing.T, line string) string {
	t.Helper()
	return program.Messages(t, strings.Fields(line)...)
}

func TestEveryRefreshOfAMovedKubeconfigKeepsItsNamespaceGroupsAndProxy(t *testing.T) {
	t.Chdir(t.TempDir())
	run(t, "init a b c")
	run(t, "kubeconfig --user job --lock job --group team -n prod --local-proxy")
	for _, command := range []string{"kubeconfig --user job --lock job --group team --force", "pki rotate start --force", "pki rotate switch --force"} {
		require.NoError(t, os.Remove("job.kubeconfig"))
		require.NoError(t, os.Remove("job-proxy.tar"))
		run(t, command)
		servers, namespace, groups := viewOf(t, "job")
		nodes, _, _ := viewOf(t, "admin")
		nodes["cluster"] = "127.0.0.1:7493"
		assert.Equal(t, nodes, servers, command)
		assert.Equal(t, "prod", namespace, command)
		assert.ElementsMatch(t, []string{"team", "system:leasehold:lock:prod:job"}, groups, command)
		files, _ := unpack(t, "job-proxy.tar")
		assert.Contains(t, files["leasehold-proxy/kubeconfig"], "https://c:7443", command)
	}
	run(t, "init --join d")
	files, _ := unpack(t, "job-proxy.tar")
	assert.Contains(t, files["leasehold-proxy/kubeconfig"], "https://d:7443")
}

func TestMovedKubeconfigIsRecreatedWhileANodeResponds(t *testing.T) {
	withStandIn(t, 3, func(t *testing.T, n *standIn) {
		run(t, "kubeconfig --user job --lock job --group team -n prod --local-proxy")
		for _, command := range []string{"kubeconfig --user job --force", "pki renew --clients", "init --remove n3"} {
			n.deliver()
			if command == "pki renew --clients" {
				age(t, "pki", "job.kubeconfig", 5)
				n.deliver()
			}
			require.NoError(t, os.Remove("job.kubeconfig"))
			run(t, command)
			servers, namespace, groups := viewOf(t, "job")
			nodes, _, _ := viewOf(t, "admin")
			nodes["cluster"] = "127.0.0.1:7493"
			assert.Equal(t, nodes, servers, command)
			assert.Equal(t, "prod", namespace, command)
			assert.ElementsMatch(t, []string{"team", "system:leasehold:lock:prod:job"}, groups, command)
		}
	})
}

func TestRenewalFindsTheRecordOfAnotherPath(t *testing.T) {
	respondingNode(t)
	run(t, "kubeconfig --user job --lock job -n prod --out elsewhere")
	require.NoError(t, os.Remove("elsewhere"))
	assert.Contains(t, messages(t, "kubeconfig --user job --lock job --force"), `the previously issued elsewhere had the namespace "prod"`)
	_, namespace, _ := viewOf(t, "job")
	assert.Equal(t, "prod", namespace)

	run(t, "kubeconfig --user two --group system:masters -n staging --out staging")
	run(t, "kubeconfig --user two --lock job -n prod --out prod")
	assert.Equal(t, []string{"system:leasehold:lock:prod:job"}, certificateAt(t, "prod").Subject.Organization)
	for _, flags := range []string{"--lock prod/job", "-n prod"} {
		_, err := program.Run(t, strings.Fields("kubeconfig --user two --force "+flags)...)
		assert.ErrorContains(t, err, "select the file to renew with --out")
	}

	run(t, "kubeconfig --user aliases --server https://x,https://y")
	require.NoError(t, os.Remove("aliases.kubeconfig"))
	run(t, "kubeconfig --user aliases --force")
	servers, _, _ := viewOf(t, "aliases")
	assert.Equal(t, map[string]string{"cluster": "x", "node-1": "x", "node-2": "y"}, servers)

	run(t, "pki user --user pem --group sre")
	require.NoError(t, os.RemoveAll("pki/users"))
	run(t, "pki user --user pem --force")
	assert.Equal(t, []string{"sre"}, certificateAt(t, "pki/users/pem.crt").Subject.Organization)
}

func TestRevokedClientGetsAccessAgainOnlyIfItsGroupsAreNamed(t *testing.T) {
	for _, c := range []struct {
		target string
		moved  bool
	}{{"--user alice", false}, {"alice.kubeconfig", false}, {"alice.kubeconfig", true}} {
		t.Chdir(t.TempDir())
		run(t, "init a b c")
		run(t, "kubeconfig --user alice --group system:masters")
		first := ca.IssuedAt("alice.kubeconfig")[0].Fingerprint()
		age(t, "pki", "alice.kubeconfig", 5)
		run(t, "pki revoke "+c.target+" "+first)
		if c.moved {
			require.NoError(t, os.Remove("alice.kubeconfig"))
		}
		before := filesHere(t)["alice.kubeconfig"]
		_, err := program.Run(t, "kubeconfig", "--user", "alice", "--force")
		assert.ErrorContains(t, err, `the certificate of user "alice" is revoked`)
		for _, command := range []string{"pki renew --clients", "init --join d", "pki rotate start --force", "pki rotate switch --force"} {
			run(t, command)
		}
		assert.Equal(t, before, filesHere(t)["alice.kubeconfig"])

		assert.Contains(t, messages(t, "kubeconfig --user alice --lock job --force"), "gives that user access again")
		_, _, groups := viewOf(t, "alice")
		assert.Equal(t, []string{"system:leasehold:lock:default:job"}, groups)
	}
}

func TestRotationIssuesNoCertificateUnlessANodeConfirmsTheRevocations(t *testing.T) {
	t.Chdir(t.TempDir())
	run(t, "init a b c")
	require.NoError(t, os.Remove(adminFile))
	before := filesHere(t)
	_, err := program.Run(t, "pki", "rotate", "start")
	assert.ErrorContains(t, err, "no node could confirm that pki/revoked.txt is up to date")
	assert.Equal(t, before, filesHere(t))
}

func TestChangeOfTheMembersListsTheFilesWhoseServersChange(t *testing.T) {
	t.Chdir(t.TempDir())
	run(t, "init a b c")
	run(t, "kubeconfig --user early --lock job")
	run(t, "kubeconfig --user foreign --server https://elsewhere")
	run(t, "pki user --user pem")
	names := func(pattern, out string) (found []string) {
		for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(out, -1) {
			found = append(found, match[1])
		}
		return found
	}
	const listed = `copy (\w+)\S* `
	assert.Equal(t, []string{"admin", "early"}, names(listed, messages(t, "init --join d e")))
	run(t, "kubeconfig --user late --lock job")
	run(t, "init --remove n1")
	out := messages(t, "init --remove n2")
	assert.Equal(t, []string{"admin", "early", "late"}, names(listed, out))
	assert.Contains(t, out, "marked node n2 (on b) as retired")
	assert.NotContains(t, out, "wrote")
	servers, _, _ := viewOf(t, "early")
	assert.Equal(t, map[string]string{"cluster": "c:7443", "node-3": "c:7443", "node-4": "d:7443", "node-5": "e:7443"}, servers)
	assert.Empty(t, names(listed, messages(t, "init --replace d d")), "the new node has the same name")
}

func TestChangeOfTheMembersKeepsTheUsersEditsOfAKubeconfig(t *testing.T) {
	t.Chdir(t.TempDir())
	run(t, "init a b c")
	file, err := clientcmd.LoadFromFile(adminFile)
	require.NoError(t, err)
	file.Clusters[file.Contexts["cluster"].Cluster].ProxyURL = "socks5://localhost:1080"
	file.CurrentContext, file.Contexts["node-3"].Namespace = "node-3", "prod"
	file.Clusters["other"], file.Contexts["other"] = &api.Cluster{Server: "https://other"}, &api.Context{Cluster: "other", AuthInfo: file.Contexts["cluster"].AuthInfo}
	require.NoError(t, clientcmd.WriteToFile(*file, adminFile))
	cert := certificateAt(t, adminFile)

	run(t, "init --join d --replace c")
	file, err = clientcmd.LoadFromFile(adminFile)
	require.NoError(t, err)
	assert.Equal(t, []string{"socks5://localhost:1080", "https://other", "prod"},
		[]string{file.Clusters[file.Contexts["node-4"].Cluster].ProxyURL, file.Clusters["other"].Server, file.Contexts[file.CurrentContext].Namespace})
	assert.NotContains(t, file.Contexts, "node-3")
	assert.Equal(t, cert, certificateAt(t, adminFile))
	_, err = program.Run(t, "init", "--join", "d", "--replace", "c")
	assert.ErrorContains(t, err, `"n3" is already marked as retired`)
}

func TestRotationRejectsCAsThatAreInUse(t *testing.T) {
	t.Chdir(t.TempDir())
	run(t, "init a")
	const start = "pki rotate start --force"
	refuses(t, start+" --ca-cert pki/ca.crt --ca-key pki/ca.key", "must differ from the current CA in both key and subject")
	refuses(t, start+" --ca-cert pki/peer-ca.crt --ca-key pki/peer-ca.key", "could impersonate each other")
	run(t, start)
	ownAuthority(t, ".")
	refuses(t, start+" --ca-cert own.crt --ca-key own.key", "its new CAs cannot be changed")
}

func TestOnlyAValidCertificateOfThisClusterWithItsKeyGetsASuccessor(t *testing.T) {
	t.Chdir(t.TempDir())
	run(t, "init a b c")
	for _, user := range []string{"expired", "gone", "taken"} {
		run(t, "kubeconfig --user "+user)
	}
	age(t, "pki", "expired.kubeconfig", -1)
	age(t, "pki", "gone.kubeconfig", -1)
	require.NoError(t, os.Remove("gone.kubeconfig"))
	run(t, "pki user --user revoked")
	run(t, "pki revoke --user revoked")
	revoked := certificateAt(t, "pki/users/revoked.crt")
	run(t, "pki init --dir other")
	run(t, "kubeconfig --dir other --user foreign --server https://a:7443,https://b:7443")
	require.NoError(t, os.Rename("foreign.kubeconfig", "taken.kubeconfig"))
	file, err := clientcmd.LoadFromFile(adminFile)
	require.NoError(t, err)
	file.AuthInfos[file.Contexts["cluster"].AuthInfo].ClientKeyData = fileData(t, "other/ca.key")
	require.NoError(t, clientcmd.WriteToFile(*file, "keyless.kubeconfig"))
	foreign, expired, keyless := fileData(t, "taken.kubeconfig"), certificateAt(t, "expired.kubeconfig"), certificateAt(t, adminFile)

	for _, command := range []string{"init --join d", "pki rotate start --force", "pki rotate switch --force"} {
		run(t, command)
	}
	assert.Equal(t, string(foreign), string(fileData(t, "taken.kubeconfig")))
	assert.True(t, expired.Equal(certificateAt(t, "expired.kubeconfig")))
	assert.True(t, keyless.Equal(certificateAt(t, "keyless.kubeconfig")))
	assert.True(t, revoked.Equal(certificateAt(t, "pki/users/revoked.crt")))
	assert.NoFileExists(t, "gone.kubeconfig")
}

package setup

import (
	"os"
	"regexp"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/leasehold/leasehold/cmd/internal/revocation"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
)

// issued runs a command, and returns the certificate that a file has afterwards.
func issued(t *testing.T, path, line string) ca.Record {
	t.Helper()
	run(t, line)
	found := ca.IssuedAt(path)
	require.Len(t, found, 1)
	return found[0]
}

func isRevoked(t *testing.T, r ca.Record) bool {
	list, err := revocation.Parse([]byte(revocation.Header + filesHere(t)["pki/revoked.txt"]))
	require.NoError(t, err)
	return r.Revoked(list)
}

func TestMovedFileCountsAsExisting(t *testing.T) {
	respondingNode(t)
	run(t, "kubeconfig --user web --lock web -n prod")
	run(t, "pki user --user pem")
	require.NoError(t, os.Remove("web.kubeconfig"))
	require.NoError(t, os.RemoveAll("pki/users"))
	refuses(t, "kubeconfig --user web --lock web -n stage", "was already issued")
	refuses(t, "kubeconfig --user other --out ./web.kubeconfig", "was already issued")
	refuses(t, "pki user --user pem", "was already issued")
	refuses(t, "kubeconfig --user web --lock web -n stage --force", `was issued for the namespace "prod"`)
	refuses(t, "kubeconfig --user web --lock stage/web --force", `was issued for the namespace "prod"`)
	run(t, "pki revoke --user web")
	run(t, "kubeconfig --user web --lock web -n stage")
}

func TestNamespaceIsNeverGuessed(t *testing.T) {
	respondingNode(t)
	run(t, "kubeconfig --user job --lock job -n prod")
	run(t, "kubeconfig --user job --lock job -n default --out newer")
	refuses(t, "kubeconfig --user job --lock job --out second", "specify the namespace with -n")
	refuses(t, "kubeconfig --user new --lock job --force", "specify the namespace with -n")
	refuses(t, "kubeconfig --user job --force -n stage", `was issued for the namespace "prod"`)
	run(t, "kubeconfig --user job --lock prod/job --out second")
}

func TestClientsOfTwoNamespacesWithOnePathDoNotGetTheSameFile(t *testing.T) {
	respondingNode(t)
	run(t, "kubeconfig --user web --lock web -n prod")
	run(t, "kubeconfig --user web --lock web -n stage --out stage")
	require.NoError(t, os.Rename("stage", "web.kubeconfig"))
	age(t, "pki", "web.kubeconfig", 5)
	require.NoError(t, os.Remove("web.kubeconfig"))
	refuses(t, "kubeconfig --user web --force", `was issued for the namespace "prod"`)
	assert.Contains(t, messages(t, "pki renew --clients"), `also had web.kubeconfig for the namespace "prod"`)
	assert.NoFileExists(t, "web.kubeconfig")
}

func TestNarrowingRevokesEveryEarlierCertificateOfTheFile(t *testing.T) {
	respondingNode(t)
	first := issued(t, "first", "kubeconfig --user job --group system:masters --out first")
	require.NoError(t, os.Remove("first"))
	refuses(t, "kubeconfig --user job --lock job --force", "select the file to renew with --out")
	second := issued(t, "job.kubeconfig", "kubeconfig --user job --force")
	third := issued(t, "job.kubeconfig", "kubeconfig --user job --force")
	separate := issued(t, "separate", "kubeconfig --user job --group system:masters --out separate")
	require.False(t, isRevoked(t, first))
	require.NoError(t, os.Rename("job.kubeconfig", "renamed"))

	out := messages(t, "kubeconfig --user job --lock job -n prod --force --out renamed")
	assert.Regexp(t, `(?s)revoked the earlier certificate.*leasehold config deliver`, out)
	narrow := ca.IssuedAt("renamed")[0]
	assert.Equal(t, []string{"system:leasehold:lock:prod:job"}, narrow.Groups())
	for _, r := range []ca.Record{first, second, third} {
		assert.True(t, isRevoked(t, r), r.File)
	}
	assert.False(t, isRevoked(t, separate))

	wide := issued(t, "renamed", "kubeconfig --user job --lock job,more --force --out renamed")
	assert.False(t, isRevoked(t, narrow))
	assert.Equal(t, "renamed\n", run(t, "kubeconfig --user job --lock job --force --out renamed"))
	assert.True(t, isRevoked(t, wide))
	assert.False(t, isRevoked(t, narrow))

	pair := issued(t, "pki/users/pem.crt", "pki user --user pem --group a --group b")
	run(t, "pki user --user pem --group a --force")
	assert.True(t, isRevoked(t, pair))
}

func TestNarrowingDoesNotLockOutTheAdministrator(t *testing.T) {
	respondingNode(t)
	run(t, "kubeconfig --user alice --group system:masters")
	refuses(t, "kubeconfig --user admin --lock job --force", "would lose the group system:masters")
	require.NoError(t, os.Remove(adminFile))
	run(t, "pki revoke --user admin")
	refuses(t, "kubeconfig --user alice --lock job --force", "would lose the group system:masters")
}

func TestRevokingAFileFailsIfACopyMayHaveAnotherCertificate(t *testing.T) {
	respondingNode(t)
	first := issued(t, "laptop.kubeconfig", "kubeconfig --user laptop --lock job")
	run(t, "kubeconfig --user laptop --lock job,more --force")
	run(t, "kubeconfig --user laptop --group other --out separate")
	refuses(t, "pki revoke laptop.kubeconfig", "specify --user laptop")
	run(t, "pki revoke separate")
	run(t, "pki revoke laptop.kubeconfig "+first.Fingerprint())
}

func TestOnlyTheAdministratorIsRenewedWhileNoNodeResponds(t *testing.T) {
	t.Chdir(t.TempDir())
	run(t, "init a b c")
	run(t, "kubeconfig --user present --lock job")
	run(t, "kubeconfig --user moved --lock job")
	run(t, "pki user --user pem")
	age(t, "pki", "present.kubeconfig", 5)
	require.NoError(t, os.Remove("moved.kubeconfig"))
	for _, line := range []string{"kubeconfig --user moved --force", "pki user --user pem --force", "pki renew --clients"} {
		refuses(t, line, "no node could confirm")
	}
	assert.Contains(t, run(t, "pki renew --clients --dry-run"), "present.kubeconfig")
	for _, line := range []string{"kubeconfig --user admin --force", "pki renew"} {
		before := certificateAt(t, adminFile)
		assert.False(t, before.Equal(issued(t, adminFile, line).Chain[0]), line)
	}

	assert.Contains(t, messages(t, "init --join d"), `moved.kubeconfig of user "moved" is missing, and was not re-created`)
	assert.NoFileExists(t, "moved.kubeconfig")
	assert.Contains(t, string(fileData(t, "present.kubeconfig")), "https://d:7443")
	run(t, "kubeconfig --user moved --lock job --force")
	run(t, "pki user --user pem --group system:authenticated --force")
}

func TestFilesOfAnotherClusterWithTheSameCAStayUntouched(t *testing.T) {
	t.Chdir(t.TempDir())
	run(t, "init a b c")
	require.NoError(t, os.Rename(adminFile, "ours"))
	const other = " --dir other --ca-cert pki/ca.crt --ca-key pki/ca.key"
	run(t, "init d e f"+other)
	run(t, "kubeconfig --user foreign --lock job"+other)
	age(t, "pki", "ours", 5)
	theirs := fileData(t, adminFile)
	foreign := fileData(t, "foreign.kubeconfig")

	merged, err := (&clientcmd.ClientConfigLoadingRules{Precedence: []string{"ours", "foreign.kubeconfig"}}).Load()
	require.NoError(t, err)
	require.NoError(t, clientcmd.WriteToFile(*merged, "merged.kubeconfig"))

	refuses(t, "kubeconfig --user admin --force", "belongs to another cluster")
	refuses(t, "pki revoke foreign.kubeconfig", "belongs to another cluster")
	for _, line := range []string{"pki renew", "pki rotate start --force", "pki rotate switch --force", "pki revoke --user admin", "init --join g"} {
		run(t, line)
		assert.Equal(t, theirs, fileData(t, adminFile), line)
		assert.Equal(t, foreign, fileData(t, "foreign.kubeconfig"), line)
		assert.NotContains(t, run(t, "pki list"), "foreign", line)
	}
	assert.Contains(t, string(fileData(t, "merged.kubeconfig")), regexp.MustCompile(`client-certificate-data: \S+`).FindString(string(foreign)))
}

func TestRecreatedFileWithOtherServerNamesTrustsTheNewCA(t *testing.T) {
	respondingNode(t)
	run(t, "kubeconfig --user job --server https://alias")
	require.NoError(t, os.Remove("job.kubeconfig"))
	run(t, "pki rotate start --force")
	file, err := clientcmd.LoadFromFile("job.kubeconfig")
	require.NoError(t, err)
	assert.Len(t, ca.CertificatesIn(file.Clusters[file.Contexts["cluster"].Cluster].CertificateAuthorityData), 2)
}

func TestRewritesGiveTheEntriesOfOldKubeconfigsASuffix(t *testing.T) {
	t.Chdir(t.TempDir())
	run(t, "init a b c")
	suffix := regexp.MustCompile(`-[0-9a-f]{8}\n`)
	original := suffix.FindString(string(fileData(t, adminFile)))
	for _, line := range []string{"kubeconfig --user admin --force", "pki renew", "init --join d"} {
		require.NoError(t, os.WriteFile(adminFile, suffix.ReplaceAll(fileData(t, adminFile), []byte("\n")), 0o600))
		run(t, line)
		file, err := clientcmd.LoadFromFile(adminFile)
		require.NoError(t, err)
		for name, context := range file.Contexts {
			assert.Regexp(t, "^"+name+`-\w{8}$`, context.Cluster, line)
			assert.Regexp(t, `^admin-\w{8}$`, context.AuthInfo, line)
		}
		assert.Len(t, file.Clusters, len(file.Contexts), line)
		assert.Equal(t, line != "init --join d", original == suffix.FindString(string(fileData(t, adminFile))), line)
	}
}

func TestKeyIsNotWrittenToAFileNamedDash(t *testing.T) {
	respondingNode(t)
	refuses(t, "kubeconfig --user job --out -", "--out must name a file")
	refuses(t, "pki user --user job --out -", "--out must name a file")
}

func TestCertificateIsNotIssuedWithoutItsRecord(t *testing.T) {
	respondingNode(t)
	require.NoError(t, os.RemoveAll("pki/issued"))
	require.NoError(t, os.WriteFile("pki/issued", nil, 0o600))
	refuses(t, "kubeconfig --user job", "pki/issued")
}

func TestMissingFileIsNotRecreatedInTheDirectoryOfAnotherCluster(t *testing.T) {
	respondingNode(t)
	run(t, "kubeconfig --user web --lock web")
	require.NoError(t, os.Remove("web.kubeconfig"))
	require.NoError(t, os.Mkdir("other", 0o700))
	t.Chdir("other")
	run(t, "init --dir ../pki --join 127.0.0.1:1")
	assert.NoFileExists(t, "web.kubeconfig")
	assert.FileExists(t, "../web.kubeconfig")
}

func TestCorrectedLockTakesBackOnlyTheRevocationThatItsTypoPrepared(t *testing.T) {
	respondingNode(t)
	run(t, "kubeconfig --user job --lock job")
	first := revocation.Fingerprint(certificateAt(t, "job.kubeconfig"))
	assert.Contains(t, messages(t, "kubeconfig --user job --lock jbo --force"), "the new one lacks system:leasehold:lock:default:job")
	typo := revocation.Fingerprint(certificateAt(t, "job.kubeconfig"))
	run(t, "kubeconfig --user job --lock job --force")
	assert.NotContains(t, string(fileData(t, "pki/revoked.txt")), first)
	assert.Contains(t, string(fileData(t, "pki/revoked.txt")), typo)

	run(t, "pki revoke "+typo)
	run(t, "kubeconfig --user job --lock job --lock jbo --force")
	assert.Contains(t, string(fileData(t, "pki/revoked.txt")), typo)
}

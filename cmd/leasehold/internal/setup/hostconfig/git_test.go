package hostconfig

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster/clustertest/skip"
	"github.com/leasehold/leasehold/cmd/internal/testkit/manual"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/bundle"
)

var settingsPage, _ = filepath.Abs("../../../../../docs/operations/settings.md")

// inGit puts the directory into git, as the manual says.
func (s site) inGit() site {
	s.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	for _, name := range []string{"GIT_AUTHOR_NAME", "GIT_AUTHOR_EMAIL", "GIT_COMMITTER_NAME", "GIT_COMMITTER_EMAIL"} {
		s.Setenv(name, "test")
	}
	s.sh(manual.Read(s, settingsPage).Section("Keep pki in git").Code("sh", ""))
	return s
}

func (s site) commit(dir, message string) {
	s.sh(`git -C "$0" add --all; git -C "$0" commit --quiet --message "$1"`, dir, message)
}

// inJob returns a script that runs commands in an empty directory, with the URL of a repository.
func inJob(repository, commands string) string {
	return `export REPOSITORY=file://$PWD/` + repository + `; rm -rf job; mkdir job; cd job; ln -s ../a ../b ../c .; export KUBECONFIG=$PWD/../admin.kubeconfig` + "\n" + commands
}

func TestShallowJobDeliversChangesButUndoesNoneThatWereNotPushed(t *testing.T) {
	skip.Slow(t)
	const commands = `git clone --quiet --depth 1 "$REPOSITORY" pki; leasehold config deliver 2>&1 && echo delivered || :`
	job := inJob("colleague", commands)
	for _, committed := range []bool{true, false} {
		s := newConnectedSite(t).inGit()
		s.sh("git clone --quiet pki colleague")
		change := func(user string) {
			s.add("colleague/config/rights/"+user+".yaml", binding(user))
			s.Setenv("GIT_COMMITTER_DATE", "2099-01-01T00:00:00Z")
			s.commit("colleague", user)
		}
		s.delivery(0)
		change("one")
		change("two")
		assert.Contains(t, s.sh(job), "delivered\n")

		s.sh("git -C pki pull --quiet ../colleague")
		s.add("pki/config/rights/unpushed.yaml", binding("unpushed"))
		if s.Setenv("GIT_COMMITTER_DATE", "2020-01-01T00:00:00Z"); committed {
			s.commit("pki", "unpushed")
		}
		s.delivery(0)
		change("three")
		assert.Regexp(t, "REJECTED: the installed bundle .*\n.*push", s.sh(job))
		assert.FileExists(t, "a/etc/leasehold/rights/unpushed.yaml")

		if !committed {
			s.commit("pki", "unpushed")
		}
		s.sh("git -C colleague pull --quiet --rebase ../pki")
		assert.Contains(t, s.sh(job), "delivered\n")
		assert.Equal(t, "one.yaml\nthree.yaml\ntwo.yaml\nunpushed.yaml\n", s.sh("ls c/etc/leasehold/rights"))

		change("four")
		out := s.sh(inJob("colleague", strings.Replace(commands, "pki; ", "pki; git -C pki remote set-url origin gone; exec 2>&1; ", 1)))
		assert.Contains(t, out, "`git fetch` failed")
		assert.NoFileExists(t, "c/etc/leasehold/rights/four.yaml")
	}
}

func TestRecordedUncommittedDeliveryIsStillProtected(t *testing.T) {
	skip.Slow(t)
	data, err := os.ReadFile(filepath.Join(sites, "uncommitted.json"))
	require.NoError(t, err)
	installed, err := bundle.ParseManifest(data)
	require.NoError(t, err)
	next := bundle.Manifest{Git: &bundle.Git{Commits: append([]string{"later"}, installed.Git.Commits...)}}
	assert.False(t, next.Follows(installed))
	next.Git.Versions = installed.Git.Versions
	assert.True(t, next.Follows(installed))
	installed.Git.Uncommitted = nil
	assert.False(t, next.Follows(installed), "v0.6.0 has delivered it")
}

func TestRecordedTokensThatGitIgnoresAreStillProtected(t *testing.T) {
	data, err := os.ReadFile(filepath.Join(sites, "unversioned.json"))
	require.NoError(t, err)
	installed, err := bundle.ParseManifest(data)
	require.NoError(t, err)
	changed := []string{"leasehold/serve.yaml", "leasehold/tokens.csv"}
	next := bundle.Manifest{Git: &bundle.Git{}}
	assert.Equal(t, changed[1:], next.Unseen(installed, changed))
	next.History = installed.History
	assert.Empty(t, next.Unseen(installed, changed))
}

func TestAnotherCheckoutNeedsTheContentThatWasDelivered(t *testing.T) {
	skip.Slow(t)
	s := newSite(t).inGit()
	s.sh("git clone --quiet --bare pki origin; cd pki; git remote add origin ../origin; git push --quiet --set-upstream origin HEAD; git clone --quiet ../origin ../colleague")
	for k, change := range []string{
		"echo 'log-level: warn' >>config/serve.yaml", `echo "$0" >config/rights/tëam.yaml`, "rm config/rights/tëam.yaml",
		`echo "$0" >config/rights/tëam.yaml`, "rm config/rights/tëam.yaml",
		`echo "$0" >config/rights/amended.yaml; git add --all; git commit --quiet --amend --no-edit`,
	} {
		s.sh("cd pki; git pull --quiet; "+change, binding("app"))
		s.deliver("config bundle")
		s.sh(`git -C colleague commit --quiet --allow-empty --message "unrelated $0"`, fmt.Sprint(k))
		s.run("config bundle --dir colleague")
		s.refuses("config install --root a a.bundle", "changes that were not committed")

		s.sh(`cd pki; git add --all; git commit --quiet --allow-empty --message "change $0"; git push --quiet --force
			cd ../colleague; git fetch --quiet; git reset --quiet --hard @{upstream}
			sed -i.old '/max-watches/d' config/serve.yaml; rm config/*.old; echo "max-watches: 1$0" >>config/serve.yaml; git commit --quiet --all --message "next $0"; git push --quiet`, fmt.Sprint(k))
		s.deliver("config bundle --dir colleague")
	}
}

func TestCleanCheckoutsWithoutKeysDeliverChangesAndReverts(t *testing.T) {
	skip.Slow(t)
	s := newConnectedSite(t).inGit()
	job := inJob("pki", manual.Read(s, settingsPage).Section("Deliver from git").Code("sh", ""))
	keys := s.read("a", "peer.key")
	s.add("pki/config/rights/team.yaml", binding("app"))
	s.commit("pki", "grant")
	assert.Contains(t, s.sh(job), "n3: updated rights/team.yaml\n")
	assert.Empty(t, s.sh("grep -rl 'PRIVATE KEY' job/pki || :"))
	s.refuses("pki bundle n1 --dir job/pki", "lacks the private keys of node n1")
	assert.Equal(t, keys, s.read("a", "peer.key"))

	s.sh("rm pki/config/rights/team.yaml")
	s.commit("pki", "mistake")
	s.sh(job)
	assert.NoFileExists(t, "a/etc/leasehold/rights/team.yaml")
	s.sh(manual.Read(s, settingsPage).Section("Undo a change").Code("sh", ""))
	assert.FileExists(t, "a/etc/leasehold/rights/team.yaml")

	s.run("pki renew")
	s.install("-renewed.tar", "abc")
	assert.Contains(t, s.sh(job), "no changes", "the checkout has the previous certificates")
	assert.Equal(t, s.sh("cat pki/n1/peer.key"), s.read("a", "peer.key"))
	assert.Empty(t, s.sh("find ?/etc -name 'replaced-*' -newer job/pki/cluster.yaml"))
}

func TestCheckoutThatLacksTheInstalledCommitIsRejected(t *testing.T) {
	skip.Slow(t)
	s := newSite(t).inGit()
	s.sh("git clone --quiet pki colleague")
	s.add("pki/config/rights/one.yaml", binding("one"))
	s.commit("pki", "one")
	s.deliver("config bundle")
	s.add("colleague/config/rights/two.yaml", binding("two"))
	s.commit("colleague", "two")
	s.run("config bundle --dir colleague")
	s.refuses("config install --root a a.bundle", "run `git pull`")
	s.sh("git -C colleague pull --quiet --rebase")
	s.deliver("config bundle --dir colleague")

	s.sh("git -C colleague reset --quiet --hard HEAD~")
	s.run("config bundle --dir colleague")
	s.refuses("config install --root a a.bundle", "config adopt --prefer config")
	s.deliver(s.adopt("abc") + " --prefer config --dir colleague")
	assert.Equal(t, "one.yaml\n", s.sh("ls a/etc/leasehold/rights; grep -rl 'PRIVATE KEY' colleague || :"))
	s.refuses("config install --root new a.bundle", "neither the bundle nor this host has the private keys")
}

func TestAnotherCheckoutDoesNotUndoAnUncommittedDelivery(t *testing.T) {
	skip.Slow(t)
	s := newSite(t).inGit()
	s.sh("git clone --quiet pki job")
	s.add("pki/config/rights/team.yaml", binding("app"))
	s.deliver("config bundle")
	s.run("config bundle --dir job")
	s.refuses("config install --root a a.bundle", "changes that were not committed")
	s.sh("rm pki/config/rights/team.yaml")
	s.deliver("config bundle")
	s.deliver("config bundle --dir job")
}

func TestNeitherRevertNorForceTrustsARemovedCAAgain(t *testing.T) {
	skip.Slow(t)
	s := newSite(t).inGit()
	for _, phase := range []string{"start", "switch", "finish"} {
		s.run("pki rotate --force " + phase)
		s.commit("pki", phase)
		s.install(".bundle", "a")
	}
	s.sh("git -C pki revert --no-edit HEAD")
	s.run("config bundle")
	s.refuses("config install --force --root a a.bundle", "which was rotated out")
	s.sh("git -C pki checkout HEAD~ -- issued")
	s.refuses("config bundle", "contains a CA that was rotated out")
}

func TestGitStagesNoSecretOfAnyCommand(t *testing.T) {
	skip.Slow(t)
	t.Chdir(t.TempDir())
	s := site{t}
	s.run("init a b c")
	s.sh("git init --quiet; mkdir sub")
	s.add("pki/config/tokens.csv", token)
	s.sh("cd pki/config; cp ../n1/server.key privkey.pem; cp tokens.csv tokens.csv.bak")
	for _, command := range []string{"init --join d", "pki renew", "kubeconfig --user u --out sub/[u].yaml", "pki user --user v --out sub/v", "pki init --dir more"} {
		s.run(command)
	}
	assert.Empty(t, s.sh(`git add --all; git grep --cached -l -e 'PRIVATE KEY' -e client-key-data -e "$0" || :`, token))
	assert.Contains(t, s.sh("git ls-files"), "pki/cluster.yaml\n")
}

func TestProblemWithGitLetsOnlyRevocationsThrough(t *testing.T) {
	skip.Slow(t)
	for message, problem := range map[string]string{
		"git tracks the private key": "git add --force ca.key",
		"rm --cached config/own.pem": "cp ca.key config/own.pem; git add --all",
		"rm --cached authorizer":     "cp ../admin.kubeconfig authorizer; git add --all",
		"is not sparse":              "git update-index --skip-worktree config/serve.yaml",
		"`git ls-files` failed":      "echo corrupt >.git/index",
		"is not checked out":         "mkdir config/shared; git update-index --add --cacheinfo 160000,$(git rev-parse HEAD),config/shared",
	} {
		s := newConnectedSite(t).inGit()
		s.run("kubeconfig --user alice")
		s.sh("cd pki; " + problem)
		s.add("pki/config/rights/team.yaml", binding("app"))
		s.run("pki revoke --user alice")
		s.refuses("config bundle", message)
		assert.Contains(t, s.delivery(1), message)
		assert.True(t, s.revokes("a", "alice"))
		assert.NoFileExists(t, "a/etc/leasehold/rights/team.yaml")
	}
}

func TestCheckoutChangesNoFileThatGitIgnores(t *testing.T) {
	skip.Slow(t)
	s := newConnectedSite(t).inGit()
	s.sh("echo '*.local.*' >>pki/.git/info/exclude; git clone --quiet pki job")
	s.add("pki/config/rights/team.local.yaml", binding("app"))
	s.add("pki/config/tokens.csv", token)
	s.delivery(0)
	before := s.installed()
	assert.Contains(t, s.delivery(1, "--dir", "job"), "git does not track rights/team.local.yaml, tokens.csv,")
	s.add("job/config/tokens.csv", token+"\nfedcba9876543210,withdrawn,2")
	assert.Contains(t, s.delivery(1, "--dir", "job"), "tokens.csv, and your checkout lacks the installed version")
	s.refuses(s.adopt("abc")+" --dir job", "because of conflicts")
	assert.Equal(t, before, s.installed())

	s.sh("git -C pki add --force config/rights; cp -a pki outdated")
	s.commit("pki", "team")
	s.sh("git -C job pull --quiet; cp pki/config/tokens.csv job/config")
	s.Setenv("GIT_DIR", "elsewhere") // as in a hook
	s.delivery(0, "--dir", "job")
	require.NoError(t, os.Unsetenv("GIT_DIR"))
	s.sh("echo '# None.' >pki/config/tokens.csv; git -C outdated reset --quiet --hard; git -C outdated pull --quiet ../pki")
	s.delivery(0)
	assert.Contains(t, s.delivery(1, "--dir", "outdated"), "git does not track tokens.csv")
}

func TestCheckoutDoesNotUndoADeliveryFromOutsideGit(t *testing.T) {
	skip.Slow(t)
	s := newSite(t).inGit()
	s.sh("git clone --quiet pki job; rm -rf pki/.git")
	s.add("pki/config/rights/team.yaml", binding("app"))
	s.deliver("config bundle")
	s.run("config bundle --dir job")
	s.refuses("config install --root a a.bundle", "was not in git")
}

func TestCheckoutChangesFilesBehindALinkUnlessAnUncommittedChangeWasDelivered(t *testing.T) {
	skip.Slow(t)
	s := newSite(t).inGit()
	s.add("pki/common/one.yaml", binding("one"))
	s.sh("rmdir pki/config/rights; ln -s ../common pki/config/rights")
	s.commit("pki", "link")
	s.deliver("config bundle")
	s.sh("git clone --quiet pki job")
	s.add("job/common/two.yaml", binding("two"))
	s.commit("job", "two")
	s.deliver("config bundle --dir job")
	s.sh("git -C pki pull --quiet ../job; rm pki/common/one.yaml")
	s.deliver("config bundle")
	s.run("config bundle --dir job")
	s.refuses("config install --root a a.bundle", "changes that were not committed")
}

func TestRecordedBundleWithoutKeysStillWorks(t *testing.T) {
	skip.Slow(t)
	s := recordedSite(t, "bundle-format-2")
	keys := s.read("a", "peer.key")
	assert.Contains(t, s.install(".bundle", "a"), "updated rights/team.yaml\n")
	assert.Equal(t, keys, s.read("a", "peer.key"))
	assert.Regexp(t, `(?s)"format": 1,.*"commits"`, s.read("a", "bundle.json"))
}

func TestEarlierCommitUndoesNoLaterOne(t *testing.T) {
	skip.Slow(t)
	s := newSite(t).inGit()
	job := func(commit string) {
		s.sh(`rm -rf job; git clone --quiet pki job; git -C job checkout --quiet "$0"`, commit)
		s.run("config bundle --dir job")
	}
	s.add("pki/config/rights/team.yaml", binding("app"))
	s.commit("pki", "grant")
	s.sh("git -C pki revert --no-edit HEAD")
	s.deliver("config bundle")
	job("HEAD~2")
	s.install(".bundle", "a")
	job("HEAD~1")
	s.refuses("config install --root a a.bundle", "that your checkout lacks")

	s.add("pki/config/rights/team.yaml", binding("carol"))
	s.commit("pki", "amended")
	job("HEAD")
	s.Setenv("GIT_COMMITTER_DATE", "2099-01-01T00:00:00Z")
	s.sh(`echo "$0" >pki/config/rights/team.yaml; git -C pki commit --quiet --all --amend --no-edit`, binding("dave"))
	s.deliver("config bundle")
	s.run("config bundle --dir job")
	s.refuses("config install --root a a.bundle", "that your checkout lacks")
}

func TestBranchWhoseCommitWasRebasedUndoesNoOtherCommit(t *testing.T) {
	skip.Slow(t)
	s := newSite(t).inGit()
	s.sh("git clone --quiet pki branch")
	s.add("branch/config/rights/one.yaml", binding("one"))
	s.commit("branch", "one")
	s.add("pki/config/rights/two.yaml", binding("two"))
	s.commit("pki", "two")
	s.sh("git -C pki fetch --quiet ../branch; git -C pki cherry-pick FETCH_HEAD")
	s.deliver("config bundle")
	s.add("branch/config/rights/three.yaml", binding("three"))
	s.commit("branch", "three")
	s.run("config bundle --dir branch")
	s.refuses("config install --root a a.bundle", "that your checkout lacks")
	s.sh("git -C branch pull --quiet --rebase")
	s.deliver("config bundle --dir branch")
	assert.Equal(t, "one.yaml\nthree.yaml\ntwo.yaml\n", s.sh("ls a/etc/leasehold/rights"))
}

func TestCheckoutThatLacksARevocationIsToldOnceToPull(t *testing.T) {
	skip.Slow(t)
	s := newConnectedSite(t)
	s.run("kubeconfig --user alice")
	s.inGit().sh("git clone --quiet pki colleague")
	s.run("pki revoke --user alice --dir colleague")
	s.commit("colleague", "revoke")
	s.delivery(0, "--dir", "colleague")
	assert.Regexp(t, `(?s)NOT UPDATED: n1 n2 n3: .*to keep the revocation, pull its commit`, s.delivery(1))

	s.run("pki revoke --user bob --force")
	s.commit("pki", "another")
	s.sh("! git -C pki pull --quiet --no-rebase ../colleague")
	assert.Contains(t, s.delivery(1), "pki/revoked.txt has a merge conflict")
}

func TestOutdatedSubmoduleUndoesNoChange(t *testing.T) {
	skip.Slow(t)
	const git = "git -c protocol.file.allow=always "
	for module, link := range map[string]string{"config/rights": "", "policy": "ln -s ../policy/rbac pki/config/rights"} {
		s := newSite(t).inGit()
		s.sh("git init --quiet shared; rmdir pki/config/rights; " + link)
		s.add("shared/team.yaml", binding("app"))
		if link != "" {
			s.sh("cd shared; mkdir rbac; mv team.yaml rbac")
		}
		s.commit("shared", "grant")
		s.sh(git + `-C pki submodule --quiet add "$PWD/shared" ` + module)
		s.commit("pki", "submodule")
		s.sh(git + "clone --quiet --recurse-submodules pki colleague")
		follow := func() {
			s.deliver("config bundle")
			s.sh(git + "-C colleague pull --quiet")
			s.refuses("config bundle --dir colleague", "git -C colleague submodule update --init --recursive -- "+module)
			s.sh(git + "-C colleague submodule --quiet update --init --recursive -- " + module)
			s.deliver("config bundle --dir colleague")
		}

		s.sh(`find shared -name team.yaml -exec mv {} {}.off \;`)
		s.commit("shared", "withdraw")
		s.sh(`git -C "pki/$0" pull --quiet`, module)
		s.refuses("config bundle", "git -C pki add -- "+module)
		s.commit("pki", "withdraw")
		follow()
		assert.NoFileExists(t, "a/etc/leasehold/rights/team.yaml")

		s.sh("git -C pki revert --no-edit HEAD; " + git + "-C pki submodule --quiet update")
		follow()
		assert.FileExists(t, "a/etc/leasehold/rights/team.yaml")
	}
}

func TestUntrackingTheTokensRemovesNoneFromTheHosts(t *testing.T) {
	skip.Slow(t)
	s := newSite(t).inGit()
	s.add("pki/config/tokens.csv", token)
	s.sh("git -C pki add --force config/tokens.csv")
	s.commit("pki", "track")
	s.deliver("config bundle")
	s.sh("git -C pki rm --quiet --cached config/tokens.csv")
	s.commit("pki", "untrack")
	s.sh("git clone --quiet pki job")
	s.run("config bundle --dir job")
	s.refuses("config install --root a a.bundle", "git does not track tokens.csv")
}

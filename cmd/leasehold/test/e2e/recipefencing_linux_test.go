package e2e

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
	"github.com/leasehold/leasehold/cmd/internal/testkit/manual"
)

// reportsTable is the table that the page's script writes to. Its trigger makes the client "held" wait between the check and the write, for
// as long as another session has an advisory lock.
const reportsTable = `
CREATE TABLE reports (id serial, body text);
CREATE FUNCTION hold() RETURNS trigger AS $$
BEGIN
  IF current_setting('application_name') = 'held' THEN
    PERFORM pg_advisory_xact_lock(1);
  END IF;
  RETURN NULL;
END $$ LANGUAGE plpgsql;
CREATE TRIGGER hold BEFORE INSERT ON reports FOR EACH STATEMENT EXECUTE FUNCTION hold();
`

func TestRecipePostgreSQLRejectsAStaleToken(t *testing.T) {
	t.Parallel()
	page, server := recipe(t, "Check a fencing token in PostgreSQL"), startPostgres(t)
	kubeconfig := "KUBECONFIG=" + startCluster(t).path("kubeconfig")

	// The first holder writes, and is paused before its second write. The kernel would kill a paused process of lock's own command, which
	// it cannot do in a paused virtual machine. So the second write runs beside lock, as if it was started through ssh.
	paused := server.database(t, page, "paused")
	holder := paused.start(`leasehold lock reports -- sh -c './publish first && echo "token $LEASE_TOKEN" && exec sleep 600'`, kubeconfig)
	token := strings.TrimPrefix(holder.AwaitLine(t, "token "), "token ")
	late := paused.start(`sh -c 'until [ -e resumed ]; do sleep 0.1; done; exec ./publish late'`, "LEASE_TOKEN="+token)
	pauseUntilKilled(t, late)
	pauseUntilKilled(t, holder)
	successor := paused.start(page.Code("sh", "leasehold lock"), kubeconfig)

	// These run while the Lease expires.
	t.Run("TokensAreComparedAsNumbersOfAnySize", func(t *testing.T) {
		d := server.database(t, page, "sizes")
		// A restored cluster begins at the time in microseconds, and at most at 2^62 with --revision-bump.
		tokens := []int64{999, 1000, 1000, time.Now().UnixMicro(), 1 << 62, 1<<62 + 1}
		for _, token := range tokens {
			require.NoError(t, d.publish("current", token).Wait(t))
			assertTooOld(t, d.publish("stale", token-1))
		}
		require.Error(t, d.start("./publish unlocked", "LEASE_TOKEN=").Wait(t))
		assert.Equal(t, slices.Repeat([]string{"current"}, len(tokens)), d.reports())
	})
	t.Run("NoSuccessorWritesBetweenTheCheckAndTheWrite", func(t *testing.T) {
		d := server.database(t, page, "concurrent")
		for _, token := range []int64{1000, 1001} { // the fence has no row, and then a row with this token
			former, release := d.publishHeld("former", token)
			next := d.publish("next", token+1)
			d.awaitWait(next, "transactionid")
			release()
			require.NoError(t, former.Wait(t))
			require.NoError(t, next.Wait(t))
		}
		assert.Equal(t, []string{"former", "next", "former", "next"}, d.reports())
	})
	t.Run("AHolderPausedInItsTransactionDoesNotBlockItsSuccessor", func(t *testing.T) {
		d := server.database(t, page, "idle")
		former, release := d.publishHeld("former", 1000)
		pauseUntilKilled(t, former)
		release()
		require.NoError(t, d.publish("next", 1001).Wait(t))
		require.NoError(t, former.Command.Process.Signal(syscall.SIGCONT))
		require.Error(t, former.Wait(t))
		assert.Equal(t, []string{"next"}, d.reports())
	})

	require.NoError(t, successor.Wait(t))
	require.NoError(t, os.WriteFile(filepath.Join(paused.dir, "resumed"), nil, 0o600))
	require.NoError(t, late.Command.Process.Signal(syscall.SIGCONT))
	assertTooOld(t, late)
	assert.Equal(t, []string{"first", "hello"}, paused.reports())
}

func pauseUntilKilled(t *testing.T, p *devtest.Process) {
	t.Helper()
	t.Cleanup(func() { _ = p.Command.Process.Kill() }) // fails if it was resumed and has exited
	devtest.Pause(t, p.Command.Process.Pid)
}

func assertTooOld(t *testing.T, p *devtest.Process) {
	t.Helper()
	assert.EqualError(t, p.Wait(t), "exit status 3")
	assert.Regexp(t, `token \d+ is too old`, p.Output())
}

// postgres is a PostgreSQL server that listens only on a socket in its own directory.
type postgres struct {
	env []string // for its clients
}

func startPostgres(t *testing.T) postgres {
	t.Helper()
	programs, _ := filepath.Glob("/usr/lib/postgresql/*/bin/initdb") // Debian keeps it off the PATH; the pattern is well-formed
	if onPath, err := exec.LookPath("initdb"); err == nil {
		programs = append(programs, onPath)
	}
	if len(programs) == 0 {
		lackClient(t, "no PostgreSQL server")
	}
	initdb, err := filepath.EvalSymlinks(programs[0])
	require.NoError(t, err)
	bin := filepath.Dir(initdb)

	dir, err := os.MkdirTemp("", "postgres") // t.TempDir is closed to other users, and too long for a socket
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, os.RemoveAll(dir)) })
	var user *syscall.Credential
	if os.Geteuid() == 0 { // PostgreSQL refuses to run as root
		const nobody = 65534
		user = &syscall.Credential{Uid: nobody, Gid: nobody}
		require.NoError(t, os.Chown(dir, nobody, nobody))
	}
	start := func(program string, arguments ...string) *devtest.Process {
		command := exec.Command(filepath.Join(bin, program), arguments...)
		command.Dir, command.Env, command.SysProcAttr = dir, []string{"LC_ALL=C"}, &syscall.SysProcAttr{Credential: user}
		return devtest.Start(t, command)
	}
	require.NoError(t, start("initdb", "--pgdata=data", "--username=test", "--auth=trust", "--no-sync").Wait(t))
	server := start("postgres", "-D", "data", "-k", dir, "-p", "5432", "-c", "listen_addresses=", "-c", "fsync=off")
	t.Cleanup(func() { _ = server.Command.Process.Signal(syscall.SIGINT) }) // after SIGTERM it would wait for its clients
	awaitSubmatch(t, server, "(ready to accept connections)")
	path := "PATH=" + bin + ":" + filepath.Dir(leasehold) + ":" + os.Getenv("PATH")
	return postgres{[]string{path, "PGHOST=" + dir, "PGPORT=5432", "PGUSER=test", "PGDATABASE=postgres"}}
}

// fencedDatabase is a database with the page's schema, and a directory with the page's script.
type fencedDatabase struct {
	postgres
	t   *testing.T
	dir string
}

func (p postgres) database(t *testing.T, page manual.Section, name string) *fencedDatabase {
	t.Helper()
	d := &fencedDatabase{p, t, t.TempDir()}
	d.query("CREATE DATABASE " + name)
	d.env = append(slices.Clone(p.env), "PGDATABASE="+name)
	d.query(page.Code("sql", "") + reportsTable)
	writeExecutable(t, d.dir, "publish", page.Code("sh", "#!"))
	return d
}

// command does not inherit the environment, whose variables could name another server.
func (d *fencedDatabase) command(line string, env ...string) *exec.Cmd {
	command := exec.Command("sh", "-c", "exec "+line)
	command.Dir, command.Env = d.dir, slices.Concat(d.env, env)
	return command
}

func (d *fencedDatabase) start(line string, env ...string) *devtest.Process {
	return devtest.Start(d.t, d.command(line, env...))
}

func (d *fencedDatabase) publish(body string, token int64, env ...string) *devtest.Process {
	return d.start("./publish "+body, append(env, "LEASE_TOKEN="+strconv.FormatInt(token, 10))...)
}

// publishHeld returns when the script has checked its token. It writes after release.
func (d *fencedDatabase) publishHeld(body string, token int64) (p *devtest.Process, release func()) {
	d.t.Helper()
	command := d.command("psql -XAt")
	input, err := command.StdinPipe()
	require.NoError(d.t, err)
	session := devtest.Start(d.t, command)
	_, err = io.WriteString(input, "SELECT 'locked', pg_advisory_lock(1);\n")
	require.NoError(d.t, err)
	session.AwaitLine(d.t, "locked")
	p = d.publish(body, token, "PGAPPNAME=held")
	d.awaitWait(p, "advisory")
	return p, func() { require.NoError(d.t, input.Close()) }
}

// awaitWait returns when a session waits for that kind of lock. It fails the test if the process exits instead.
func (d *fencedDatabase) awaitWait(p *devtest.Process, kind string) {
	d.t.Helper()
	p.Await(d.t, func() error {
		if !slices.Contains(d.query("SELECT wait_event FROM pg_stat_activity WHERE datname = current_database()"), kind) {
			return fmt.Errorf("no session waits for a lock of the kind %s", kind)
		}
		return nil
	})
}

func (d *fencedDatabase) reports() []string { return d.query("SELECT body FROM reports ORDER BY id") }

func (d *fencedDatabase) query(sql string) []string {
	d.t.Helper()
	command := d.command("psql -XAtq -v ON_ERROR_STOP=1")
	command.Stdin = strings.NewReader(sql)
	out, err := command.CombinedOutput()
	require.NoError(d.t, err, "%s", out)
	return strings.Fields(string(out))
}

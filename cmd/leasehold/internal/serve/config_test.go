package serve

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/settings"
)

// parse fills a Config as the serve command does.
func parse(t *testing.T, args []string, environment map[string]string, file string) (Config, error) {
	t.Helper()
	var config Config
	flags := pflag.NewFlagSet("serve", pflag.ContinueOnError)
	config.register(flags)
	flags.String("config", "", "")
	if file != "" {
		path := filepath.Join(t.TempDir(), "leasehold.yaml")
		require.NoError(t, os.WriteFile(path, []byte(file), 0o600))
		args = append(args, "--config", path)
	}
	require.NoError(t, flags.Parse(args))
	err := settings.Fill(flags, func(name string) (string, bool) {
		value, set := environment[name]
		return value, set
	})
	return config, err
}

func TestFlagWinsOverEnvironmentAndEnvironmentOverFile(t *testing.T) {
	config, err := parse(t,
		[]string{"--id", "from-flag"},
		map[string]string{"LEASEHOLD_ID": "from-env", "LEASEHOLD_DATA_DIR": "from-env"},
		"id: from-file\ndata-dir: from-file\nlisten: 127.0.0.1:1\n")
	require.NoError(t, err)
	assert.Equal(t, "from-flag", config.ID)
	assert.Equal(t, "from-env", config.DataDir)
	assert.Equal(t, "127.0.0.1:1", config.Listen)
	assert.Equal(t, "127.0.0.1:7543", config.PeerListen, "what nobody set keeps its default")
}

func TestFlagGivenItsDefaultStillWins(t *testing.T) {
	config, err := parse(t, []string{"--history-age", "5m"}, map[string]string{"LEASEHOLD_HISTORY_AGE": "9m"}, "")
	require.NoError(t, err)
	assert.Equal(t, 5*time.Minute, config.HistoryAge)
}

func TestFileMayUseMapsListsAndNumbers(t *testing.T) {
	config, err := parse(t, nil, nil, "initial-cluster:\n  n1: 127.0.0.1:1\n  n2: 127.0.0.1:2\nhistory-bytes: 1073741824\nmax-in-flight: 7\n")
	require.NoError(t, err)
	assert.Equal(t, map[string]string{"n1": "127.0.0.1:1", "n2": "127.0.0.1:2"}, config.InitialCluster)
	assert.EqualValues(t, 1<<30, config.HistoryBytes)
	assert.Equal(t, 7, config.MaxInFlight)
}

func TestEnvironmentMayNameTheFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "leasehold.yaml")
	require.NoError(t, os.WriteFile(path, []byte("id: n7\n"), 0o600))
	config, err := parse(t, nil, map[string]string{"LEASEHOLD_CONFIG": path}, "")
	require.NoError(t, err)
	assert.Equal(t, "n7", config.ID)
}

func TestBadSourcesSayWhereTheyAre(t *testing.T) {
	_, err := parse(t, nil, map[string]string{"LEASEHOLD_HISTORY_AGE": "soon"}, "")
	assert.ErrorContains(t, err, "LEASEHOLD_HISTORY_AGE")

	_, err = parse(t, nil, nil, "histroy-age: 5m\n")
	assert.ErrorContains(t, err, `unknown key "histroy-age"`)

	_, err = parse(t, nil, nil, "id: a\nid: b\n")
	assert.Error(t, err, "a key given twice")

	_, err = parse(t, []string{"--config", "/does/not/exist"}, nil, "")
	assert.ErrorContains(t, err, "--config")
}

func TestValidateNamesEveryFault(t *testing.T) {
	config, err := parse(t, []string{"--id", "n9", "--initial-cluster", "n1=127.0.0.1:1", "--history-age", "1s", "--election-timeout", "99ms",
		"--log-level", "loud", "--debug-listen", "0.0.0.0:6060", "--listen", "8443", "--shutdown-delay", "-1s"}, nil, "")
	require.NoError(t, err)
	fault := config.Validate()
	for _, part := range []string{
		"--data-dir: is required", "--initial-cluster: must include this node, n9", "--tls-cert-file: is required",
		"--peer-ca-file: is required", "--token-auth-file: no authentication is configured", "--history-age: must be at least 75s, got 1s",
		"--election-timeout: must be at least 100ms, got 99ms", "--log-level", "--shutdown-delay: must not be negative",
		"--debug-listen", `--listen: "8443" is not host:port`,
	} {
		assert.ErrorContains(t, fault, part)
	}
}

func TestAURLOrASwitchIsNoPathForBackupsOrTheAuditLog(t *testing.T) {
	for _, flag := range []string{"backup-dir", "audit-log-path"} {
		for value, rejected := range map[string]bool{"s3://bucket/leasehold": true, "off": true, "False": true, "true": true, "./off": false, "backups": false} {
			config, err := parse(t, nil, nil, flag+": "+value)
			require.NoError(t, err)
			assert.Equal(t, rejected, strings.Contains(config.Validate().Error(), "must be a local path"), "%s: %s", flag, value)
		}
	}
}

func TestValidateAcceptsAWholeNodeAndDerivesTheRest(t *testing.T) {
	file := filepath.Join(t.TempDir(), "any.pem")
	require.NoError(t, os.WriteFile(file, nil, 0o600))
	config, err := parse(t, []string{"--id", "n1", "--data-dir", t.TempDir(), "--initial-cluster", "n1=127.0.0.1:5",
		"--tls-cert-file", file, "--tls-private-key-file", file, "--client-ca-file", file,
		"--peer-cert-file", file, "--peer-key-file", file, "--peer-ca-file", file}, nil, "")
	require.NoError(t, err)
	require.NoError(t, config.Validate())
	assert.Empty(t, config.AdvertiseURL, "Validate changes nothing")
	config.Complete()
	assert.Equal(t, "https://127.0.0.1:7443", config.AdvertiseURL)
	assert.Equal(t, "127.0.0.1:5", config.PeerAdvertise)
}

func TestANodeWithoutAnAddressThatHoldsForAllCannotJoin(t *testing.T) {
	config, err := parse(t, []string{"--id", "n4", "--peer-advertise", "none", "--join", "127.0.0.1:5"}, nil, "")
	require.NoError(t, err)
	assert.ErrorContains(t, config.Validate(), "--peer-advertise: must be host:port with --join, not none")

	config, err = parse(t, []string{"--id", "n1", "--peer-advertise", "none", "--initial-cluster", "n1=127.0.0.1:5"}, nil, "")
	require.NoError(t, err)
	assert.NotContains(t, config.Validate().Error(), "peer-advertise")
}

func TestVariablesThatStandForNoFlagAreFound(t *testing.T) {
	command := Command()
	unknown := settings.Unknown(command.Flags(), []string{"PATH=/bin", "LEASEHOLD_HISTORY_AGE=5m", "LEASEHOLD_HISTORY_AG=5m", "LEASEHOLD_CONFIG=f", "LEASEHOLD_DATADIR=/x",
		"LEASEHOLD_SERVICE_HOST=10.0.0.1", "LEASEHOLD_PORT_7443_TCP=tcp://10.0.0.1:7443"})
	assert.Equal(t, []string{"LEASEHOLD_DATADIR", "LEASEHOLD_HISTORY_AG"}, unknown)
}

func TestCollectionOfExpiredLeasesIsReadStrictly(t *testing.T) {
	config, err := parse(t, []string{"--id", "n1", "--collect-expired", "kube-node-lease=soon"}, nil, "")
	require.NoError(t, err)
	assert.ErrorContains(t, config.Validate(), `--collect-expired: kube-node-lease: time: invalid duration "soon"`)

	flags := Command().Flags()
	require.ErrorContains(t, flags.Set("collect-expired", "a=1h,a=24h"), `"a" is specified more than once`)
	require.NoError(t, flags.Set("collect-expired", "a=1h"))
	require.ErrorContains(t, flags.Set("collect-expired", "a=24h"), `"a" is specified more than once`)
	config, err = parse(t, []string{"--id", "n1", "--collect-expired", "a=1h", "--collect-expired", "b=24h,c=3h"}, nil, "")
	require.NoError(t, err)
	assert.Equal(t, map[string]string{"a": "1h", "b": "24h", "c": "3h"}, config.CollectExpired)

	config, err = parse(t, []string{"--id", "n1", "--collect-expired-dry-run"}, nil, "")
	require.NoError(t, err)
	assert.ErrorContains(t, config.Validate(), "--collect-expired-dry-run: requires --collect-expired")
}

func TestAddressesArePlainHostAndPort(t *testing.T) {
	for flag, text := range map[string]string{
		"join": "h:1\nh:2,h:x", "initial-cluster": "n1=h:1,n2", "listen": "0.0.0.0:", "peer-listen": "https://h:1", "peer-advertise": "n1=h:1",
	} {
		config, err := parse(t, []string{"--id", "n1", "--" + flag, text}, nil, "")
		if err == nil {
			assert.ErrorContains(t, config.Validate(), "--"+flag+": ", text)
		}
	}
	config, err := parse(t, []string{"--id", "n1", "--join", "[::1]:7543, h:https"}, nil, "")
	require.NoError(t, err)
	assert.NotContains(t, config.Validate().Error(), "--join")
}

func TestFaultsNameTheLineOrVariableThatTheValueComesFrom(t *testing.T) {
	command := Command()
	path := filepath.Join(t.TempDir(), "serve.yaml")
	require.NoError(t, os.WriteFile(path, []byte("id: n1\n\nhistory-age: 1s\n"), 0o600))
	t.Setenv("LEASEHOLD_MAX_IN_FLIGHT", "0")
	command.SetArgs([]string{"--config", path, "--backup-retain", "0"})
	command.SilenceErrors, command.SilenceUsage = true, true
	err := command.Execute()
	assert.ErrorContains(t, err, "--history-age ("+path+":3): must be at least 75s, got 1s")
	assert.ErrorContains(t, err, "--max-in-flight (LEASEHOLD_MAX_IN_FLIGHT): must be at least 1, got 0")
	assert.ErrorContains(t, err, "--backup-retain: must be at least 1, got 0")
}

func TestAMissingCertificateNamesTheCommandThatCreatesIt(t *testing.T) {
	assert.ErrorContains(t, new(Config).Validate(), `"leasehold init" creates the certificates`)
}

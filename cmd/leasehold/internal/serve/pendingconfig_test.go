package serve

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/settings"
)

func TestOnlyKeysThatARestartWouldChangeArePending(t *testing.T) {
	const members, backups = "initial-cluster: n1=a:1,n2=b:1\n", "backup-interval: 2h\n"
	var config Config
	flags := pflag.NewFlagSet("serve", pflag.ContinueOnError)
	config.register(flags)
	flags.StringVar(&config.file, "config", filepath.Join(t.TempDir(), "serve.yaml"), "")
	write := func(text string) { require.NoError(t, os.WriteFile(config.file, []byte(text), 0o600)) }
	write(members + backups)
	require.NoError(t, flags.Parse([]string{"--id=n1", "--collect-expired=a=1h,b=2h"}))
	require.NoError(t, settings.Fill(flags, func(name string) (string, bool) { return map[string]string{"LEASEHOLD_LOG_LEVEL": "debug"}[name], true }))
	config.Complete()

	for text, want := range map[string][]string{
		members + "backup-interval: 120m\nbackup-retain: 24\n": nil,
		members + backups + "id: n9\nlog-level: warn\n":        nil,
		backups + "join: b:1\npeer-advertise: a:1\n":           nil,
		backups + "initial-cluster: n1=c:1\n":                  {"peer-advertise"},
		members + "listen: a:2\n":                              {"backup-interval", "listen"},
	} {
		write(text)
		keys, _, err := config.pendingKeys(loadedAccess{})
		require.NoError(t, err, text)
		assert.Equal(t, want, keys, text)
	}
	write("mistyped: 1\n")
	_, _, err := config.pendingKeys(loadedAccess{})
	assert.ErrorContains(t, err, `unknown key "mistyped"`)
	config.podUID = "uid"
	_, _, err = config.pendingKeys(loadedAccess{})
	assert.NoError(t, err)
}

package serve

import (
	"os"
	"testing"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/settings"
)

func TestAPendingKeyIsPendingAccessOnlyIfItsRunningValueMayGrantMore(t *testing.T) {
	t.Chdir(t.TempDir())
	write := func(name, text string) { require.NoError(t, os.WriteFile(name, []byte(text), 0o600)) }
	write("nobody", "# No entries.\n")
	write("somebody", "user laptop\n")
	const proxy, names = "requestheader-client-ca-file: a\n", "requestheader-allowed-names"
	issuer := loadedAccess{issuers: []string{"https://a"}}

	for _, change := range []struct {
		current, next string
		loaded        loadedAccess
		want          string
	}{
		{current: "anonymous-auth: true", want: "anonymous-auth"},
		{next: "anonymous-auth: true"},
		{current: "shared-ca: true", want: "shared-ca"},
		{current: "authorization-kubeconfig: a", want: "authorization-kubeconfig"},
		{next: "authorization-kubeconfig: a"},
		{current: "rbac-path: a", next: "rbac-path: b", want: "rbac-path"},
		{next: "rbac-path: a", want: "rbac-path"},
		{current: "peer-ca-file: a", next: "peer-ca-file: b", want: "peer-ca-file"},
		{next: "token-auth-file: a\nauthentication-config: b\njwks-file: https://a=c"},
		{current: "token-auth-file: a\nauthentication-config: b\njwks-file: https://a=c"},
		{current: "token-auth-file: a", loaded: loadedAccess{tokens: true}, want: "token-auth-file"},
		{current: "authentication-config: a", loaded: issuer, want: "authentication-config"},
		{current: "authentication-config: a", loaded: loadedAccess{anonymous: true}, want: "authentication-config"},
		{current: "jwks-file: https://a=a", next: "jwks-file: https://a=b", loaded: issuer, want: "jwks-file"},
		{current: "jwks-file: https://a=a,https://b=b", next: "jwks-file: https://a=a", loaded: issuer},
		{next: "revocation-file: somebody", want: "revocation-file"},
		{next: "revocation-file: missing", want: "revocation-file"},
		{next: "revocation-file: nobody"},
		{current: "etcd-client-names: a,b", next: "etcd-client-names: a", want: "etcd-client-names"},
		{current: "etcd-client-names: a", next: "etcd-client-names: b,a"},
		{current: proxy, next: proxy + names + ": a", want: names},
		{current: proxy + names + ": a", next: proxy},
		{next: proxy + names + ": a\nrequestheader-uid-headers: X-Uid"},
		{next: "backup-retain: 3"},
	} {
		var config Config
		flags := pflag.NewFlagSet("serve", pflag.ContinueOnError)
		config.register(flags)
		flags.StringVar(&config.file, "config", "serve.yaml", "")
		write("serve.yaml", change.current)
		require.NoError(t, settings.Fill(flags, noVariables))
		config.Complete()
		write("serve.yaml", change.next)

		keys, access, err := config.pendingKeys(change.loaded)
		require.NoError(t, err)
		assert.NotEmpty(t, keys, "%+v", change)
		if change.want == "" {
			assert.Empty(t, access, "%+v", change)
		} else {
			assert.Equal(t, []string{change.want}, access, "%+v", change)
		}
	}
}

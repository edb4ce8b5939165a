package setup

import (
	"maps"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestLostBundleIsCreatedAgainAsItWas(t *testing.T) {
	for _, flags := range []string{"--name lb", "--no-package", "--kubeadm=k", "--days 9 --ca-cert own.crt --ca-key own.key"} {
		t.Chdir(t.TempDir())
		run(t, "pki init --dir k/etcd")
		_, ca, _ := strings.Cut(flags, "--days")
		if ca != "" {
			ownAuthority(t, ".")
			ca = "--days" + ca
		}
		for _, c := range []struct{ first, again, file string }{
			{"init a b c " + flags, "pki bundle n2", "b.tar"},
			{"init --join d " + ca, "pki bundle n4 --join", "d.tar"},
		} {
			run(t, c.first)
			files, listing := unpack(t, c.file)
			_, err := program.Run(t, strings.Fields(c.again)...)
			assert.ErrorContains(t, err, c.file)
			require.NoError(t, os.Remove(c.file))
			assert.Contains(t, run(t, c.again), "scp "+c.file)
			filesAgain, listingAgain := unpack(t, c.file)
			for _, all := range []map[string]string{files, filesAgain} { // the manifest has the time
				maps.DeleteFunc(all, func(name, _ string) bool { return strings.HasSuffix(name, "/bundle.json") })
			}
			assert.Equal(t, files, filesAgain, c.first)
			assert.ElementsMatch(t, listing, listingAgain, c.first)
		}
	}
}

func TestBundleWithoutItsNodeOrKeysIsNotWritten(t *testing.T) {
	t.Chdir(t.TempDir())
	run(t, "init a b c")
	require.NoError(t, os.Remove("b.tar"))
	require.NoError(t, os.Remove("pki/n2/peer.key"))
	before := filesHere(t)
	for args, want := range map[string]string{"d": "n2 (b:7443)", "n2": "pki/n2/peer.key does not exist", "n2 --dir x": "x/cluster.yaml does not exist"} {
		_, err := program.Run(t, strings.Fields("pki bundle "+args)...)
		assert.ErrorContains(t, err, want)
	}
	assert.Equal(t, before, filesHere(t))
}

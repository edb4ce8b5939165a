package certfile

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestAReloadCannotMakeUsersFrontProxies(t *testing.T) {
	for _, changed := range []string{"ca.crt", "proxy-ca.crt"} {
		d, proxies := openDesk(t), newAuthority(t)
		d.write(t, "proxy-ca.crt", proxies.pem)
		config := d.settings()
		config.FrontProxyCA.Path = filepath.Join(d.dir, "proxy-ca.crt")
		keeper, err := Open(config)
		require.NoError(t, err)
		before := keeper.Digests()

		d.write(t, changed, slices.Concat(d.ca.pem, proxies.pem))
		keeper.reload()
		assert.Equal(t, before, keeper.Digests(), changed)
		assert.Len(t, keeper.Unusable(), 1, changed)
	}
}

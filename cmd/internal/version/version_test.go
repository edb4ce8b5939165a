package version

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestVersionTellsInstrumentedBinariesApart(t *testing.T) {
	for _, instrumented := range []bool{false, true} {
		for _, output := range []string{"text", "json"} {
			b := thisBuild()
			b.Instrumented = instrumented
			var told bytes.Buffer
			require.NoError(t, printVersion(&told, b, output))
			assert.Equal(t, instrumented, bytes.Contains(told.Bytes(), []byte("instrumented")), "%s", told.Bytes())
		}
	}
}

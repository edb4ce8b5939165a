package media

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/runtime/serializer/cbor/direct"
)

func TestCBORHeadsAreAsTheLibraryWritesThem(t *testing.T) {
	for _, n := range []int{0, 1, 23, 24, 255, 256, 65535, 65536, 1 << 20} {
		text := strings.Repeat("x", n)
		want, err := direct.Marshal(text)
		require.NoError(t, err)
		assert.True(t, bytes.Equal(want, appendBytes(nil, text)), n)
		want, err = direct.Marshal(make([]any, n))
		require.NoError(t, err)
		head := appendHead(nil, majorArray, n)
		assert.Equal(t, head, want[:len(head)], n)
		assert.Len(t, want, len(head)+n)
	}
}

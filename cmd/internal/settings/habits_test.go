package settings

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestVariablesTakeTheWordsForTrueThatFilesTake(t *testing.T) {
	for word, want := range map[string]bool{"yes": true, "On": true, "true": true, "1": true, "no": false, "off": false} {
		got, err := fill(t, map[string]string{"LEASEHOLD_ON": word}, "")
		require.NoError(t, err, word)
		assert.Equal(t, want, got.On, word)
	}
}

func TestPairsMayBeAListOfNamesWithValues(t *testing.T) {
	got, err := fill(t, nil, "pairs:\n- n1: h:1\n- n2=h:2\n- n3: h:3\n")
	require.NoError(t, err)
	assert.Equal(t, map[string]string{"n1": "h:1", "n2": "h:2", "n3": "h:3"}, got.Pairs)
}

func TestATemplateIsToldAsOne(t *testing.T) {
	_, err := fill(t, nil, "text: {{ .Values.text }}\n")
	assert.ErrorContains(t, err, ":1): contains a template placeholder that was not replaced")
}

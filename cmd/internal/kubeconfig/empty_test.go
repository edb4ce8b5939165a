package kubeconfig

import (
	"os"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestAnEmptyKubeconfigDoesNotAskForAContext(t *testing.T) {
	config, err := Load(os.DevNull)
	require.NoError(t, err)
	_, err = config.SameCluster("")
	assert.ErrorContains(t, err, "has no contexts")
	assert.ErrorContains(t, err, "service account")
}

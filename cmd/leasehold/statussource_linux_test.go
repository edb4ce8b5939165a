package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/admin"
)

// notTold is what a node says that is still starting.
func notTold(context.Context) ([]admin.Node, error) { return nil, errors.New("it is starting") }

func TestTheStatusFindsTheNodeOfThisMachine(t *testing.T) {
	here, elsewhere := t.TempDir(), t.TempDir()
	defer admin.ServeLocally(here, notTold, hclog.NewNullLogger())()
	t.Chdir(t.TempDir())
	t.Setenv("KUBECONFIG", "missing")
	config := filepath.Join(elsewhere, "serve.yaml")
	require.NoError(t, os.WriteFile(config, []byte("id: n1\ndata-dir: "+here+"\n"), 0o600))

	_, err := program.Run(t, "status")
	require.ErrorContains(t, err, "leasehold status --data-dir DIR")
	require.NoError(t, os.WriteFile("admin.kubeconfig", nil, 0o600))
	_, err = program.Run(t, "status", "--wait", "1h")
	require.ErrorContains(t, err, "add --kubeconfig admin.kubeconfig")
	asked := "the node that uses " + here + " responded"
	_, err = program.Run(t, "status", "--config", config)
	require.ErrorContains(t, err, asked)
	t.Setenv("LEASEHOLD_DATA_DIR", here)
	_, err = program.Run(t, "status")
	require.ErrorContains(t, err, asked)
	_, err = program.Run(t, "status", "--context", "prod")
	require.ErrorContains(t, err, "no kubeconfig found")
	t.Setenv("LEASEHOLD_DATA_DIR", "")
	t.Setenv("LEASEHOLD_CONFIG", config)
	_, err = program.Run(t, "status")
	require.ErrorContains(t, err, asked)
	_, err = program.Run(t, "status", "--data-dir", elsewhere)
	require.ErrorContains(t, err, "no node is running with "+elsewhere)
	_, err = program.Run(t, "status", "--data-dir", here, "--kubeconfig", "file")
	assert.ErrorContains(t, err, "cannot be used with --data-dir")
}

package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestUnitsSurviveAHostThatRunsOutOfMemory(t *testing.T) {
	units, err := filepath.Glob(filepath.Join(repository, "docs/deploy/package/*.service"))
	require.NoError(t, err)
	require.NotEmpty(t, units)
	for _, unit := range units {
		text, err := os.ReadFile(unit)
		require.NoError(t, err)
		// -1000 would exempt a process that leaks memory from the OOM killer.
		for _, setting := range []string{`OOMScoreAdjust=-9\d\d`, "Restart=on-failure", "StartLimitIntervalSec=0"} {
			assert.Regexp(t, "(?m)^"+setting+"$", string(text), unit)
		}
	}
}

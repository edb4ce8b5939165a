package chart

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
)

// leasehold is the path of the program. TestMain writes it.
var leasehold string

func TestMain(m *testing.M) {
	devtest.Main(m, func() (err error) {
		leasehold, err = devtest.Server()
		return err
	})
}

// output returns the standard output of a command that has to succeed.
func output(t *testing.T, command ...string) string {
	var messages strings.Builder
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Stderr = &messages
	out, err := cmd.Output()
	require.NoError(t, err, "%s\n%s%s", cmd, out, &messages)
	return string(out)
}

func readFile(t *testing.T, path ...string) []byte {
	data, err := os.ReadFile(filepath.Join(path...))
	require.NoError(t, err)
	return data
}

package bundle

import (
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestCheckTellsAnUnusableTemporaryDirectoryFromAnInvalidConfiguration(t *testing.T) {
	var b Bundle
	b.Node, b.Home = "n1", HomeOf("n1", true)
	missing := filepath.Join(t.TempDir(), "missing")
	check := func(string, io.Writer) error {
		_, err := os.Stat(missing)
		return err
	}
	_, err := b.Check(check)
	assert.ErrorContains(t, err, "the configuration of n1 is invalid")

	t.Setenv("TMPDIR", missing)
	_, err = b.Check(check)
	assert.ErrorContains(t, err, "set TMPDIR")
	assert.NotContains(t, err.Error(), "is invalid")
}

package devtest

import (
	"archive/tar"
	"compress/gzip"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// DataArchive is the file of a release in testdata/released that holds node-K/data, the data directory of each node of a cluster.
const DataArchive = "data.tar.gz"

// ReleasedData unpacks the DataArchive in a release's directory, and returns the temporary directory that holds the files.
func ReleasedData(t *testing.T, release string) string {
	t.Helper()
	file, err := os.Open(filepath.Join(release, DataArchive))
	require.NoError(t, err)
	defer file.Close()
	unzipped, err := gzip.NewReader(file)
	require.NoError(t, err)
	dir, archive := t.TempDir(), tar.NewReader(unzipped)
	for {
		header, err := archive.Next()
		if err == io.EOF {
			return dir
		}
		require.NoError(t, err)
		require.True(t, filepath.IsLocal(header.Name), header.Name)
		content, err := io.ReadAll(archive)
		require.NoError(t, err)
		path := filepath.Join(dir, header.Name)
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
		require.NoError(t, os.WriteFile(path, content, 0o644))
	}
}

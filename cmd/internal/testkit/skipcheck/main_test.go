package main

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster/clustertest/skip"
)

const sample = `package sample

import (
	"os"
	"testing"
)

func TestPasses(t *testing.T)  { t.Log("all is well") }
func TestFails(t *testing.T)   { t.Error("the sum is wrong") }
func TestExits(t *testing.T)   { t.Log("last words"); os.Exit(3) }
func TestListed(t *testing.T)  { t.Run("one", func(t *testing.T) { t.Skip() }) }
func TestSkips(t *testing.T)   { t.Skip("no browser") }
func TestSlow(t *testing.T)    { t.Skip("` + skip.Reason + `") }
`

func TestOnlyPassesAndListedSkipsSucceed(t *testing.T) {
	skip.Slow(t)
	t.Chdir(t.TempDir())
	require.NoError(t, os.CopyFS(".", fstest.MapFS{
		"go.mod":                {Data: []byte("module " + strings.TrimSuffix(module, "/") + "\ngo 1.26\n")},
		"sample/sample_test.go": {Data: []byte(sample)},
		"broken/broken_test.go": {Data: []byte("package broken\nvar _ = missing\n")},
		"skips":                 {Data: []byte("# a comment\n\nsample TestListed/* a reason\nother TestSkips a reason\n")},
		"no-reason":             {Data: []byte("sample TestSkips\n")},
	}))
	check := func(arguments ...string) (string, error) {
		var out strings.Builder
		err := run("skips", append([]string{"-vet=off"}, arguments...), &out)
		return out.String(), err
	}

	out, err := check("-run", "Passes|Listed|Slow", "./sample")
	require.NoError(t, err)
	assert.Regexp(t, `^ok  \t\S+/sample\t.*\n$`, out)
	out, err = check("-v", "-run", "Passes", "./sample")
	require.NoError(t, err)
	assert.Contains(t, out, "all is well")

	_, err = check("-run", "Skips", "./sample")
	assert.ErrorContains(t, err, "sample TestSkips skipped")
	assert.ErrorContains(t, err, "no browser")

	out, err = check("-run", "Passes|Fails|Exits", "./...")
	assert.Error(t, err)
	for _, said := range []string{"the sum is wrong", "--- FAIL: TestFails", "last words", "undefined: missing"} {
		assert.Contains(t, out, said)
	}
	assert.NotContains(t, out, "all is well")

	assert.ErrorContains(t, run("no-reason", nil, nil), "line 1")
}

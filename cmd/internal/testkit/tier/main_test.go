package main

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// enterModule changes to a new module m with these files.
func enterModule(t *testing.T, files map[string]string) {
	tree := fstest.MapFS{"go.mod": {Data: []byte("module m\n")}}
	for name, text := range files {
		tree[name] = &fstest.MapFile{Data: []byte(text)}
	}
	t.Chdir(t.TempDir())
	require.NoError(t, os.CopyFS(".", tree))
}

func TestEachTestIsInTheTierThatItsFileOrItsCommentNames(t *testing.T) {
	enterModule(t, map[string]string{
		"a/one_test.go": "package a\nfunc TestMain()\nfunc TestA()\nfunc Example()\n// Why.\n//\n//test:untimed\n//test:norace\nfunc TestB()",
		"a/two_test.go": "//test:extended\n\npackage a_test\nfunc TestC()\n//test:quick\nfunc TestD()\n//test:quick\nfunc TestG()",
		"b/one_test.go": "//test:extended\n//test:norace\n\npackage b\nfunc TestE()",
		"c/one_test.go": "//test:extended\n\npackage c\nfunc FuzzF()",
	})
	for _, c := range []struct {
		selection
		want string
	}{
		{selection{tiers: []string{"quick"}}, "-skip=^(TestB|TestC)$ m/a"},
		{selection{tiers: []string{"extended"}}, "-run=^(FuzzF|TestC|TestE)$ m/b m/a m/c"},
		{selection{tiers: []string{"untimed"}}, "-run=^(TestB)$ m/a"},
		{selection{tiers: tiers, race: true}, "-skip=^(TestB)$ m/a"},
	} {
		got, err := arguments(c.selection, []string{"./b", "./..."})
		require.NoError(t, err)
		assert.Equal(t, c.want, strings.Join(got, " "), c.selection)
	}
}

func TestASelectionThatWouldMissATestIsRejected(t *testing.T) {
	for message, source := range map[string]string{
		"//test:quick follows //test:extended":              "package b\n//test:extended\n//test:quick\nfunc TestB()",
		`"// test: extended" is not one of`:                 "package b\n// test: extended\nfunc TestB()",
		`"// test:extended" is not one of`:                  "package b\n// test:extended\nfunc TestB()",
		`b_test.go:2:1: "//test:extnded" is not one of`:     "package b\n//test:extnded\nfunc TestB()",
		"b_test.go:2:1: put //test:extended directly above": "package b\n//test:extended\n\nfunc TestB()",
		`"//tset:extended" is not one of`:                   "package b\n//tset:extended\nfunc TestB()",
		`"// test:extnded" is not one of`:                   "package b\n// test:extnded\nfunc TestB()",
		"TestA is selected in m/a, but not in m/b":          "package b\nfunc TestB()\n//test:extended\nfunc TestA()",
	} {
		enterModule(t, map[string]string{"a/a_test.go": "package a\nfunc TestA()", "b/b_test.go": source})
		_, err := arguments(selection{tiers: []string{"quick"}}, []string{"./..."})
		assert.ErrorContains(t, err, message)
	}
	enterModule(t, map[string]string{"a/a_test.go": "package a\nfunc TestA()"})
	_, err := arguments(selection{tiers: []string{"untimed"}}, []string{"./..."})
	assert.ErrorContains(t, err, "no test in ./... is selected")
}

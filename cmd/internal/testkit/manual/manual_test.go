package manual

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
)

// panicking turns a failure into a panic with its message.
type panicking struct{ testing.TB }

func (panicking) Fatalf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }

func TestASectionEndsAtTheNextHeadingOfItsLevel(t *testing.T) {
	page := Section{t: t, Text: "## A\n- Run:\n  ```sh\n  if\n    x\n  ```\n### B\n```sh x\n# comment\n```\n\n```text\nout\n```\n## C\n```\n```"}
	blocks := []Block{{"sh", "if\n  x\n", "## A\n- Run:\n", ""}, {"sh x", "# comment\n", "\n### B\n", "out\n"}, {"text", "out\n", "\n\n", ""}}
	assert.Equal(t, blocks, page.Section("A").Blocks())
	assert.Equal(t, blocks[:1], page.Part("A").Blocks())
}

func TestAnchorsAreThoseOfGitHub(t *testing.T) {
	page := Section{Text: "## A node's own\n### `serve --check`, data_dir\n## Why\n<a id=\"old\"></a>\n## [Why](x.md)\n```\n# <a id=\"code\">\n```\n"}
	assert.Equal(t, []string{"a-nodes-own", "serve---check-data_dir", "why", "why-1", "old"}, page.Anchors())
}

func TestAFailureNamesThePageAndTheHeading(t *testing.T) {
	a := Section{t: panicking{t}, page: "a.md", Text: "# A\n```sh\nls\n```\n"}.Section("A")
	assert.PanicsWithValue(t, "open b.md: no such file or directory", func() { Read(a.t, "b.md") })
	assert.PanicsWithValue(t, `a.md has no heading "B"`, func() { a.Section("B") })
	assert.PanicsWithValue(t, `a.md has no code block ["go"] under the heading "A"`, func() { a.Blocks("go") })
	assert.PanicsWithValue(t, `a.md has no sh block that begins with "rm" under the heading "A"`, func() { a.Code("sh", "rm") })
}

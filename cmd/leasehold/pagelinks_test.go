package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var (
	pageCode    = regexp.MustCompile("`[^`]*`")
	pageLink    = regexp.MustCompile(`\]\(([^()\s]+)\)`)
	pageHeading = regexp.MustCompile(`^#{1,6} +(.+)$`)
	pageAnchor  = regexp.MustCompile(`<a (?:id|name)="([^"]+)">`)
	linkMarkup  = regexp.MustCompile(`\[([^\]]*)\]\([^)]*\)`)
)

// TestLinksInPagesLeadSomewhere follows every relative link in the Markdown files, to its file and to its anchor.
func TestLinksInPagesLeadSomewhere(t *testing.T) {
	followed := 0
	for _, page := range markdownPages(t) {
		for i, line := range proseLines(t, page) {
			for _, link := range pageLink.FindAllStringSubmatch(pageCode.ReplaceAllString(line, ""), -1) {
				if strings.Contains(link[1], ":") { // a URL
					continue
				}
				followed++
				path, anchor, _ := strings.Cut(link[1], "#")
				target := page
				if path != "" {
					target = filepath.Join(filepath.Dir(page), path)
				}
				if _, err := os.Stat(target); err != nil {
					t.Errorf("%s:%d: %v", page, i+1, err)
				} else if anchor != "" && !slices.Contains(anchorsOf(proseLines(t, target)), anchor) {
					t.Errorf("%s:%d: %s has no anchor #%s", page, i+1, target, anchor)
				}
			}
		}
	}
	require.NotZero(t, followed, "no link was found")
}

func TestAnchorsAreThoseOfGitHub(t *testing.T) {
	assert.Equal(t, []string{"on-a-nodes-own-machine", "flags-variables-and-yaml", "serve---check-and-data_dir", "why", "why-1", "old"}, anchorsOf([]string{
		"## On a node's own machine", "text", "# Flags, variables and YAML", "### `serve --check` and data_dir", "## Why", "## [Why](x.md)", `| <a id="old"></a>x |`,
	}))
}

// proseLines returns the lines of a page. Those in code blocks between fences are empty.
func proseLines(t *testing.T, page string) []string {
	t.Helper()
	text, err := os.ReadFile(page)
	require.NoError(t, err)
	lines := strings.Split(string(text), "\n")
	fenced := false
	for i, line := range lines {
		fence := strings.HasPrefix(strings.TrimSpace(line), "```")
		if fence || fenced {
			lines[i] = ""
		}
		fenced = fenced != fence
	}
	return lines
}

// anchorsOf returns the anchors that GitHub gives to the headings of a page, and those that the page sets itself.
func anchorsOf(lines []string) (anchors []string) {
	times := make(map[string]int)
	for _, line := range lines {
		if heading := pageHeading.FindStringSubmatch(line); heading != nil {
			anchor := strings.Map(func(r rune) rune {
				switch {
				case r == ' ':
					return '-'
				case r == '-', r == '_', unicode.IsLetter(r), unicode.IsDigit(r):
					return unicode.ToLower(r)
				}
				return -1
			}, linkMarkup.ReplaceAllString(heading[1], "$1"))
			times[anchor]++
			if again := times[anchor] - 1; again > 0 {
				anchor = fmt.Sprintf("%s-%d", anchor, again)
			}
			anchors = append(anchors, anchor)
		}
		for _, set := range pageAnchor.FindAllStringSubmatch(line, -1) {
			anchors = append(anchors, set[1])
		}
	}
	return anchors
}

package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster/clustertest/skip"
	"github.com/leasehold/leasehold/cmd/internal/testkit/manual"
)

// TestLinksInPagesLeadSomewhere follows every relative link in the Markdown files, to its file and to its anchor.
func TestLinksInPagesLeadSomewhere(t *testing.T) {
	skip.UnderRace(t)
	pageCode, pageLink := regexp.MustCompile("`[^`]*`"), regexp.MustCompile(`\]\(([^()\s]+)\)`)
	followed, anchors := 0, make(map[string][]string)
	for _, page := range markdownPages(t) {
		anchors[page] = manual.Read(t, page).Anchors()
	}
	for _, page := range markdownPages(t) {
		for i, line := range strings.Split(manual.Read(t, page).Prose(), "\n") {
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
				} else if anchor != "" && !slices.Contains(anchors[target], anchor) {
					t.Errorf("%s:%d: %s has no anchor #%s", page, i+1, target, anchor)
				}
			}
		}
	}
	require.NotZero(t, followed, "no link was found")
}

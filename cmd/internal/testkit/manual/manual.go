// Package manual reads the Markdown documentation for tests. If a page, heading or block is missing, it fails the test and names them.
// The nested modules import it too, so it imports only the standard library.
package manual

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// Section is a page, or a heading and the text below it.
type Section struct {
	Heading, Text string // Text includes the line of the heading
	Level         int    // the number of # signs, or 0 for a page
	page          string
	t             testing.TB
}

// Block is a fenced code block.
type Block struct {
	Info, Text string // what follows the opening fence, such as "sh", and the code without the fence's indentation
	Before     string // the prose since the previous block or the start of the section
	Output     string // the text of a "text" block that follows after one empty line
}

var (
	fenced          = regexp.MustCompile("(?m)^( *)```(.*)\n((?s).*?)^ *```$")
	headingOrFenced = regexp.MustCompile(`(?m)^(#{1,6}) +(.+)|` + fenced.String())
	anchorTag       = regexp.MustCompile(`<a (?:id|name)="([^"]+)">`)
	notInAnchor     = regexp.MustCompile(`\]\([^)]*\)|[^\pL\p{Nd} _-]`) // the target of a link, and punctuation
)

// Read returns the page at the joined path.
func Read(t testing.TB, path ...string) Section {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(path...))
	if err != nil {
		t.Fatalf("%v", err)
	}
	return Section{Text: string(text), page: filepath.Join(path...), t: t}
}

// Parts returns a section for each heading, without its subsections.
func (s Section) Parts() (parts []Section) {
	for _, at := range slices.Backward(headingOrFenced.FindAllStringSubmatchIndex(s.Text, -1)) {
		if level := at[3] - at[2]; level > 0 {
			parts = slices.Insert(parts, 0, Section{s.Text[at[4]:at[5]], s.Text[at[0]:], level, s.page, s.t})
			s.Text = s.Text[:at[0]]
		}
	}
	return parts
}

// Section returns the first section with this heading, with its subsections.
func (s Section) Section(heading string) Section {
	s.t.Helper()
	parts := s.Parts()
	i := slices.IndexFunc(parts, func(part Section) bool { return part.Heading == heading })
	if i < 0 {
		s.t.Fatalf("%s has no heading %q", s.page, heading)
	}
	for next := i + 1; next < len(parts) && parts[next].Level > parts[i].Level; next++ {
		parts[i].Text += parts[next].Text
	}
	return parts[i]
}

// Part is like Section, but leaves out the subsections.
func (s Section) Part(heading string) Section { return s.Section(heading).Parts()[0] }

// FindBlocks returns the blocks with one of the info strings, or all blocks if none is given. The result may be empty.
func (s Section) FindBlocks(infos ...string) (blocks []Block) {
	before := fenced.Split(s.Text, -1)
	for i, match := range fenced.FindAllStringSubmatch(s.Text, -1) {
		blocks = append(blocks, Block{Info: match[2], Text: strings.ReplaceAll("\n"+match[3], "\n"+match[1], "\n")[1:], Before: before[i]})
		if i > 0 && match[2] == "text" && before[i] == "\n\n" {
			blocks[i-1].Output = blocks[i].Text
		}
	}
	return slices.DeleteFunc(blocks, func(b Block) bool { return len(infos) > 0 && !slices.Contains(infos, b.Info) })
}

// Blocks is like FindBlocks, but requires at least one block.
func (s Section) Blocks(infos ...string) []Block {
	s.t.Helper()
	blocks := s.FindBlocks(infos...)
	if len(blocks) == 0 {
		s.t.Fatalf("%s has no code block %q under the heading %q", s.page, infos, s.Heading)
	}
	return blocks
}

// Code returns the text of the first block that has this info string and begins with prefix.
func (s Section) Code(info, prefix string) string {
	s.t.Helper()
	blocks := slices.DeleteFunc(s.Blocks(info), func(b Block) bool { return !strings.HasPrefix(b.Text, prefix) })
	if len(blocks) == 0 {
		s.t.Fatalf("%s has no %s block that begins with %q under the heading %q", s.page, info, prefix, s.Heading)
	}
	return blocks[0].Text
}

// Prose returns the text with empty lines in place of the code blocks, so that line numbers stay.
func (s Section) Prose() string {
	return fenced.ReplaceAllStringFunc(s.Text, func(block string) string { return strings.Repeat("\n", strings.Count(block, "\n")) })
}

// Anchors returns the anchors that GitHub gives to the headings of a page, and then those that the page sets with <a id="...">.
func (s Section) Anchors() (anchors []string) {
	times := make(map[string]int)
	for _, part := range s.Parts() {
		anchor := strings.ReplaceAll(strings.ToLower(notInAnchor.ReplaceAllString(part.Heading, "")), " ", "-")
		if times[anchor]++; times[anchor] > 1 {
			anchor = fmt.Sprintf("%s-%d", anchor, times[anchor]-1)
		}
		anchors = append(anchors, anchor)
	}
	for _, tag := range anchorTag.FindAllStringSubmatch(s.Prose(), -1) {
		anchors = append(anchors, tag[1])
	}
	return anchors
}

package main

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	cdx "github.com/CycloneDX/cyclonedx-go"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
	"github.com/leasehold/leasehold/cmd/internal/testkit/manual"
)

func TestArchiveMatchesItsSumAndItsBillOfMaterials(t *testing.T) {
	t.Parallel()
	r := packed(t)
	name := r.name(host)
	assert.Equal(t, fmt.Sprintf("%s.cdx.json: OK\n%[1]s.deb: OK\n%[1]s.rpm: OK\n%[1]s.tar.gz: OK", name), sh(t, `cd "$1"; LC_ALL=C sha256sum -c SHA256SUMS`, r.out))
	dir := t.TempDir()
	in := func(script string) string { return sh(t, `cd "$3"; `+script, r.out, name, dir) }
	in(`tar -xzf "$1/$2.tar.gz" --strip-components=1`)
	assert.Equal(t, "leasehold version "+r.version, in("./leasehold --version"))
	assert.Contains(t, in("bash -c '. completions/leasehold.bash; complete -p leasehold'"), "__start_leasehold")
	assert.Contains(t, in("grep -A9 '^==== github.com/hashicorp/raft ' NOTICES"), "Mozilla Public License")
	assert.FileExists(t, filepath.Join(dir, "man", "leasehold.1.gz"))

	var bill cdx.BOM
	require.NoError(t, json.Unmarshal([]byte(in(`cat "$1/$2.cdx.json"`)), &bill))
	assert.Equal(t, in("sha256sum leasehold")[:64], (*bill.Metadata.Component.Hashes)[0].Value)
	for module, linked := range map[string]bool{"stdlib": true, "github.com/hashicorp/raft": true, "honnef.co/go/tools": false} {
		assert.Equal(t, linked, slices.ContainsFunc(*bill.Components, func(c cdx.Component) bool { return c.Name == module }), module)
	}
}

func TestManPagesShowEveryCommandAndFlagOfTheReference(t *testing.T) {
	need(t, "man")
	t.Parallel()
	r, dir := packed(t), t.TempDir()
	require.NoError(t, r.manuals.write(dir, r.date))
	reference := manual.Read(t, repository, "docs/reference/flags.md")
	commands, flagRow := reference.Parts()[1:], regexp.MustCompile("`(--[^`]+)")
	require.Greater(t, len(commands)+len(flagRow.FindAllString(reference.Text, -1)), 100)
	for _, command := range commands {
		page := sh(t, `LC_ALL=C.UTF-8 MANWIDTH=200 man --warnings -l "$1/man/$(echo $2 | tr ' ' -).1.gz"`, dir, command.Heading)
		assert.NotContains(t, page, "troff:")
		assert.Regexp(t, `SYNOPSIS\s+`+command.Heading, page)
		for _, flag := range flagRow.FindAllStringSubmatch(command.Text, -1) {
			assert.Regexp(t, `(?m)^ +(-\w, )?`+flag[1]+`\b`, page)
		}
	}
}

func TestBadInputLeavesTheLastReleaseAlone(t *testing.T) {
	out := t.TempDir()
	assert.ErrorContains(t, makeRelease([]string{"linux"}, out), `unknown platform "linux"; must be one of [linux/amd64`)
	t.Setenv("SOURCE_DATE_EPOCH", "yesterday")
	assert.ErrorContains(t, makeRelease(nil, out), `SOURCE_DATE_EPOCH: "yesterday" is not a number`)
	assert.DirExists(t, out)
}

func TestInstalledFromAGitURLItRunsDev(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	sh(t, `cd "$2"; git clone -q --depth 1 "$1" sources; GOBIN="$2" go -C sources install ./cmd/leasehold; rm -rf sources`, gitURL(t), dir)
	runDev(t, dir, nil, filepath.Join(dir, "leasehold"), "dev", "--base-port", fmt.Sprint(devtest.Ports(t)))
}

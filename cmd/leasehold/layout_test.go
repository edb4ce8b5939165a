//test:norace

package main

import (
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const (
	module     = "github.com/leasehold/leasehold"
	repository = "../.."
)

// rooms maps each top-level directory to those that it may import. bans restricts imports further.
var rooms = map[string][]string{
	"fsm":     {},
	"cluster": {"fsm"},
	"httpapi": {"cluster", "fsm"},
	"jepsen":  {},
	"cmd":     {"httpapi", "cluster", "fsm", "jepsen"},
}

// exceptions are packages that may import more than the rest of their top-level directory.
var exceptions = map[string][]string{
	"jepsen/sim": {"httpapi", "cluster", "fsm"}, // it runs the product's code in simulated time
}

// ban forbids some imports outside of tests. Its fields list import paths, those of this module without the module's name. A path that
// ends in /... includes the packages below it; one that ends in /* means only those.
type ban struct{ from, to, except, why string }

const commandPackages = "cmd/leasehold/bench cmd/leasehold/dev cmd/leasehold/leases cmd/leasehold/operate cmd/leasehold/proxy cmd/leasehold/serve"

var bans = []ban{
	{from: "cluster/internal/...", to: "cluster/...", except: "cluster/internal/...", why: "an internal package is understood without the node"},
	{from: "cluster", to: "cluster/store cluster/follow", why: "the node does not know its users"},
	{from: "cluster/follow", to: "cluster/... net/http", except: "cluster/internal/vary", why: "it reads only the history, for any protocol"},
	{from: "cluster/store", to: "cluster/internal/... net/http", why: "it uses only the node's exported methods, for any protocol"},
	{from: "cluster/... fsm/...", to: "k8s.io/... sigs.k8s.io/...", why: "the rules of Kubernetes belong to httpapi"},
	{from: "httpapi/...", to: "httpapi", why: "the packages below httpapi work without a server"},
	{
		from: "httpapi/internal/decide", to: "cluster/... httpapi/auth/... httpapi/controllers/... httpapi/wallclock context net/... os/...",
		why: "a decision needs no store, user, clock, network or file",
	},
	{from: "fsm/... cluster/... httpapi/...", to: "github.com/spf13/...", why: "only commands read flags"},
	{from: "cmd/leasehold/... httpapi/...", to: "k8s.io/client-go/kubernetes/...", why: "it links all Kubernetes types into every process"},
	{from: "cmd/leasehold/internal/site cmd/leasehold/internal/ca cmd/leasehold/internal/fileset", to: "github.com/spf13/...", why: "pki has their commands"},
	// pki and kubernetes are missing from commandPackages because other commands make certificates and manifests with them.
	{from: "cmd/leasehold/*", to: commandPackages, why: "only package main puts commands together"},
}

// topLevel is everything that the repository's root may hold.
var topLevel = []string{
	".ci", ".github", ".gitignore", ".make", "CHANGELOG.md", "CONTRIBUTING.md", "LICENSE", "Makefile", "README.md", "SECURITY.md",
	"cluster", "cmd", "docs", "fsm", "go.mod", "go.sum", "httpapi", "jepsen",
}

// goPackage is the part of go list -json that matters here.
type goPackage struct {
	ImportPath   string
	Imports      []string
	TestImports  []string
	XTestImports []string
}

func TestLayoutImportsGoDown(t *testing.T) {
	list := exec.Command("go", "list", "-json=ImportPath,Imports,TestImports,XTestImports", module+"/...")
	out, err := list.Output()
	require.NoError(t, err)

	decoder := json.NewDecoder(strings.NewReader(string(out)))
	seen := 0
	for {
		var p goPackage
		err := decoder.Decode(&p)
		if errors.Is(err, io.EOF) {
			break
		}
		require.NoError(t, err)
		seen++
		for _, fault := range forbiddenImports(p) {
			assert.Fail(t, fault)
		}
	}
	require.Greater(t, seen, 4, "go list found too little to check")
}

func TestLayoutCheckSeesAnUpwardImport(t *testing.T) {
	upward := goPackage{ImportPath: module + "/fsm", Imports: []string{"fmt", module + "/cluster"}}
	assert.Len(t, forbiddenImports(upward), 1)

	throughTest := goPackage{ImportPath: module + "/jepsen/check", XTestImports: []string{module + "/httpapi/lease"}}
	assert.Len(t, forbiddenImports(throughTest), 1)

	nowhere := goPackage{ImportPath: module + "/util", Imports: []string{"fmt"}}
	assert.Len(t, forbiddenImports(nowhere), 1)

	simulator := goPackage{ImportPath: module + "/jepsen/sim", Imports: []string{module + "/cluster", module + "/fsm"}}
	assert.Empty(t, forbiddenImports(simulator))

	fine := goPackage{ImportPath: module + "/cmd/leasehold", Imports: []string{module + "/cmd/leasehold/bench", module + "/fsm"}}
	assert.Empty(t, forbiddenImports(fine))
}

func TestLayoutCheckSeesABannedImport(t *testing.T) {
	for from, to := range map[string]string{
		"cluster/internal/rpc":         module + "/cluster",
		"httpapi/controllers":          module + "/httpapi",
		"httpapi/internal/decide":      "net/http",
		"cmd/leasehold/internal/admin": module + "/cmd/leasehold/serve",
		"fsm":                          "k8s.io/api/core/v1",
	} {
		assert.Len(t, forbiddenImports(goPackage{ImportPath: module + "/" + from, Imports: []string{to}}), 1, from)
	}
}

func TestLayoutTopLevelHoldsOnlyWhatIsAllowed(t *testing.T) {
	tracked, err := exec.Command("git", "-C", "../..", "ls-tree", "--name-only", "HEAD").Output()
	if err != nil {
		// An unpacked source archive has no git repository. It has no other files, so list the directory.
		entries, err := os.ReadDir("../..")
		require.NoError(t, err)
		for _, entry := range entries {
			tracked = append(tracked, entry.Name()+"\n"...)
		}
	}
	for _, name := range strings.Fields(string(tracked)) {
		if name == "bin" || name == ".leasehold" {
			continue // made by make build and make run
		}
		assert.Contains(t, topLevel, name, "the root holds the rooms and nothing else")
	}
}

// forbiddenImports returns a sentence for each import of p that goes up or sideways.
func forbiddenImports(p goPackage) []string {
	own := roomOf(p.ImportPath)
	allowed, known := rooms[own]
	if !known {
		return []string{p.ImportPath + " lies in no known room"}
	}
	allowed = slices.Concat(allowed, exceptions[strings.TrimPrefix(p.ImportPath, module+"/")])
	var faults []string
	for _, imported := range slices.Concat(p.Imports, p.TestImports, p.XTestImports) {
		room := roomOf(imported)
		if room != "" && room != own && !slices.Contains(allowed, room) {
			faults = append(faults, p.ImportPath+" must not import "+imported)
		}
	}
	for _, imported := range p.Imports {
		for _, b := range bans {
			if matchesPackage(b.from, p.ImportPath) && matchesPackage(b.to, imported) && !matchesPackage(b.except, imported) {
				faults = append(faults, p.ImportPath+" must not import "+imported+": "+b.why)
			}
		}
	}
	return faults
}

// matchesPackage reports whether a field of a ban includes importPath.
func matchesPackage(patterns, importPath string) bool {
	path := strings.TrimPrefix(importPath, module+"/")
	return slices.ContainsFunc(strings.Fields(patterns), func(pattern string) bool {
		if dir, ok := strings.CutSuffix(pattern, "..."); ok {
			return strings.HasPrefix(path+"/", dir)
		}
		if dir, ok := strings.CutSuffix(pattern, "*"); ok {
			return strings.HasPrefix(path, dir)
		}
		return path == pattern
	})
}

// roomOf returns the first path element below the module, or "" for a package of another module.
func roomOf(importPath string) string {
	below, ours := strings.CutPrefix(importPath, module+"/")
	if !ours {
		return ""
	}
	room, _, _ := strings.Cut(below, "/")
	return room
}

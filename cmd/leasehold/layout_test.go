package main

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster/clustertest/skip"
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

var bans = []ban{
	{from: "cluster/internal/...", to: "cluster/...", except: "cluster/internal/... cluster/backup cluster/durable cluster/tick", why: "an internal package is understood without the node"},
	{from: "cluster", to: "cluster/store cluster/changefeed", why: "the node does not know its users"},
	{from: "cluster/changefeed", to: "cluster/... net/http", except: "cluster/internal/vary", why: "it reads only the history, for any protocol"},
	{from: "cluster/store", to: "cluster/internal/... net/http", why: "it uses only the node's exported methods, for any protocol"},
	{from: "cluster/... fsm/...", to: "k8s.io/... sigs.k8s.io/...", why: "the rules of Kubernetes belong to httpapi"},
	{from: "httpapi/...", to: "httpapi", why: "the packages below httpapi work without a server"},
	{
		from: "httpapi/internal/decide", to: "cluster/... httpapi/auth/... httpapi/controllers/... httpapi/wallclock context net/... os/...",
		why: "a decision needs no store, user, clock, network or file",
	},
	{from: "fsm/... cluster/... httpapi/...", to: "github.com/spf13/...", why: "only commands read flags"},
	{from: "cmd/leasehold/... cmd/internal/... httpapi/...", to: "k8s.io/client-go/kubernetes/...", why: "it links all Kubernetes types into every process"},
	{from: "cmd/leasehold/internal/setup/pkidir cmd/leasehold/internal/setup/ca cmd/leasehold/internal/setup/fileset", to: "github.com/spf13/...", why: "setup has their commands"},
	{from: "cluster/backup cluster/durable", to: "cluster/...", except: "cluster/durable", why: "they work on files, without a node"},
}

// The directories of docs/internals/architecture.md.
const (
	commandsDir = "cmd/leasehold/internal/"
	sharedDir   = "cmd/internal/"
	testkitDir  = "cmd/internal/testkit/"
	suitesDir   = "cmd/leasehold/test/"
)

// commandImports has the only commands that import others.
var commandImports = map[string][]string{"dev": {"setup", "kubernetes"}}

// topLevel is everything that the repository's root may hold.
var topLevel = []string{
	".ci", ".github", ".gitignore", ".make", "CHANGELOG.md", "CONTRIBUTING.md", "LICENSE", "Makefile", "README.md", "SECURITY.md",
	"cluster", "cmd", "docs", "fsm", "go.mod", "go.sum", "httpapi", "jepsen",
}

// goPackage is the part of go list -json that matters here.
type goPackage struct {
	ImportPath   string
	Name         string
	Deps         []string
	Imports      []string
	TestImports  []string
	XTestImports []string
}

// listPackages returns the packages of the main module.
func listPackages(t *testing.T) (packages []goPackage) {
	t.Helper()
	out, err := exec.Command("go", "list", "-json=ImportPath,Name,Deps,Imports,TestImports,XTestImports", module+"/...").Output()
	require.NoError(t, err)
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		var p goPackage
		require.NoError(t, decoder.Decode(&p))
		packages = append(packages, p)
	}
	require.Greater(t, len(packages), len(rooms), "go list found too little to check")
	return packages
}

// Go cannot hide the packages of the other top-level directories, because these import each other.
func TestLayoutOnlyThePublicPackagesOfCmdCanBeImported(t *testing.T) {
	skip.UnderRace(t)
	for _, p := range listPackages(t) {
		dir := dirOf(p.ImportPath)
		hidden := p.Name == "main" || strings.Contains(dir, "/internal/") || strings.HasPrefix(dir, suitesDir)
		if roomOf(p.ImportPath) == "cmd" && !hidden {
			assert.Contains(t, publicPackages, dir, "move it below %s or %s", commandsDir, sharedDir)
		}
	}
}

func TestLayoutEachDirectoryOfInternalIsACommand(t *testing.T) {
	skip.UnderRace(t)
	source, err := os.ReadFile("main.go")
	require.NoError(t, err)
	directories, err := os.ReadDir("internal")
	require.NoError(t, err)
	for _, dir := range directories {
		if dir.Name() != "help" {
			assert.Regexp(t, `\b`+dir.Name()+`\.\w*Command\(`, string(source), "main.go has no command of %s", commandsDir+dir.Name())
		}
	}
}

func TestLayoutSharedCodeHasSeveralUsers(t *testing.T) {
	skip.UnderRace(t)
	packages := listPackages(t)
	users := map[string]map[string]bool{} // the commands that depend on each package
	for _, p := range packages {
		command := commandOf(p.ImportPath)
		if command == "" || commandImports[command] != nil {
			continue // a command that imports others would count as a user of all that they use
		}
		for _, used := range p.Deps {
			if users[used] == nil {
				users[used] = map[string]bool{}
			}
			users[used][command] = true
		}
	}
	for _, p := range packages {
		if dir := dirOf(p.ImportPath); strings.HasPrefix(dir, sharedDir) && !strings.HasPrefix(dir, testkitDir) {
			assert.Greater(t, len(users[p.ImportPath]), 1, "move %s below the only command that uses it: %v", dir, users[p.ImportPath])
		}
	}
}

func TestLayoutImportsGoDown(t *testing.T) {
	skip.UnderRace(t)
	for _, p := range listPackages(t) {
		assert.Empty(t, forbiddenImports(p))
	}
}

func TestLayoutCheckSeesAnUpwardImport(t *testing.T) {
	skip.UnderRace(t)
	upward := goPackage{ImportPath: module + "/fsm", Imports: []string{"fmt", module + "/cluster"}}
	assert.Len(t, forbiddenImports(upward), 1)

	throughTest := goPackage{ImportPath: module + "/jepsen/check", XTestImports: []string{module + "/httpapi/kinds/lease"}}
	assert.Len(t, forbiddenImports(throughTest), 1)

	nowhere := goPackage{ImportPath: module + "/util", Imports: []string{"fmt"}}
	assert.Len(t, forbiddenImports(nowhere), 1)

	simulator := goPackage{ImportPath: module + "/jepsen/sim", Imports: []string{module + "/cluster", module + "/fsm"}}
	assert.Empty(t, forbiddenImports(simulator))

	fine := goPackage{ImportPath: module + "/cmd/leasehold", Imports: []string{module + "/cmd/leasehold/internal/bench", module + "/fsm"}}
	assert.Empty(t, forbiddenImports(fine))
}

func TestLayoutCheckSeesABannedImport(t *testing.T) {
	skip.UnderRace(t)
	for from, to := range map[string]string{
		"cluster/internal/rpc":         module + "/cluster",
		"httpapi/controllers":          module + "/httpapi",
		"httpapi/internal/decide":      "net/http",
		"cmd/internal/admin":           module + "/cmd/internal/testkit/devtest",
		"cmd/leasehold/internal/serve": module + "/cmd/leasehold/internal/setup/ca",
		"cmd/leasehold/internal/dev":   module + "/cmd/leasehold/internal/serve",
		"cmd/leasehold/leaseholdtest":  module + "/cmd/leasehold/internal/serve",
		"fsm":                          "k8s.io/api/core/v1",
	} {
		assert.Len(t, forbiddenImports(goPackage{ImportPath: module + "/" + from, Imports: []string{to}}), 1, from)
	}
}

func TestLayoutTopLevelHoldsOnlyWhatIsAllowed(t *testing.T) {
	skip.UnderRace(t)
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
	allowed = slices.Concat(allowed, exceptions[dirOf(p.ImportPath)])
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
		if !mayImportCommand(p.ImportPath, commandOf(imported)) {
			faults = append(faults, p.ImportPath+" must not import "+imported+": only package main puts commands together")
		}
		if strings.HasPrefix(dirOf(imported), testkitDir) && !strings.HasPrefix(dirOf(p.ImportPath), testkitDir) {
			faults = append(faults, p.ImportPath+" must not import "+imported+": it is only for tests")
		}
	}
	return faults
}

// mayImportCommand reports whether a package may import those of a command. An empty command stands for any other package.
func mayImportCommand(importPath, command string) bool {
	own := commandOf(importPath)
	return command == "" || command == own || dirOf(importPath) == "cmd/leasehold" || slices.Contains(commandImports[own], command)
}

// commandOf returns the directory in commandsDir that holds a package, or "" if the package is elsewhere.
func commandOf(importPath string) string {
	below, found := strings.CutPrefix(dirOf(importPath), commandsDir)
	if !found {
		return ""
	}
	command, _, _ := strings.Cut(below, "/")
	return command
}

// dirOf returns the directory of a package of this module, and the import path of any other.
func dirOf(importPath string) string { return strings.TrimPrefix(importPath, module+"/") }

// matchesPackage reports whether a field of a ban includes importPath.
func matchesPackage(patterns, importPath string) bool {
	path := dirOf(importPath)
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

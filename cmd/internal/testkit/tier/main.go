// Command tier prints the arguments with which go test runs some tiers of the tests in some packages.
//
//	tier [-race] TIER[+TIER] PACKAGE...
//
// The first line is a -run or -skip flag, and each further line is a package. A test is in the tier quick, unless a directive says
// otherwise. A directive before the package clause applies to the whole file, and one in a test's comment overrides it:
//
//	//test:quick      make test
//	//test:extended   make test-timed
//	//test:untimed    make test-untimed, for tests that only compute, so that CI can run them at a low priority
//
// With -race, it leaves out the fuzz targets and the tests with the directive //test:norace.
package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

var (
	tiers    = []string{"quick", "extended", "untimed"}
	testName = regexp.MustCompile(`^(Test|Fuzz|Example)`)
	// directive also matches common misspellings, so that they are rejected. gofmt turns "//test: x" into "// test: x".
	directive = regexp.MustCompile(`^//test:|^// test:\w+$|(?i)^/[/*](\s*tests?[-: ]\s*|\w+\W?)(quick|extended|untimed|norace)\b`)
)

func main() {
	race := flag.Bool("race", false, "select the tests for the race detector")
	flag.Parse()
	chosen := strings.Split(flag.Arg(0), "+")
	if flag.NArg() < 2 || slices.ContainsFunc(chosen, func(tier string) bool { return !slices.Contains(tiers, tier) }) {
		fmt.Fprintf(os.Stderr, "usage: tier [-race] TIER[+TIER] PACKAGE...\nThe tiers are %s.\n", strings.Join(tiers, ", "))
		os.Exit(2)
	}
	lines, err := arguments(selection{chosen, *race}, flag.Args()[1:])
	if err != nil {
		fmt.Fprintln(os.Stderr, "tier:", err)
		os.Exit(1)
	}
	fmt.Println(strings.Join(lines, "\n"))
}

type test struct {
	name, tier string
	noRace     bool
}

type selection struct {
	tiers []string
	race  bool
}

func (s selection) has(t test) bool { return slices.Contains(s.tiers, t.tier) && !(s.race && t.noRace) }

// arguments keeps the order of the patterns, in which go test starts the packages.
func arguments(selected selection, patterns []string) ([]string, error) {
	list := exec.Command("go", append([]string{"list", "-find", "-json=Dir,ImportPath,TestGoFiles,XTestGoFiles"}, patterns...)...)
	list.Stderr = os.Stderr
	listed, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	var packages []string
	run, skip := map[string]string{}, map[string]string{} // from a name to a package that has it
	for decoder := json.NewDecoder(bytes.NewReader(listed)); decoder.More(); {
		var p struct {
			Dir, ImportPath           string
			TestGoFiles, XTestGoFiles []string
		}
		if err := decoder.Decode(&p); err != nil {
			return nil, err
		}
		var tests []test
		for _, file := range slices.Concat(p.TestGoFiles, p.XTestGoFiles) {
			more, err := readTests(filepath.Join(p.Dir, file))
			if err != nil {
				return nil, err
			}
			tests = append(tests, more...)
		}
		if !slices.ContainsFunc(tests, selected.has) {
			continue
		}
		packages = append(packages, p.ImportPath)
		for _, t := range tests {
			if selected.has(t) {
				run[t.name] = p.ImportPath
			} else {
				skip[t.name] = p.ImportPath
			}
		}
	}
	if len(packages) == 0 {
		return nil, fmt.Errorf("no test in %s is selected", strings.Join(patterns, " "))
	}
	for name, in := range run {
		if out, both := skip[name]; both { // one flag applies to all packages
			return nil, fmt.Errorf("%s is selected in %s, but not in %s: rename one of them", name, in, out)
		}
	}
	option, names := "-skip", skip
	if len(run) < len(skip) {
		option, names = "-run", run
	}
	return append([]string{option + "=^(" + strings.Join(slices.Sorted(maps.Keys(names)), "|") + ")$"}, packages...), nil
}

// readTests returns the tests of a file. It rejects a directive that is unknown, or that applies to nothing.
func readTests(path string) ([]test, error) {
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, path, nil, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	defaults, tests := test{}, []test(nil)
	documents := map[*ast.CommentGroup]int{} // the index in tests
	for _, declaration := range file.Decls {
		if f, ok := declaration.(*ast.FuncDecl); ok && f.Recv == nil && f.Name.Name != "TestMain" && testName.MatchString(f.Name.Name) {
			documents[f.Doc] = len(tests)
			tests = append(tests, test{name: f.Name.Name, noRace: strings.HasPrefix(f.Name.Name, "Fuzz")})
		}
	}
	for _, group := range file.Comments {
		var target *test
		if i, ok := documents[group]; ok {
			target = &tests[i]
		} else if group.End() < file.Package {
			target = &defaults
		}
		for _, comment := range group.List {
			switch word := strings.TrimPrefix(strings.TrimSpace(comment.Text), "//test:"); {
			case !directive.MatchString(comment.Text):
			case target == nil:
				return nil, fmt.Errorf("%s: put %s directly above a test, or before the package clause", positions.Position(comment.Pos()), comment.Text)
			case word == "norace":
				target.noRace = true
			case slices.Contains(tiers, word) && target.tier != "":
				return nil, fmt.Errorf("%s: %s follows //test:%s; keep one of them", positions.Position(comment.Pos()), comment.Text, target.tier)
			case slices.Contains(tiers, word):
				target.tier = word
			default:
				return nil, fmt.Errorf("%s: %q is not one of //test:%s and //test:norace", positions.Position(comment.Pos()), comment.Text, strings.Join(tiers, ", //test:"))
			}
		}
	}
	for i, t := range tests {
		tests[i] = test{t.name, cmp.Or(t.tier, defaults.tier, "quick"), t.noRace || defaults.noRace}
	}
	return tests, nil
}

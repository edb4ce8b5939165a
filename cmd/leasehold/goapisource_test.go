package main

import (
	"errors"
	"go/ast"
	"go/build"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/tools/txtar"
)

// goSource checks the types of this repository's packages, without the bodies of functions. It reads their files itself, so that go
// test notices a change in a package that the test does not import. Other packages come from the compiler's export data.
type goSource struct {
	t       *testing.T
	root    string
	fset    *token.FileSet
	files   map[string][]*ast.File    // by import path
	checked map[string]*types.Package // by import path
	outside types.Importer
}

// readGoSource parses the packages of all modules at root, as they are built for Linux, except commands.
func readGoSource(t *testing.T, root string) *goSource {
	t.Helper()
	s := &goSource{t, root, token.NewFileSet(), map[string][]*ast.File{}, map[string]*types.Package{}, nil}
	linux := build.Default
	linux.GOOS = "linux"
	for room := range rooms {
		require.NoError(t, fs.WalkDir(os.DirFS(root), room, func(dir string, entry fs.DirEntry, err error) error {
			if err != nil || !entry.IsDir() {
				return err
			}
			if entry.Name() == "testdata" || entry.Name() == "node_modules" {
				return fs.SkipDir
			}
			p, err := linux.ImportDir(filepath.Join(root, dir), 0)
			if _, empty := errors.AsType[*build.NoGoError](err); empty || p.IsCommand() {
				return nil
			}
			for _, name := range p.GoFiles {
				s.parse(dir, filepath.Join(p.Dir, name), nil)
			}
			return err
		}))
	}
	return s
}

// parse adds a file to the package in dir. It reads the file if text is nil.
func (s *goSource) parse(dir, name string, text any) {
	file, err := parser.ParseFile(s.fset, name, text, parser.SkipObjectResolution)
	require.NoError(s.t, err)
	s.files[module+"/"+dir] = append(s.files[module+"/"+dir], file)
}

// public returns publicPackages.
func (s *goSource) public() (packages []*types.Package) {
	for _, dir := range publicPackages {
		packages = append(packages, s.load(module+"/"+dir))
	}
	return packages
}

// readDeclarations returns the packages of an archive that declare has made. They import each other, and today's dependencies.
func (s *goSource) readDeclarations(archive *txtar.Archive) (packages []*types.Package) {
	before := &goSource{s.t, s.root, s.fset, map[string][]*ast.File{}, map[string]*types.Package{}, s.dependencies()}
	for _, file := range archive.Files {
		before.parse(file.Name, file.Name, file.Data)
	}
	for _, file := range archive.Files {
		packages = append(packages, before.load(module+"/"+file.Name))
	}
	return packages
}

// load returns a package of this repository, nil if there is none with that path.
func (s *goSource) load(path string) *types.Package {
	if s.checked[path] != nil || s.files[path] == nil {
		return s.checked[path]
	}
	config := types.Config{IgnoreFuncBodies: true, Importer: importerFunc(func(imported string) (*types.Package, error) {
		if p := s.load(imported); p != nil {
			return p, nil
		}
		return s.dependencies().Import(imported)
	})}
	p, err := config.Check(path, s.fset, s.files[path], nil)
	if err != nil {
		s.t.Error(err)
	}
	s.checked[path] = p
	return p
}

type importerFunc func(path string) (*types.Package, error)

func (f importerFunc) Import(path string) (*types.Package, error) { return f(path) }

// dependencies returns the importer for other modules and the standard library. It uses the main module's versions for leaselock too,
// which saves compiling a second client-go.
func (s *goSource) dependencies() types.Importer {
	if s.outside != nil {
		return s.outside
	}
	imports := map[string]bool{}
	for _, files := range s.files {
		for _, file := range files {
			for _, spec := range file.Imports {
				if imported, _ := strconv.Unquote(spec.Path.Value); roomOf(imported) == "" {
					imports[imported] = true
				}
			}
		}
	}
	list := exec.Command("go", slices.AppendSeq([]string{"list", "-export", "-deps", "-f", "{{.ImportPath}} {{.Export}}"}, maps.Keys(imports))...)
	var messages strings.Builder
	list.Dir, list.Env, list.Stderr = s.root, append(os.Environ(), "GOOS=linux"), &messages
	out, err := list.Output()
	require.NoError(s.t, err, messages.String())
	exports := map[string]string{}
	for line := range strings.Lines(string(out)) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		exports[path] = file
	}
	s.outside = importer.ForCompiler(s.fset, "gc", func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) })
	return s.outside
}

// Command typecheck checks that the packages and tests of modules compile for another system:
//
//	typecheck GOOS/GOARCH DIR...
//
// Each DIR is the root of a module. go vet would compile every dependency for that system first. This reads only their
// declarations, which takes less than a tenth of the time.
package main

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/tools/go/packages"
)

func main() {
	if len(os.Args) < 3 {
		fmt.Fprintln(os.Stderr, "usage: typecheck GOOS/GOARCH DIR...")
		os.Exit(2)
	}
	status := 0
	for _, dir := range os.Args[2:] {
		if err := check(os.Args[1], dir); err != nil {
			fmt.Fprintf(os.Stderr, "%s does not compile for %s:\n%v\n", dir, os.Args[1], err)
			status = 1
		}
	}
	os.Exit(status)
}

// check returns the errors in the packages of the module in dir.
func check(platform, dir string) error {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	system, architecture, _ := strings.Cut(platform, "/")
	own, err := packages.Load(&packages.Config{
		Dir: dir, Tests: true, Env: append(os.Environ(), "GOOS="+system, "GOARCH="+architecture, "PWD="+dir),
		Mode: packages.LoadAllSyntax &^ packages.NeedTypesInfo,
		ParseFile: func(fset *token.FileSet, name string, text []byte) (*ast.File, error) {
			file, err := parser.ParseFile(fset, name, text, parser.SkipObjectResolution)
			if err == nil && !strings.HasPrefix(name, dir+string(filepath.Separator)) {
				emptyFunctions(file)
			}
			return file, err
		},
	}, "./...")
	if err != nil {
		return err
	}
	if len(own) == 0 {
		return errors.New("found no package")
	}
	var found []error
	for _, p := range own {
		if strings.HasSuffix(p.ID, ".test") {
			continue // the generated main function of a test lies outside dir
		}
		for _, err := range p.Errors {
			found = append(found, err)
		}
	}
	return errors.Join(found...)
}

// emptyFunctions removes the statements of a file's functions. That causes errors in its own package, but none in those that import it.
func emptyFunctions(file *ast.File) {
	for _, declaration := range file.Decls {
		if function, ok := declaration.(*ast.FuncDecl); ok && function.Body != nil {
			function.Body.List = nil
		}
	}
}

package main

import (
	"bytes"
	"fmt"
	"go/constant"
	"go/types"
	"maps"
	"slices"
	"strings"

	"golang.org/x/tools/txtar"
)

// declare returns the API of packages as Go source, with one file for each package and one declaration on each line. It holds the
// exported names, and the unexported and internal types that these lead to. Unlike export data, source is read by every later toolchain.
func declare(packages []*types.Package) *txtar.Archive {
	d := declarations{}
	for _, p := range packages {
		for _, name := range p.Scope().Names() {
			if object := p.Scope().Lookup(name); object.Exported() {
				d.add(object)
			}
		}
	}
	archive := &txtar.Archive{}
	for _, dir := range slices.Sorted(maps.Keys(d)) {
		archive.Files = append(archive.Files, txtar.File{Name: dir, Data: d[dir].text()})
	}
	return archive
}

// declarations holds the file of each package, by its directory.
type declarations map[string]*declaredFile

type declaredFile struct {
	of      *types.Package
	imports map[string]string // import paths by name
	lines   map[string]string // by the name that they declare
}

// add declares an object of this repository, and the types that it leads to.
func (d declarations) add(object types.Object) {
	if object.Pkg() == nil || roomOf(object.Pkg().Path()) == "" {
		return
	}
	dir, name := strings.TrimPrefix(object.Pkg().Path(), module+"/"), object.Name()
	if d[dir] == nil {
		d[dir] = &declaredFile{object.Pkg(), map[string]string{}, map[string]string{}}
	}
	f := d[dir]
	if _, added := f.lines[name]; added {
		return
	}
	f.lines[name] = "" // a type may lead to itself
	switch object := object.(type) {
	case *types.Const:
		f.lines[name] = "const " + name + d.constant(f, object)
	case *types.Var:
		f.lines[name] = "var " + name + " " + d.spell(f, object.Type())
	case *types.Func:
		f.lines[name] = "func " + name + d.signature(f, object)
	case *types.TypeName:
		f.lines[name] = "type " + d.definition(f, object)
	}
}

func (d declarations) constant(f *declaredFile, c *types.Const) string {
	value := c.Val().ExactString()
	if c.Val().Kind() == constant.Float {
		value = "1.0 * " + value // the exact form is a fraction of integers
	}
	basic, _ := c.Type().(*types.Basic)
	switch {
	case basic == nil || basic.Info()&types.IsUntyped == 0:
		return " " + d.spell(f, c.Type()) + " = " + value
	case basic.Kind() == types.UntypedRune:
		return ` = '\x00' + ` + value
	}
	return " = " + value
}

func (d declarations) signature(f *declaredFile, function *types.Func) string {
	text := strings.TrimPrefix(d.spell(f, function.Type()), "func")
	if function.Signature().TypeParams().Len() > 0 {
		text += " {}" // a generic function must have a body
	}
	return text
}

// definition returns a type's name, what it stands for, and its exported methods.
func (d declarations) definition(f *declaredFile, name *types.TypeName) string {
	text := types.TypeString(name.Type(), f.qualify) // with the type parameters
	if alias, ok := name.Type().(*types.Alias); ok {
		return text + " = " + d.spell(f, alias.Rhs())
	}
	named := name.Type().(*types.Named)
	for parameter := range named.TypeParams().TypeParams() {
		d.follow(parameter.Constraint())
	}
	var methods []string
	for method := range named.Methods() {
		if method.Exported() {
			methods = append(methods, fmt.Sprintf("\nfunc (%s) %s%s", d.spell(f, method.Signature().Recv().Type()), method.Name(), d.signature(f, method)))
		}
	}
	slices.Sort(methods)
	return text + " " + d.spell(f, withoutPrivateFields(named.Underlying())) + strings.Join(methods, "")
}

// withoutPrivateFields drops tags, and the fields that other packages cannot select. A struct that is not comparable stays so.
func withoutPrivateFields(t types.Type) types.Type {
	all, ok := t.(*types.Struct)
	if !ok {
		return t
	}
	fields := slices.DeleteFunc(slices.Collect(all.Fields()), func(field *types.Var) bool { return !field.Exported() && !field.Embedded() })
	if !types.Comparable(all) && types.Comparable(types.NewStruct(fields, nil)) {
		fields = append(fields, types.NewField(0, nil, "_", types.NewSlice(types.Typ[types.Int]), false))
	}
	return types.NewStruct(fields, nil)
}

// spell returns a type as f writes it, and declares the types in it.
func (d declarations) spell(f *declaredFile, t types.Type) string {
	d.follow(t)
	return types.TypeString(t, f.qualify)
}

func (d declarations) follow(t types.Type) {
	switch t := t.(type) {
	case interface {
		Obj() *types.TypeName
		TypeArgs() *types.TypeList
	}: // a defined type or an alias
		d.add(t.Obj())
		for argument := range t.TypeArgs().Types() {
			d.follow(argument)
		}
	case *types.Map:
		d.follow(t.Key())
		d.follow(t.Elem())
	case interface{ Elem() types.Type }:
		d.follow(t.Elem())
	case *types.Struct:
		for field := range t.Fields() {
			d.follow(field.Type())
		}
	case *types.Signature:
		for parameter := range t.TypeParams().TypeParams() {
			d.follow(parameter.Constraint())
		}
		for _, v := range slices.AppendSeq(slices.Collect(t.Params().Variables()), t.Results().Variables()) {
			d.follow(v.Type())
		}
	case *types.Interface:
		for embedded := range t.EmbeddedTypes() {
			d.follow(embedded)
		}
		for method := range t.ExplicitMethods() {
			d.follow(method.Type())
		}
	case *types.Union:
		for term := range t.Terms() {
			d.follow(term.Type())
		}
	}
}

// qualify returns the name by which f imports a package.
func (f *declaredFile) qualify(p *types.Package) string {
	if p == f.of {
		return ""
	}
	name := p.Name()
	for f.imports[name] != "" && f.imports[name] != p.Path() || f.of.Scope().Lookup(name) != nil {
		name += "_"
	}
	f.imports[name] = p.Path()
	return name
}

func (f *declaredFile) text() []byte {
	var text bytes.Buffer
	fmt.Fprintln(&text, "package", f.of.Name())
	for _, name := range slices.Sorted(maps.Keys(f.imports)) {
		fmt.Fprintf(&text, "import %s %q\n", name, f.imports[name])
	}
	for _, name := range slices.Sorted(maps.Keys(f.lines)) {
		fmt.Fprintln(&text, f.lines[name])
	}
	return text.Bytes()
}

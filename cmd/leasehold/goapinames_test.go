//test:norace

package main

import (
	"go/token"
	"go/types"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"golang.org/x/tools/txtar"
)

// exportedNames returns the names that another module can use, given the packages of an archive that declare has made: DIR.Name for
// a declaration, and DIR.Type.Name for a field or method. The members of an internal or unexported type are named after its exported
// alias, or after the type itself if it has none.
func exportedNames(packages []*types.Package) map[string]bool {
	names, aliased := map[string]bool{}, map[types.Type]bool{}
	nameOf := func(object types.Object) string {
		return strings.TrimPrefix(object.Pkg().Path(), module+"/") + "." + object.Name()
	}
	addMembers := func(object types.Object) {
		for _, member := range members(object.Type()) {
			names[nameOf(object)+"."+member] = true
		}
	}
	var hidden []types.Object
	for _, p := range packages {
		for _, name := range p.Scope().Names() {
			object := p.Scope().Lookup(name)
			if !object.Exported() || isInternal(p.Path()) {
				hidden = append(hidden, object)
				continue
			}
			names[nameOf(object)] = true
			if _, isType := object.(*types.TypeName); isType {
				aliased[types.Unalias(object.Type())] = true
				addMembers(object)
			}
		}
	}
	for _, object := range hidden {
		if !aliased[types.Unalias(object.Type())] {
			addMembers(object)
		}
	}
	return names
}

// members returns the exported fields and methods of a type, promoted ones included.
func members(t types.Type) []string {
	names := fieldNames(t, map[types.Type]bool{})
	for _, receiver := range []types.Type{t, types.NewPointer(t)} { // a pointer to an interface has no methods
		for method := range types.NewMethodSet(receiver).Methods() {
			names = append(names, method.Obj().Name())
		}
	}
	return slices.DeleteFunc(names, func(name string) bool { return !token.IsExported(name) })
}

func fieldNames(t types.Type, seen map[types.Type]bool) (names []string) {
	if pointer, ok := t.Underlying().(*types.Pointer); ok {
		t = pointer.Elem()
	}
	all, ok := t.Underlying().(*types.Struct)
	if !ok || seen[all] {
		return nil
	}
	seen[all] = true
	for field := range all.Fields() {
		names = append(names, field.Name())
		if field.Embedded() {
			names = append(names, fieldNames(field.Type(), seen)...)
		}
	}
	return names
}

func TestExportedNamesIncludeMembersOfAliasedAndReturnedTypes(t *testing.T) {
	source := &goSource{t: t, fset: token.NewFileSet()}
	names := exportedNames(source.readDeclarations(txtar.Parse([]byte(`
-- fsm --
package fsm
import "` + module + `/fsm/internal/inner"
type Alias = inner.Aliased
type Reader interface{ Read() }
type Outer struct{ *base; private int }
type base struct{ Promoted int }
func Open() inner.Returned
-- fsm/internal/inner --
package inner
type Aliased struct{ Field int }
func (*Aliased) Method()
type Returned struct{ Field int }
`))))
	assert.Equal(t, []string{
		"fsm.Alias", "fsm.Alias.Field", "fsm.Alias.Method", "fsm.Open", "fsm.Outer", "fsm.Outer.Promoted", "fsm.Reader", "fsm.Reader.Read",
		"fsm.base.Promoted", "fsm/internal/inner.Returned.Field",
	}, slices.Sorted(maps.Keys(names)))
}

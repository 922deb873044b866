package main

import (
	"fmt"
	"go/types"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
)

// compareAll returns the changes that are incompatible with any of releases, and the additions since the
// last of them.
func compareAll(releases []*apidiff.Module, current *apidiff.Module) (broken, added []string) {
	for _, released := range releases {
		var more []string
		more, added = compare(released, current)
		broken = append(broken, more...)
	}
	slices.Sort(broken)
	return slices.Compact(broken), added
}

// compare returns the incompatible changes and the additions from released to current, sorted.
//
// apidiff reports every use of a type that moved to another package, even if an alias remains, and
// then skips the type's members. Its "changed from" findings are therefore replaced by those of
// [matcher], which follows aliases.
func compare(released, current *apidiff.Module) (broken, added []string) {
	for _, c := range apidiff.ModuleChanges(released, current).Changes {
		switch {
		case c.Compatible:
			added = append(added, c.Message)
		case !strings.Contains(c.Message, ": changed from "):
			broken = append(broken, c.Message)
		}
	}
	m := matcher{}
	for _, p := range current.Packages {
		m[p.Path()] = p
		m.addLibraries(p)
	}
	for _, p := range released.Packages {
		for _, name := range p.Scope().Names() {
			broken = append(broken, m.changes(p.Scope().Lookup(name))...)
		}
	}
	slices.Sort(broken)
	slices.Sort(added)
	return broken, added
}

// matcher holds the current public packages, and the libraries that they use, by import path.
type matcher map[string]*types.Package

// addLibraries adds the packages of other modules that p imports, directly or through this module.
func (m matcher) addLibraries(p *types.Package) {
	for _, imported := range p.Imports() {
		if strings.HasPrefix(imported.Path(), modulePath) {
			m.addLibraries(imported)
		} else {
			m[imported.Path()] = imported
		}
	}
}

// successor returns the current public object with the name of a released one, or nil.
func (m matcher) successor(old types.Object) types.Object {
	if old.Pkg() == nil || m[old.Pkg().Path()] == nil || !old.Exported() {
		return nil
	}
	return m[old.Pkg().Path()].Scope().Lookup(old.Name())
}

// changes reports whether the type of a package-level object, or of one of its members, has changed.
func (m matcher) changes(old types.Object) (found []string) {
	cur := m.successor(old)
	if cur == nil {
		return nil // apidiff reports removals
	}
	name := "." + strings.TrimPrefix(old.Pkg().Path(), modulePath) + "." + old.Name()
	_, isType := old.(*types.TypeName)
	if !sameKind(old, cur) || !m.same(old.Type(), cur.Type()) || isType && !m.same(old.Type().Underlying(), cur.Type().Underlying()) {
		return []string{name + ": type changed"}
	}
	if !isType {
		return nil
	}
	moved := types.Unalias(cur.Type()) != cur.Type()
	if moved && types.Comparable(old.Type()) && !types.Comparable(cur.Type()) {
		found = append(found, name+": old is comparable, new is not")
	}
	for _, member := range members(old.Type()) {
		switch now, _, _ := types.LookupFieldOrMethod(cur.Type(), true, nil, member.Name()); {
		case now == nil && moved:
			found = append(found, name+"."+member.Name()+": removed")
		case now != nil && !(sameKind(member, now) && m.same(member.Type(), now.Type())):
			found = append(found, name+"."+member.Name()+": type changed")
		}
	}
	return found
}

// members returns the exported fields and methods of t.
func members(t types.Type) (list []types.Object) {
	if s, ok := t.Underlying().(*types.Struct); ok {
		for f := range s.Fields() {
			list = append(list, f)
		}
	}
	if !types.IsInterface(t) {
		t = types.NewPointer(t)
	}
	for method := range types.NewMethodSet(t).Methods() {
		list = append(list, method.Obj())
	}
	return slices.DeleteFunc(list, func(o types.Object) bool { return !o.Exported() })
}

func sameKind(a, b any) bool { return fmt.Sprintf("%T", a) == fmt.Sprintf("%T", b) }

// same reports whether a released type and a current one are the same to an importer, who cannot
// name internal or unexported types. It leaves the members of structs and interfaces to the caller.
func (m matcher) same(old, cur types.Type) bool {
	old, cur = types.Unalias(old), types.Unalias(cur)
	if !sameKind(old, cur) {
		return false
	}
	switch old := old.(type) {
	case *types.Named:
		return m.sameNamed(old, cur.(*types.Named))
	case *types.Signature:
		cur := cur.(*types.Signature)
		return old.Variadic() == cur.Variadic() && m.same(old.Params(), cur.Params()) && m.same(old.Results(), cur.Results())
	case *types.Tuple:
		return slices.EqualFunc(slices.Collect(old.Variables()), slices.Collect(cur.(*types.Tuple).Variables()),
			func(a, b *types.Var) bool { return m.same(a.Type(), b.Type()) })
	case *types.Map:
		return m.same(old.Key(), cur.(*types.Map).Key()) && m.same(old.Elem(), elem(cur))
	case *types.Array:
		return old.Len() == cur.(*types.Array).Len() && m.same(old.Elem(), elem(cur))
	case *types.Chan:
		return old.Dir() == cur.(*types.Chan).Dir() && m.same(old.Elem(), elem(cur))
	case *types.Pointer, *types.Slice:
		return m.same(elem(old), elem(cur))
	case *types.Basic:
		return types.Identical(old, cur)
	}
	return true
}

func elem(t types.Type) types.Type { return t.(interface{ Elem() types.Type }).Elem() }

func (m matcher) sameNamed(old, cur *types.Named) bool {
	if old.TypeArgs() != nil && !slices.EqualFunc(slices.Collect(old.TypeArgs().Types()), slices.Collect(cur.TypeArgs().Types()), m.same) {
		return false
	}
	if successor := m.successor(old.Obj()); successor != nil {
		named, ok := types.Unalias(successor.Type()).(*types.Named)
		return ok && named.Origin().String() == cur.Origin().String()
	}
	if strings.HasPrefix(old.String(), modulePath) {
		return strings.HasPrefix(cur.String(), modulePath)
	}
	return old.Origin().String() == cur.Origin().String()
}

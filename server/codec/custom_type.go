package codec

import (
	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/own"
)

// A custom-type value is serialized as a module value: the field count, then each field and its data as
// strings.

func writeCustom(w *rdb.Writer, v keyspace.Value) {
	view := own.ViewOf(v)
	t := view.Type()
	w.PutValue(rdb.Value{Kind: rdb.KindCustom, Type: rdb.TypeModule2, ModuleName: t.Name, ModuleVersion: t.Version, EachPart: func(put func(*rdb.ModulePart)) {
		put(&rdb.ModulePart{Code: rdb.ModuleUint, Int: uint64(view.Len())})
		part := rdb.ModulePart{Code: rdb.ModuleString}
		for field, data := range view.All() {
			part.String = field
			put(&part)
			part.String = data
			put(&part)
		}
	}})
}

func readCustom(v *rdb.Value) (keyspace.Value, error) {
	t := own.Type{Name: v.ModuleName, Version: v.ModuleVersion}
	if v.Packed == nil || !t.Valid() {
		return keyspace.Value{}, errCorruptModule
	}
	count, _ := v.Packed.Next()
	if count.Int == 0 {
		return keyspace.Value{}, ErrEmpty
	}
	e := own.Change(own.View{}, t, nil)
	for range count.Int {
		field, _ := v.Packed.Next()
		data, ok := v.Packed.Next()
		if !ok {
			return keyspace.Value{}, errCorruptModule
		}
		if !e.Put(field.String, data.String) {
			return keyspace.Value{}, errDuplicate
		}
	}
	return e.Value(), nil
}

package codec

import (
	"errors"
	"fmt"
	"testing"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/server/keyspace/own"
)

// Small and large custom-type values keep their type, version and fields through a DUMP round trip.
func TestCustomTypeRoundTrip(t *testing.T) {
	for _, n := range []int{1, 5, 3000} {
		e := own.Change(own.View{}, own.Type{Name: "counters1", Version: 1023}, nil)
		for i := range n {
			e.Put(fmt.Append(nil, "field", i), fmt.Append(nil, i*i))
		}
		v := e.Value()
		read, err := rdb.ParseDump(payload(t, v))
		if err != nil {
			t.Fatal(err)
		}
		again, err := Read(&read, &Limits{})
		if err != nil {
			t.Fatal(err)
		}
		var a, b Digest
		a.MixValue(v, false)
		if b.MixValue(again, false); a != b || own.ViewOf(again).Type().Version != 1023 || own.ViewOf(again).Len() != n {
			t.Errorf("wrote %d fields, decoded %d with type %v", n, own.ViewOf(again).Len(), own.ViewOf(again).Type())
		}
	}
	empty := own.Change(own.View{}, own.Type{Name: "counters1"}, nil)
	read, err := rdb.ParseDump(payload(t, empty.Value()))
	if err == nil {
		_, err = Read(&read, &Limits{})
	}
	if !errors.Is(err, ErrEmpty) {
		t.Errorf("value without fields: got %v, want ErrEmpty", err)
	}
	twice := rdb.Value{Kind: rdb.KindCustom, Type: rdb.TypeModule2, ModuleName: "counters1", Parts: []rdb.ModulePart{{Code: rdb.ModuleUint, Int: 2}}}
	for range 4 {
		twice.Parts = append(twice.Parts, rdb.ModulePart{Code: rdb.ModuleString, String: []byte("x")})
	}
	read, err = rdb.ParseDump(new(rdb.Appender).AppendDump(nil, twice, rdb.Version))
	if err == nil {
		_, err = Read(&read, &Limits{})
	}
	if !errors.Is(err, errDuplicate) {
		t.Errorf("duplicate field: got %v, want errDuplicate", err)
	}
}

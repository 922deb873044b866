package codec

import (
	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/server/internal/array"
	"github.com/vedette-ha/vedette/server/keyspace"
)

func writeArray(w *rdb.Writer, o keyspace.Object) {
	a := o.(*array.Array)
	w.PutArrayHead(a.Len(), a.Next)
	var buf []byte
	for i, value := range a.All() {
		buf = append(buf[:0], value...)
		w.PutArrayElement(i, buf)
	}
}

func readArray(v *rdb.Value) (keyspace.Value, error) {
	if len(v.Elements) == 0 {
		return keyspace.Value{}, ErrEmpty
	}
	a := array.New()
	a.Next = v.Next
	for i, value := range v.Elements {
		a.Set(v.Indexes[i], string(value))
	}
	return objectValue(a, nil)
}

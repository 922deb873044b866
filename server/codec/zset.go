package codec

import (
	"github.com/vedette-ha/vedette/internal/encoding/listpack"
	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/zset"
)

func zsetType(v keyspace.Value) rdb.Type {
	if v.Object == nil {
		return rdb.TypeZSetListpack
	}
	return rdb.TypeZSet2
}

func writeZSet(w *rdb.Writer, v keyspace.Value) {
	if v.Object == nil {
		w.PutString(v.Bytes)
		return
	}
	writeZSetObject(w, v.Object)
}

// readZSet decodes a sorted set, as a listpack if it is within the limits. For input that is already a
// listpack, only the member count is checked.
func readZSet(v *rdb.Value, l *Limits) (keyspace.Value, error) {
	if v.Type == rdb.TypeZSetListpack {
		switch n := listpack.Len(v.Blob) / 2; {
		case n == 0:
			return keyspace.Value{}, ErrEmpty
		case n > l.ZSetMaxEntries:
			return objectValue(zset.Unpack(v.Blob), nil)
		}
		return listpackValue(keyspace.ZSet, v.Blob), nil
	}
	n := len(v.Elements)
	if n == 0 {
		return keyspace.Value{}, ErrEmpty
	}
	z, ok := zset.Of(v.Elements, v.Scores)
	if !ok {
		return keyspace.Value{}, errDuplicate
	}
	if n > l.ZSetMaxEntries || longest(v.Elements) > l.ZSetMaxValue || maxListpackSize(v.Elements) > listpack.SizeMax-n*zset.PackedScoreMax {
		return objectValue(z, nil)
	}
	return listpackValue(keyspace.ZSet, z.Pack(listpack.New())), nil
}

// writeZSetObject serializes a sorted set Object as TypeZSet2, highest score first.
func writeZSetObject(w *rdb.Writer, o keyspace.Object) {
	z := o.(*zset.Set)
	w.PutLen(uint64(z.Len()))
	c := z.At(z.Len() - 1)
	for more := true; more && w.Err() == nil; more = c.Prev() {
		w.PutString(c.Member())
		w.PutScore(c.Score())
	}
}

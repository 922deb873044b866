package codec

import (
	"errors"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/server/keyspace"
)

// Limits holds the size thresholds of the compact encodings, from directives such as
// hash-max-listpack-entries.
type Limits struct {
	HashMaxEntries     int // field-value pairs
	HashMaxValue       int // bytes of a field or a value
	ListMaxSize        int // list-max-listpack-size: an element count, or -1 to -5 for 4 to 64 KiB
	ListCompressDepth  int
	SetMaxIntset       int // members
	SetMaxEntries      int // members
	SetMaxValue        int // bytes
	ZSetMaxEntries     int // members
	ZSetMaxValue       int // bytes
	StreamNodeMaxBytes int
	StreamNodeEntries  int
}

var (
	// ErrEmpty is returned for a collection with no elements. Snapshot loading skips such a key, and
	// RESTORE rejects it.
	ErrEmpty = errors.New("the value is empty")

	errDuplicate = errors.New("the value contains a duplicate element")
)

// Type returns the RDB type that Write produces for v in the given RDB version. If v requires a newer
// version, the newer type is returned; see [keyspace.Value.RDBVersion].
func Type(v keyspace.Value, version int) rdb.Type {
	switch v.Kind {
	case keyspace.List:
		return rdb.TypeListQuicklist2
	case keyspace.Hash:
		return hashType(v, version)
	case keyspace.Set:
		return setType(v, version)
	case keyspace.ZSet:
		return zsetType(v)
	case keyspace.Stream:
		return streamType(v, version)
	case keyspace.Array:
		return rdb.TypeArray
	case keyspace.String:
		return rdb.TypeString
	}
	return rdb.TypeModule2
}

// Write serializes v to w, which records any error. The Object of v must not be modified during the
// call.
func Write(w *rdb.Writer, v keyspace.Value) {
	switch v.Kind {
	case keyspace.List:
		writeList(w, v)
	case keyspace.Hash:
		writeHash(w, v)
	case keyspace.Set:
		writeSet(w, v)
	case keyspace.ZSet:
		writeZSet(w, v)
	case keyspace.Stream:
		writeStream(w, v.Object)
	case keyspace.Array:
		writeArray(w, v.Object)
	case keyspace.JSON:
		writeJSON(w, v)
	case keyspace.Vectors:
		writeVectors(w, v)
	case keyspace.Suggestions:
		writeSuggestions(w, v)
	case keyspace.Own:
		writeCustom(w, v)
	case keyspace.String:
		w.PutString(v.Bytes)
	default:
		writeModule(w, v)
	}
}

// Read converts a parsed RDB value to a keyspace value. The result's Bytes may alias v.
func Read(v *rdb.Value, l *Limits) (out keyspace.Value, err error) {
	defer rdb.Contain(&err)
	switch v.Kind {
	case rdb.KindList:
		return readList(v, l)
	case rdb.KindHash:
		return readHash(v, l)
	case rdb.KindSet:
		return readSet(v, l)
	case rdb.KindZSet:
		return readZSet(v, l)
	case rdb.KindStream:
		return readStream(v)
	case rdb.KindArray:
		return readArray(v)
	case rdb.KindJSON:
		return readJSON(v)
	case rdb.KindVectors:
		return readVectors(v)
	case rdb.KindSuggestions:
		return readSuggestions(v)
	case rdb.KindCustom:
		return readCustom(v)
	case rdb.KindString:
		s := v.String
		return keyspace.Value{Kind: keyspace.String, Encoding: keyspace.EncodingOf(s), Bytes: s}, nil
	}
	return readModule(v)
}

// listpackValue returns a listpack-encoded value of type k.
func listpackValue(k keyspace.Kind, blob []byte) keyspace.Value {
	return keyspace.Value{Kind: k, Encoding: keyspace.Listpack, Bytes: blob}
}

// objectValue wraps o in a keyspace.Value, or returns err if it is not nil.
func objectValue(o keyspace.Object, err error) (keyspace.Value, error) {
	if err != nil {
		return keyspace.Value{}, err
	}
	return keyspace.Value{Kind: o.Kind(), Encoding: o.Encoding(), Object: o}, nil
}

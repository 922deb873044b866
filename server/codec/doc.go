// Package codec converts keyspace values to and from the RDB format, for snapshots, DUMP and full
// syncs.
//
// [Type] and [Write] encode a value:
//
//	w.BeginKey(meta, codec.Type(v, w.Version()), key)
//	codec.Write(w, v)
//
// [Read] converts a value parsed by [rdb.Reader] or [rdb.ParseDump] into one that DB.Set or DB.Insert
// can store. It chooses the encoding that Redis would on load: a compact encoding is kept if the value
// is within [Limits].
//
// Write and Read use only their arguments, so they may run on any goroutine. The snapshot encoder calls
// Write with a copy-on-write snapshot of an Object; the decoder calls Read before handing the value to
// the event loop. The result of Read may share memory with the rdb.Value: Bytes may alias Blob, and an
// Object may retain Nodes and Stream. An Object never retains Elements or Blob, because the reader
// reuses those buffers.
//
// Small values are stored in a compact encoding and large ones as an Object:
//
//	type    compact encoding      Object  RDB type
//	string  bytes                 –       0
//	list    listpack (Redis 7.2)  list    18
//	hash    listpack              hash    16, Object: 4; with field TTLs 24, 25 (Valkey: 22)
//	set     intset, listpack      set     11, 20 (version 10: 2), Object: 2
//	zset    listpack              zset    17, Object: 5
//	stream  –                     stream  21 (version 10: 19); with idempotent IDs 26, with released entries 27
//	array   –                     array   28
//	JSON    text                  json    7, in the format of the ReJSON module
//
// Read rejects an empty collection with [ErrEmpty]. It also rejects duplicate fields and members.
package codec

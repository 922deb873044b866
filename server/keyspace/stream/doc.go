// Package stream implements the Redis stream type: entries ordered by ID, and the consumer groups that
// read them.
//
//	s := stream.New()
//	err := s.Add(&packer, stream.Limits{}, id, fields)
//	for it := s.Range(&packer, from, to); it.Next(); {
//		reply(it.ID())
//	}
//
// # Layout
//
// Entries are stored in nodes of about a hundred. A node is a listpack in Redis's format, so RDB files
// and DUMP payloads are byte-identical to Redis's. Only the last node grows. A full node is compressed
// if that saves space: in a columnar encoding if all its entries have the same fields (columns.go),
// otherwise with LZF, as in an RDB file. A [Packer] decompresses nodes for reading. An entry with two
// small numbers takes 4 bytes in the columnar encoding and 19 in Redis.
//
// The nodes and the pending entries lists (PELs) of groups and consumers are B+ trees keyed by ID
// (tree.go). So are the indexes of released entries (released.go), of pending entries by idle time
// (idle.go) and of idempotency IDs (idempotence.go). The offset of the first live entry is cached, so a
// stream trimmed on every XADD does not rescan its tombstones.
//
// # Snapshots
//
// [Stream.Freeze] takes a copy-on-write snapshot: it copies the Stream struct and shares the rest.
// Every shared structure carries an owner token. Freeze gives both streams new tokens, and a stream
// copies any structure with a different token before modifying it. Another goroutine may therefore read
// the snapshot, using its own Packer, while the original is modified. Otherwise nothing here is safe
// for concurrent use.
//
// Source: https://redis.io/docs/latest/develop/data-types/streams/
package stream

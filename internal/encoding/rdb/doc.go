// Package rdb reads and writes the RDB format, used for snapshot files, full syncs and DUMP payloads.
//
// It is independent of the keyspace. A [Writer] encodes a snapshot, and a [Reader] decodes one into
// events. Both work on any byte stream.
//
//	w := rdb.NewWriter(f, rdb.Options{Version: rdb.Version, Compress: true})
//	w.Header()
//	w.Aux("redis-ver", "7.2.5")
//	w.SelectDB(0)
//	w.StringKey(rdb.NoMeta(), []byte("greeting"), []byte("hello"))
//	err := w.End() // the first error from any call above, or from the final flush
//
//	r := rdb.NewReader(f, rdb.ReaderOptions{})
//	for {
//		ev, err := r.Next()
//		if err == io.EOF {
//			break // complete, with a valid checksum
//		}
//		if err != nil {
//			return err // an *rdb.Error with the offset and reason
//		}
//		if rec, ok := ev.(*rdb.Record); ok {
//			use(rec.DB, rec.Key, rec.Value)
//		}
//	}
//
// The Reader supports all data types and encodings of Redis 2.6 to 8.8 and Valkey up to 9.1. It also
// accepts later versions; an unknown type yields an error that names the key. Input is untrusted:
// allocation is bounded by the data actually received, and every compact encoding is validated before
// use.
//
// Sources: https://rdb.fnordig.de/file_format.html, the Redis documentation of DUMP and RESTORE, and
// files written by Redis.
package rdb

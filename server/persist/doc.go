// Package persist writes RDB snapshots and reads them back. It handles files, encoding and buffering
// but never accesses the keyspace: records come in as bytes and go out as events.
//
// Two goroutines write a snapshot. The producer, the server's event loop, scans the keyspace and fills
// batches. The goroutine that runs the [Encoder] encodes them as RDB and writes them to a file, to
// replicas, or both:
//
//	enc := persist.NewEncoder(header, persist.EncoderOptions{RDB: options})
//	go func() {
//		err := persist.SaveFile(path, persist.FileOptions{FsyncEvery: 4 << 20}, func(w io.Writer) error {
//			return enc.Run(ctx, w)
//		})
//		inbox <- saved{err} // on success or failure
//	}()
//
//	// On the event loop, between events:
//	for enc.Ready() && more {
//		b := enc.Batch()
//		more = scan(func(r record) { b.AddString(r.db, r.meta, r.key, r.value) }, b.Full)
//		if err := enc.Send(b); err != nil {
//			// The snapshot failed; saved{err} has the reason.
//		}
//	}
//	enc.Finish()
//
// The event loop never blocks: [Encoder.Send] either queues a batch or aborts the snapshot, and
// [Encoder.Ready] provides backpressure. SAVE, which is meant to block the server, uses
// [Encoder.SendWait].
//
// [SaveFile] renames a file into place only after it is complete and fsynced. [Open] reads a file
// incrementally as events. Errors distinguish a missing file from a corrupt one.
package persist

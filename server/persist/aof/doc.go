// Package aof implements the on-disk format of the append-only file (AOF), compatible with Redis 7's
// multi-part AOF. It deals only with files: it executes no commands and does not decide when to write
// or fsync.
//
// An AOF is a directory ([Folder]) that contains:
//
//   - a base file: a snapshot of the dataset, as RDB or as commands;
//   - incremental files: the writes since the snapshot, appended to the last file ([Log]);
//   - the [Manifest], which lists the other files. Unlisted files are ignored. Files are fsynced before
//     they are listed, and deleted only after a manifest that supersedes them is durable.
//
// A rewrite creates a new base file. It starts a new incremental file at the same instant as the
// snapshot, so that there is no gap. Writes go to both the old and the new incremental file until the
// new manifest is in place:
//
//	log, err := dir.Begin() // receives all later writes
//	size, err := dir.Create(temp, 0, writeSnapshot)
//	err = log.Sync()
//	base, err := dir.Publish(temp, RDB, log)
//
// [Reader] parses the commands in a file, and verifies checksummed batches (batch.go).
// Package inspect checks and repairs files. All disk access
// goes through [FS], so that tests can simulate power loss at any point.
//
// Source: https://redis.io/docs/latest/operate/oss_and_stack/management/persistence/
package aof

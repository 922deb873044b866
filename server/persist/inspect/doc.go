// Package inspect examines and repairs RDB and AOF files offline. It modifies nothing unless asked to.
//
// [CheckRDB] and [CheckAOF] reproduce the output of redis-check-rdb and redis-check-aof, which scripts
// parse. [Scan] reads an RDB file key by key, for [Largest], [Summary] and [JSON].
package inspect

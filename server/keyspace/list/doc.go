// Package list implements Redis's quicklist, a sequence of listpack nodes, for lists too long to store
// as a blob in the keyspace.
//
// Elements are assigned to nodes exactly as in Redis, so that DUMP produces identical bytes. node.go
// has the node size limits, and edit.go the rules for inserting into a full node. A very large element
// gets a plain node, which holds only its raw bytes.
//
// The nodes are the leaves of a counted B-tree (tree.go), so access by index, including at the ends,
// takes logarithmic time.
//
// [List.Freeze] takes a copy-on-write snapshot in constant time. Each branch and node records its
// owner, and a write copies those on its path that the list does not own. Another goroutine may read
// the snapshot while the original is modified. Otherwise a List is not safe for concurrent use.
//
// If Depth is set, interior nodes are compressed (compress.go).
//
// A packed list has the listpack encoding: a single node with no size limit, until the caller converts
// it to a quicklist with [List.Grow].
package list

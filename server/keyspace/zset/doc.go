// Package zset implements sorted sets, ordered by score and then by member.
//
// A small sorted set is "packed": a listpack of alternating members and scores (packed.go). A large one
// is a [Set], which stores each member once, in a leaf of a counted B+ tree:
//
//   - Leaves (leaf.go) are pointer-free byte slices of about 2 KiB that hold the scores, the member end
//     offsets and the members.
//   - Inner nodes (tree.go) hold each child's first score, a prefix of its first member and its entry
//     count, so rank operations take O(log n).
//   - A hash index (index.go) maps members to leaves at eight bytes per member. The tree and the index
//     refer to leaves by ID, so copying a leaf updates only one table entry.
//
// A million 14-byte members take 39 bytes each, a third of what they take in Redis.
//
// Nodes are copy-on-write: each carries the generation of the Set that wrote it, and [Set.Freeze]
// starts a new generation for both copies.
//
// [View] provides read access to both encodings.
package zset

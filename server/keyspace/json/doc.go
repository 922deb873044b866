// Package json stores JSON documents and queries and updates them by path. It is independent of RESP.
//
// # Storage
//
// A document is stored as canonical JSON text, so equal strings and equal numbers have identical bytes:
//
//   - There is no whitespace. Object keys are unique and in insertion order.
//   - Strings are UTF-8, with only quotes, backslashes and control characters escaped.
//   - Integers of up to 64 bits are plain digits. Other numbers use the shortest form that round-trips,
//     always with a fraction or an exponent.
//
// A document of up to [TextMax] bytes is flat text, which the keyspace stores inline. A larger one is a
// [Doc]: a copy-on-write tree with a node for each large array or object, split into chunks of a few
// kilobytes. An update rewrites one chunk, and a snapshot shares the rest.
//
// # Queries and updates
//
// A [Value] is a document or a part of one. [ParsePath] accepts JSONPath and RedisJSON's legacy syntax,
// [Path.Each] visits the matches, and [Doc.Change] edits all matches in one pass.
//
//	path, err := json.ParsePath([]byte("$..price"))
//	err = path.Each(root, func(pos json.Place, v json.Value) bool { … })
//
// Suggested reading order: value.go, tree.go, path.go, match.go, filter.go, change.go.
package json

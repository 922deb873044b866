// Package vectors implements Redis vector sets: named elements with a vector and optional JSON
// attributes, searched by cosine similarity. It is independent of RESP.
//
// The vectors and their HNSW graph are stored in a [vector.Dense], which gives each element a dense
// index (its "place" in the API). Two hash tables map names to indexes and back. An element's HNSW
// level is derived from its name, so graph construction is deterministic and replicas build the same
// graph.
//
// Suggested reading order: set.go, project.go (REDUCE), filter.go and evaluate.go (FILTER expressions),
// load.go (RDB serialization).
package vectors

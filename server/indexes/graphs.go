package indexes

import (
	"slices"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/persist"
)

// graphCommand is the pseudo-command stored in an [rdb.AuxGraph] field: GRAPH index field chunk.
// Clients cannot send it.
const graphCommand = "GRAPH"

// Graphs returns the snapshot aux fields for all vector graphs. They must be written after
// [Set.Definitions].
func (s *Set) Graphs() (all []persist.Aux) {
	for _, ix := range s.all {
		for i := range ix.Fields {
			chunks := ix.SaveGraph(i)
			if chunks == nil {
				continue
			}
			name, field := []byte(ix.name), []byte(ix.Fields[i].Name)
			all = append(all, persist.Aux{Key: rdb.AuxGraph, Later: func(yield func(string) bool) {
				for chunk := range chunks {
					if !yield(string(resp.AppendCommand(nil, []byte(graphCommand), name, field, chunk))) {
						return
					}
				}
			}})
		}
	}
	return all
}

// loadGraph loads a chunk of a saved HNSW vector graph (see graphCommand). An unusable graph is
// rebuilt.
func (s *Set) loadGraph(args [][]byte) {
	if ix := s.byName[string(args[1])]; ix != nil && len(args) == 4 {
		if i := ix.Field(string(args[2])); i >= 0 {
			ix.LoadGraph(i, slices.Clone(args[3]))
		}
	}
}

// canLink reports whether vectors are waiting to be inserted into the index's HNSW graphs and may be
// inserted now. After a load the keyspace scan goes first, because queries wait for the scan and
// restoring a saved graph needs all its vectors.
func (ix *index) canLink() bool {
	return ix.Unlinked() && !(ix.scanning && (ix.recovering || ix.Restoring()))
}

// LinkOne inserts one pending vector into each HNSW graph. It runs on every write as backpressure, so
// that writers cannot outpace graph construction.
func (s *Set) LinkOne() {
	if s.host.Loading() {
		return
	}
	for _, ix := range s.all {
		if ix.canLink() {
			ix.Link(func() bool { return false })
		}
	}
}

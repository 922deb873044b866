package indexes

import (
	"slices"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/persist"
)

// graphCommand begins the value of an [rdb.AuxGraph]: GRAPH index field chunk. No client can send it.
const graphCommand = "GRAPH"

// Graphs returns the graphs of all vector fields, for a snapshot. They follow [Set.Definitions].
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

// loadGraph takes the arguments of a graphCommand. A graph that is not usable is rebuilt.
func (s *Set) loadGraph(args [][]byte) {
	if ix := s.byName[string(args[1])]; ix != nil && len(args) == 4 {
		if i := ix.Field(string(args[2])); i >= 0 {
			ix.LoadGraph(i, slices.Clone(args[3]))
		}
	}
}

// links reports whether there is work on the graphs of an index that can be done now. After a load the scan
// comes first: queries wait for it, and a saved graph needs all vectors.
func (ix *index) links() bool { return ix.Unlinked() && !(ix.scans && (ix.recovers || ix.Restoring())) }

// LinkOne adds one vector to each graph that is behind. Each write pays this, so that writers cannot outrun
// the graphs.
func (s *Set) LinkOne() {
	if s.host.Loading() {
		return
	}
	for _, ix := range s.all {
		if ix.links() {
			ix.Link(func() bool { return false })
		}
	}
}

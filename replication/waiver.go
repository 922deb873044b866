package replication

import (
	"math"

	"github.com/vedette-ha/vedette/internal/lineage"
	"github.com/vedette-ha/vedette/internal/lineage/generation"
)

// rescueWaiver is a sentinel's statement to a deposed master: of the writes under the replication ID fork, the
// master of term has all that were acknowledged. A full sync may discard the others without a rescue file.
// The zero value waives nothing.
type rescueWaiver struct {
	term   uint64
	master string // that master's replication ID
	fork   string
}

// covers reports whether the waiver applies to a full sync of local from master, which leads term.
func (w rescueWaiver) covers(local, master lineage.Dataset, term uint64) bool {
	end, related := lineage.Shared(local, lineage.Dataset{Chain: lineage.Root(w.fork), Offset: math.MaxInt64})
	return related && local.Written <= end && term == w.term && master.Chain.ID() == w.master && master.Chain.Has(w.fork)
}

// waive executes NOLOSS WAIVE on a master. It ignores a waiver unless the server has been in no-loss mode since
// an earlier term of the same range, because it may otherwise have acknowledged writes alone.
func (k *noLossMode) waive(w rescueWaiver) {
	if k.enabled && k.highestTerm > 0 && k.highestTerm <= w.term && generation.Of(k.highestTerm) == generation.Of(w.term) {
		k.waiver = w
	}
}

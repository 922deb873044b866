package job

import (
	"fmt"

	"github.com/vedette-ha/vedette/backup/internal/catalog"
	"github.com/vedette-ha/vedette/internal/lineage"
)

// resumption says where the recording of a stream continues.
type resumption struct {
	chain  lineage.Chain
	offset int64
	start  int64  // of the tip that it extends or begins
	gap    string // why it continues nothing that was recorded; empty if it does
}

// offer describes the stream that a server can send.
type offer struct {
	lineage.Dataset
	oldest      int64 // where its backlog starts
	backlogSize int64
	restored    bool // a restore has created its replication ID
}

const gapUnreadable = "the replication stream was unreadable"

// startAnew returns a resumption at the server's current offset. It claims no ancestors, so that it can only ever
// continue a snapshot of its own.
func (o offer) startAnew(gap string) resumption {
	return resumption{chain: lineage.Root(o.Chain.ID()), offset: o.Offset, start: o.Offset, gap: gap}
}

// tip is an unbroken recording under one replication ID, from start to the offset of its Dataset.
type tip struct {
	lineage.Dataset
	start int64
}

// maxTips is how many earlier branches a stream can continue from.
const maxTips = 16

// resumeFrom returns the latest offset up to which the recorded tips hold the stream of master. After a
// failover that may be before the end of a tip, whose remainder is then abandoned.
// Without such an offset, recording starts anew at the master's current one.
func resumeFrom(tips []tip, master offer) resumption {
	best := resumption{offset: -1}
	for _, t := range tips {
		shared, related := lineage.Shared(t.Dataset, master.Dataset)
		if !related || shared < t.start || shared <= best.offset {
			continue
		}
		best = resumption{chain: master.Chain.Graft(t.Chain).Newest(lineage.MaxBranches), offset: shared, start: shared}
		if t.Chain.ID() == master.Chain.ID() {
			best.start = t.start
		}
	}
	fresh := master.startAnew("")
	switch {
	case len(tips) == 0:
		fresh.gap = catalog.GapStarted
	case best.offset < 0 && master.restored:
		fresh.gap = catalog.GapRestored
	case best.offset < 0:
		fresh.gap = "after a restart or several failovers, the master could not continue the recorded stream"
	case best.offset < master.oldest && master.Offset-best.offset < master.backlogSize:
		fresh.gap = fmt.Sprintf("the master restarted or resynced before the last %d bytes were received", master.Offset-best.offset)
	case best.offset < master.oldest:
		fresh.gap = fmt.Sprintf("the replication backlog no longer held the last %d bytes (raise repl-backlog-size)", master.Offset-best.offset)
	default:
		return best
	}
	return fresh
}

package replication

import (
	"fmt"
	"slices"

	"github.com/vedette-ha/vedette/internal/lineage"
	"github.com/vedette-ha/vedette/internal/resp"
)

// Bytes that carry no data never force a full sync. A replica rewinds over those that its master lacks, and skips
// those that its master can no longer send. Either move is a seek, which leaves the dataset as it is.

// selection says that the stream can be executed in database db from any offset at or after since.
type selection struct {
	db    int // -1 if unknown
	since Offset
}

// at returns the database that is selected at pos, or -1 if it is unknown.
func (s selection) at(pos Offset) int {
	if pos < s.since {
		return -1
	}
	return s.db
}

// gap is a range without writes that precedes the first byte that a stream has held, as after a restart.
type gap struct {
	span
	db int // selected at the end; -1 if unknown
}

// seekState is what a Stream records to plan seeks, its own and those of its replicas.
type seekState struct {
	selected selection
	gap      gap
	pinned   Offset // the end of the last message that no seek may cross; see PinNext
	pinsNext bool
}

// seek is a replica's plan to continue its master's stream at another position than its own.
type seek struct {
	chain lineage.Chain // its newest ID goes into PSYNC
	to    Offset
	db    int
}

// OnSeek registers fn to be called before the stream moves to another offset, at which db is selected, without a
// change of the dataset. fn must read its cursors to the end. They move with the stream.
func (s *Stream) OnSeek(fn func(to Offset, db int)) { s.onSeek = fn }

// OnJump registers fn to be called after the stream has moved other than by appending: in a seek, a full sync or a
// restore. rewound means that it has only discarded its last bytes.
func (s *Stream) OnJump(fn func(rewound bool)) { s.onJump = fn }

func (s *Stream) jumped(rewound bool) {
	if s.mustSync = min(s.mustSync, s.ring.end); !rewound {
		s.mustSync = 0
	}
	if s.onJump != nil {
		s.onJump(rewound)
	}
}

// PinNext records that the next command changes replicated state, even if it does not count as a write.
func (s *Stream) PinNext() { s.seeks.pinsNext = true }

// Pinned reports whether such a command follows the last write.
func (s *Stream) Pinned() bool { return s.seeks.pinned > s.written }

// RestoreBacklog puts p before the offset that RestoreDataset has just restored.
func (s *Stream) RestoreBacklog(p []byte) {
	if len(p) > 0 && !s.skipped {
		s.ring.reset(s.ring.end - Offset(len(p)))
		s.ring.append(p)
	}
}

// RestoreDB records the database that is selected at the offset that has just been restored from a file.
func (s *Stream) RestoreDB(db int) { s.seeks.selected.db, s.seeks.gap.db = db, db }

// selectionFromHere returns a selection that begins at the current offset. It excludes a fork point: a branch
// begins with a SELECT, so any database is right for it, but not for its parent.
func (s *Stream) selectionFromHere(db int) selection {
	if len(s.chain) > 1 && Offset(s.chain[0].Start) == s.ring.end {
		return selection{db, s.ring.end + 1}
	}
	return selection{db, s.ring.end}
}

// DescribeTo returns the reply to REPLCONF lineage. If the argument is the lineage of a replica that can continue
// this stream, the reply ends with the offset at which it can, and the database selected there or -1.
func (s *Stream) DescribeTo(replica string, isMaster bool) string {
	own := s.Dataset()
	_, fork, ok := lineage.Parse(replica).ForkPoint(own)
	if !ok || own.Skipped {
		return own.String()
	}
	at, g := Offset(fork), s.seeks.gap
	if g.start <= at && at < g.end {
		at = g.end
	}
	db := s.seeks.selected.at(at)
	if db < 0 && at == g.end {
		db = g.db
	}
	beginsOwnBranch := isMaster && len(s.chain) > 1 && at == Offset(s.chain[0].Start)
	if db < 0 && (beginsOwnBranch || s.selectsFirst(at)) {
		db = 0 // a SELECT precedes the next write
	}
	return fmt.Sprintf("%s %d %d", own, at, db)
}

// maxSelectDistance is how many bytes selectsFirst searches.
const maxSelectDistance = 64 << 10

// selectsFirst reports whether the backlog from the given offset on has a SELECT before any command that uses a
// database. Every branch begins so, but the recorded start of another server's branch may precede the true one.
func (s *Stream) selectsFirst(from Offset) bool {
	var rest []byte
	for pos := from; s.active && s.ring.first <= pos && pos < s.ring.end && len(rest) < maxSelectDistance; {
		p, _ := s.ring.at(pos)
		rest, pos = append(rest, p[:min(len(p), maxSelectDistance)]...), pos+Offset(len(p))
	}
	var parser resp.Parser
	for limits := resp.DefaultLimits(); ; {
		args, n, err := parser.Next(rest, &limits)
		if rest = rest[n:]; err != nil || n == 0 {
			return false
		}
		if len(args) > 0 && !slices.Contains([]string{"ping", "replconf", "multi"}, lower(args[0])) {
			return resp.Is(args[0], "SELECT")
		}
	}
}

// plan returns the seek with which local can continue master's stream, or nil if none is needed or possible. offer
// is what follows the lineage in the result of DescribeTo. Older versions send none.
func (k seekState) plan(local, master lineage.Dataset, offer string) *seek {
	chain, shared, ok := local.ForkPoint(master)
	fork := Offset(shared)
	if !ok || k.pinned > fork {
		return nil
	}
	p := &seek{chain: chain}
	if _, err := fmt.Sscanf(offer, "%d %d", &p.to, &p.db); err != nil || p.to < fork || p.to > Offset(master.Offset) {
		p.to, p.db = fork, -1
	}
	switch {
	case p.to > fork:
		p.chain = master.Chain.Graft(chain).Newest(lineage.MaxBranches)
	case shared == local.Offset && chain.ID() == local.Chain.ID():
		return nil
	case p.db < 0:
		p.db = k.selected.at(fork)
	}
	if p.db < 0 {
		return nil
	}
	return p
}

// seek executes p. Replicas and observers must have been disconnected.
func (s *Stream) seek(p *seek) {
	if s.onSeek != nil {
		s.onSeek(p.to, p.db)
	}
	s.retention.clear()
	shared, _ := lineage.Shared(s.Dataset(), lineage.Dataset{Chain: p.chain, Offset: int64(p.to)})
	if Offset(shared) == p.to && p.to >= s.ring.first {
		s.ring.truncate(p.to)
		s.seeks.gap.end = min(s.seeks.gap.end, p.to) // a restored backlog overlaps the gap, and writes may follow p.to
	} else {
		s.ring.reset(p.to)
		s.seeks.gap.span = span{max(s.written, s.seeks.pinned), p.to}
	}
	if s.seeks.gap.end == p.to {
		s.seeks.gap.db = p.db
	}
	for _, c := range s.cursors {
		c.pos = p.to
	}
	s.id, s.id2, s.id2End, s.chain = ReplID(p.chain.ID()), "", 0, p.chain
	s.large = s.large[:len(s.large)-len(s.large.after(Offset(shared)))]
	s.tail.from, s.endsWithControl = min(s.tail.from, p.to), false
	s.db, s.seeks.selected = p.db, selection{p.db, p.to + 1} // p.to may be a fork point; see selectionFromHere
	s.jumped(Offset(shared) == p.to)
}

package replication

import (
	"strings"

	"github.com/vedette-ha/vedette/internal/failpoint"
	"github.com/vedette-ha/vedette/internal/resp"
)

// Request is a replica's SYNC or PSYNC.
type Request struct {
	Old      bool   // legacy SYNC: no offsets and no ACKs
	ID       ReplID // the replica's replication ID; "?" if none
	Offset   int64  // first missing byte, one-based: the replica's offset plus one
	Failover bool   // PSYNC FAILOVER: the sender is this server's master and promotes it
}

// ParseRequest parses SYNC or PSYNC replid offset [FAILOVER]. args includes the command name; the
// caller has checked the arity.
func ParseRequest(args [][]byte) (Request, error) {
	if strings.EqualFold(string(args[0]), "SYNC") {
		return Request{Old: true}, nil
	}
	offset, ok := resp.ParseInt(args[2])
	if !ok {
		return Request{}, resp.ErrNotInteger
	}
	return Request{
		ID:       ReplID(args[1]),
		Offset:   offset,
		Failover: len(args) > 3 && strings.EqualFold(string(args[3]), "FAILOVER"),
	}, nil
}

func (q Request) wantsFullSync() bool { return q.Old || strings.HasPrefix(string(q.ID), "?") }

// Refusal is the reason why a partial resync is not possible.
type Refusal int

const (
	Continues     Refusal = iota // a partial resync is possible
	NotAsked                     // SYNC, or PSYNC ?
	OtherHistory                 // the replication ID is neither the stream's nor an ancestor's
	PastSecondID                 // the ID is an ancestor's, but the offset is past the fork point
	OutsideBuffer                // the ID matches, but the offset is outside the backlog
)

// Decide returns Continues if q can be served from the backlog, starting at q.Offset-1, and otherwise
// the reason why not.
func (s *Stream) Decide(q Request) Refusal {
	if q.wantsFullSync() {
		return NotAsked
	}
	if !strings.EqualFold(string(q.ID), string(s.id)) {
		end, ok := s.Dataset().Continues(strings.ToLower(string(q.ID)))
		if !ok {
			return OtherHistory
		}
		if q.Offset > end+1 && !failpoint.Enabled(failpoint.KeepTail) {
			return PastSecondID
		}
	}
	if !s.active || q.Offset < int64(s.oldest())+1 || q.Offset > int64(s.ring.end)+1 {
		return OutsideBuffer
	}
	return Continues
}

// logRefusal logs why the named replica needs a full sync, using Redis's messages.
func (n *Node) logRefusal(reason Refusal, q Request, name string) {
	switch reason {
	case NotAsked:
		if !q.Old {
			n.logf(Notice, "Full resync requested by replica %s", name)
		}
	case OtherHistory:
		n.logf(Notice, "Partial resynchronization not accepted: Replication ID mismatch "+
			"(Replica asked for '%s', my replication IDs are '%s' and '%s')",
			q.ID, n.stream.id, n.stream.id2.orZeros())
	case PastSecondID:
		end, _ := n.stream.Dataset().Continues(strings.ToLower(string(q.ID)))
		n.logf(Notice, "Partial resynchronization not accepted: Requested offset for second ID was %d, "+
			"but I can reply up to %d", q.Offset, end+1)
	case OutsideBuffer:
		n.logf(Notice, "Unable to partial resync with replica %s for lack of backlog "+
			"(Replica request was: %d).", name, q.Offset)
		if q.Offset > int64(n.stream.Offset()) {
			n.logf(Warning, "Warning: replica %s tried to PSYNC with an offset that is greater "+
				"than the master replication offset.", name)
		}
	}
}

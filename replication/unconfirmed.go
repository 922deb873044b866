package replication

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
)

// In no-loss mode, a new master serves nothing until an in-sync replica has caught up with it. They differ
// by at most the writes that the old master had not confirmed, which can exceed repl-backlog-size. Every
// server therefore keeps the unconfirmed part of the stream, so that catching up never takes a full sync.
// The master announces its confirmed offset as the argument of a REPLCONF GETACK, which Redis and older
// versions ignore.

const (
	confirmedPrefix = "CONFIRMED:"
	// maxUnconfirmedBytes limits what a server keeps, besides one large command. It is the default output
	// limit for a replica.
	maxUnconfirmedBytes = 256 << 20
	// minAnnouncedBytes is how far the confirmed offset advances before it is announced again.
	minAnnouncedBytes = 256 << 10
)

// unconfirmedTail is the part of a stream that is kept regardless of the backlog's size.
type unconfirmedTail struct {
	kept bool
	from Offset
}

// limit returns the offset from which the stream must be kept, if the backlog alone would start at keep.
func (t *unconfirmedTail) limit(keep, end Offset, large largeCommands) Offset {
	if t.kept && end-t.from > maxUnconfirmedBytes {
		t.kept = int64(end-t.from)-large.largestAfter(t.from) <= maxUnconfirmedBytes
	}
	if t.kept {
		return min(keep, t.from)
	}
	return keep
}

// keepFrom keeps the stream from the given confirmed offset on.
func (s *Stream) keepFrom(confirmed Offset) {
	if !s.tail.kept || confirmed > s.tail.from {
		s.tail = unconfirmedTail{kept: true, from: confirmed}
		s.trim()
	}
}

// announceConfirmed runs on every tick.
func (n *Node) announceConfirmed(now time.Time) {
	if !n.noLoss.enabled {
		n.stream.tail = unconfirmedTail{}
	}
	if !n.Leads() || !n.stream.active {
		return
	}
	confirmed := n.Confirmed()
	n.stream.keepFrom(confirmed)
	due := func(r *Replica) bool {
		return r.state == Online && r.copyID != "" && (r.toldConfirmed == 0 && confirmed > 0 || confirmed-r.toldConfirmed >= minAnnouncedBytes)
	}
	if !slices.ContainsFunc(n.replicas, due) || !n.mayAppendPeriodic(now) ||
		!n.control.append(n.stream, string(resp.AppendCommandString(nil, "REPLCONF", "GETACK", confirmedPrefix+strconv.FormatInt(int64(confirmed), 10)))) {
		return
	}
	for _, r := range n.replicas {
		if r.state == Online {
			r.toldConfirmed = confirmed
		}
	}
	if slots := n.stream.retention.announcement(); slots != "" {
		n.control.append(n.stream, string(resp.AppendCommandString(nil, "REPLCONF", "GETACK", slots)))
	}
}

// AckRequested handles the argument of a REPLCONF GETACK from this server's master.
func (n *Node) AckRequested(arg []byte, now time.Time) {
	n.link.ackRequested = true
	text, announces := strings.CutPrefix(string(arg), confirmedPrefix)
	if confirmed, err := strconv.ParseInt(text, 10, 64); announces && err == nil && n.noLoss.enabled {
		n.stream.keepFrom(Offset(confirmed))
	} else if slots, ok := strings.CutPrefix(text, retainPrefix); ok && n.noLoss.enabled {
		n.stream.retention.adopt(slots, n.stream.oldest())
	} else if stored, ok := strings.CutPrefix(text, storedPrefix); ok {
		n.noteStored(stored)
	} else if resp.Is(arg, "LEASE") {
		n.Promise(now)
	}
}

package replication

import (
	"slices"
	"strings"
	"time"
)

// In no-loss mode with appendfsync always a copy outlives its process. A replica then acknowledges only what
// is on its disk, so that after a power cut every member of the in-sync set has every acknowledged write.

// durableOffset returns how much of the stream a replica may acknowledge.
func (n *Node) durableOffset() Offset {
	end := n.stream.Offset()
	if !n.keep.on || !n.conf.Durable {
		return end
	}
	switch synced, complete := n.opt.AOFOffset(); {
	case !complete:
		return 0
	case synced < n.stream.written:
		return synced
	}
	return end // what follows changes no data
}

// recovery is the state of a copy that was recovered from disk. The directory may have been rolled back, so
// sentinels do not trust the copy alone until it leads or has caught up with a leader.
type recovery struct {
	pending bool
	// fenced: the term on disk may be as old as the data, so it follows no leader until a sentinel has
	// told it the current one.
	fenced bool
	linked bool   // it has reached a leader
	target Offset // which had this offset then
}

// recovered reports whether our copy is still in that state.
func (n *Node) recovered() bool {
	r := n.keep.recovery
	return r.pending && !(r.linked && n.stream.Offset() >= r.target)
}

// keepsCopy reports whether the copy outlives the attempt's full synchronization. A durable one does: its
// old files stay until the new ones are complete, and both hold every write that it has acknowledged. With a
// new ID it would not count if the power failed before the Raft log had that ID.
func (a *Attempt) keepsCopy() bool { return a.meets != nil && a.conf.Durable }

// notePeers remembers the other members of the in-sync set when there is a new one.
func (k *keeping) notePeers() {
	var addrs []string
	known, grown := strings.Split(k.peers, ","), false
	for _, m := range k.members {
		if m.agreed && m.ID != k.copy {
			addrs, grown = append(addrs, m.Addr), grown || !slices.Contains(known, m.Addr)
		}
	}
	if grown {
		k.peers = strings.Join(addrs, ",")
	}
}

// seekTimeout limits an introduction, so that a dead address does not delay the next.
const seekTimeout = 2 * time.Second

// seek makes a fenced replica introduce itself to its master and its former replicas in turn. A master that
// returns at a new address is told to follow its old one, where the sentinels would never find it, and the
// remaining copy may not be verifiable without it.
func (a *Attempt) seek(peers string, turn int) {
	if peers == "" {
		return
	}
	addrs := append([]string{a.addr}, strings.Split(peers, ",")...)
	a.addr, a.conf.Timeout = addrs[turn%len(addrs)], seekTimeout
}

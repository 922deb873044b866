package replication

import (
	"slices"
	"strings"
	"time"
)

// In no-loss mode with appendfsync always, a server keeps its copy ID, its identity in the in-sync set,
// across a crash. A replica then acknowledges only fsynced data, so that after a power failure every
// member of the set has every acknowledged write.

// durableOffset returns how much of the stream a replica may acknowledge.
func (n *Node) durableOffset() Offset {
	end := n.stream.Offset()
	if !n.noLoss.enabled || !n.conf.Durable {
		return end
	}
	switch synced, complete := n.opt.AOFOffset(); {
	case !complete:
		return 0
	case synced < n.stream.written:
		return synced
	}
	return end // the rest of the stream contains no writes
}

// recovery is the no-loss state of a dataset that was recovered from disk. The data directory may have
// been rolled back, so sentinels do not rely on this server alone until it has become the active master
// or caught up with one.
type recovery struct {
	pending bool
	// fenced blocks replication until a sentinel sends the current term, because the persisted term may
	// be as stale as the data.
	fenced    bool
	connected bool   // the replica has connected to an active master
	target    Offset // offset to catch up to: the master's offset when the replica connected
}

// isRecovering reports whether the dataset was recovered from disk and has not yet caught up with an
// active master.
func (n *Node) isRecovering() bool {
	r := n.noLoss.recovery
	return r.pending && !(r.connected && n.stream.Offset() >= r.target)
}

// keepsCopyID reports whether the replica keeps its identity in the in-sync set (its copy ID) through
// this attempt's full sync. It does with appendfsync always: the old files remain until the new ones
// are complete, and both contain every write the replica acknowledged. With a new ID, the replica would
// not count as in sync if power failed before that ID reached the Raft log.
func (a *Attempt) keepsCopyID() bool { return a.noLossCommand != nil && a.conf.Durable }

// recordPeers saves the addresses of the other in-sync set members whenever a new address appears.
func (k *noLossMode) recordPeers() {
	var addrs []string
	known, grown := strings.Split(k.peers, ","), false
	for _, m := range k.members {
		if m.committed && m.ID != k.copyID {
			addrs, grown = append(addrs, m.Addr), grown || !slices.Contains(known, m.Addr)
		}
	}
	if grown {
		k.peers = strings.Join(addrs, ",")
	}
}

// announceTimeout limits the handshake by which a restarted replica makes itself known to former peers,
// so that an unreachable address does not delay the next one.
const announceTimeout = 2 * time.Second

// rotateAnnounceTarget makes a restarted server that may not sync yet announce itself to its master and
// its former replicas, round-robin. A master that restarts at a new address is told to replicate from
// its old address, where sentinels would never discover it. They may need this server to verify the
// data of the remaining in-sync member.
func (a *Attempt) rotateAnnounceTarget(peers string, attempt int) {
	if peers == "" {
		return
	}
	addrs := append([]string{a.addr}, strings.Split(peers, ",")...)
	a.addr, a.conf.Timeout = addrs[attempt%len(addrs)], announceTimeout
}

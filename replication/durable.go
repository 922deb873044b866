package replication

import (
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/lineage"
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
	case synced < max(n.stream.written, n.stream.mustSync):
		return synced
	}
	return end // the rest of the stream contains no writes
}

// recovery tracks a server that restarted from its disk in no-loss mode. Its data directory may have
// been rolled back, so sentinels do not trust its data alone until it has become the master or caught
// up with the master.
type recovery struct {
	pending bool
	// fenced blocks replication until a sentinel sends the current term, because the persisted term may
	// be as stale as the data.
	fenced bool
	// connected is set once the replica has connected to a master that the sentinels appointed.
	connected bool
	target    Offset // offset to catch up to: the master's offset when the replica connected
}

// isRecovering reports whether the dataset was recovered from disk and has not yet caught up with a
// master that the sentinels appointed.
func (n *Node) isRecovering() bool {
	r := n.noLoss.recovery
	return r.pending && !(r.connected && n.stream.Offset() >= r.target)
}

// keepsCopyID reports whether the replica keeps its copy ID through this attempt's full sync. The
// sentinels record in-sync replicas by that ID.
//
// Keeping it is safe with appendfsync always: the old files remain until the new ones are complete, and
// both contain every write the replica acknowledged. With a new ID, the replica would not count as in
// sync if power failed before that ID reached the Raft log.
func (a *Attempt) keepsCopyID() bool { return a.noLossCommand != nil && (a.conf.Durable || a.behind) }

// keepCopyIDIfBehind tells the master that this replica will keep its copy ID through a full sync, if the
// master's replication history extends the replica's under a newer ID. Such a sync only adds writes, like
// a partial resync, and the replica cannot be promoted while it loads.
//
// After a restore, all replicas need such a sync concurrently. If they all took new IDs, the master would
// be the only in-sync server until the sentinels commit them, and its crash would need an operator.
func (h *handshake) keepCopyIDIfBehind() error {
	id := h.local.Chain.ID()
	if h.noLossCommand == nil || h.keepsCopyID() || h.local.Skipped || h.master.Chain.ID() == id ||
		!h.master.Chain.Has(id) || lineage.Compare(h.local, h.master) != lineage.Behind {
		return nil
	}
	h.behind, h.noLossCommand = true, withSameNextCopyID(h.noLossCommand)
	return h.exchangeTerms()
}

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

// rotateAnnounceTarget picks the address that a restarted server contacts while it may not sync yet:
// its master or one of its former replicas (peers), round-robin. Sentinels then discover it in the INFO
// of the contacted server. They may need its data to verify that of the remaining in-sync server.
//
// Contacting only the master is not enough, because a master that restarts at a new address is told to
// replicate from its own old address.
func (a *Attempt) rotateAnnounceTarget(peers string, attempt int) {
	if peers == "" {
		return
	}
	addrs := append([]string{a.addr}, strings.Split(peers, ",")...)
	a.addr, a.conf.Timeout = addrs[attempt%len(addrs)], announceTimeout
}

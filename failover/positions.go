package failover

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/lineage"
)

// The Raft leader records the replication offsets of every replica set, so that the server with the
// newest data is still known after a full shutdown. Idle Vedette servers add nothing to the Raft log.

const (
	// Interval between samples of a master's offsets, a little less than replPollInterval.
	samplePeriod = 800 * time.Millisecond
	// The sampling interval grows with the number of masters, to bound the Raft log's write rate.
	samplePerMaster = 10 * time.Millisecond
	progressPeriod  = 200 * time.Millisecond // minimum interval between batches
	// On a slow disk, samples are delayed by up to this long, to keep the disk free for failover
	// decisions.
	maxSampleDelay = 10 * time.Second
	// redisNoise is the offset increase, in bytes, that counts as a write on a master that does not
	// report its last write. Hello messages also advance the offset.
	redisNoise = 4 << 10
)

// sampling collects replication offsets for the next Progress command. If the proposal is lost, the
// offsets are sampled again.
type sampling struct {
	next []Sample
	due  time.Time
}

// sample queues the offsets from the master's INFO if they differ from the recorded ones.
func (m *Machine) sample(w *watch, info *Info) {
	l, d := w.agreed.Lineage, datasetOf(info)
	if l == nil || !m.isLeader() || w.claimBeforeSwitch() != nil || info.Role != RoleMaster || d.Chain.ID() != l.Chain.ID() {
		return
	}
	p := Positions{Written: d.Written, Settled: l.Written, Keys: w.master.info.Keys}
	if info.Written < 0 && p.Keys == l.Keys && p.Written-l.Written < redisNoise {
		p.Written = l.Written
	}
	// Check info.Written too, because the cached key count may predate the master's last write.
	p.Empty = w.dataOf(w.master).Empty && info.Written <= 0
	for _, n := range w.nodes {
		at, known := l.Replica(n.id.Addr)
		if i := slices.IndexFunc(info.Acks, func(a Ack) bool { return m.sameAddr(a.Addr, n.id.Addr) }); i >= 0 {
			at, known = Position{Addr: n.id.Addr, RunID: n.runID, Acked: min(info.Acks[i].Offset, p.Written), Sent: p.Written}, true
		}
		if known && n.isReplica() {
			p.Replicas = append(p.Replicas, at)
		}
	}
	same := p.Written == l.Written && p.Settled == l.Settled && p.Keys == l.Keys && slices.Equal(p.Replicas, l.Replicas)
	if same || m.now.Before(w.sampleDue) {
		return
	}
	w.sampleDue = m.now.Add(max(samplePeriod, time.Duration(len(m.watches))*samplePerMaster, min(m.quorum.Slack, maxSampleDelay)))
	m.sampling.next = append(m.sampling.next, Sample{Name: w.name, ReplID: l.Chain.ID(), Positions: p})
}

// proposeSamples proposes the queued samples when they are due.
func (m *Machine) proposeSamples() {
	if s := &m.sampling; len(s.next) > 0 && !m.now.Before(s.due) {
		m.emit(Propose{Command: m.command(Progress{Samples: s.next})})
		*s = sampling{due: m.now.Add(progressPeriod)}
	}
}

// onProgress copies committed replication offsets to each master's monitoring state. It needs no
// reconcile or config rewrite.
func (m *Machine) onProgress(b Progress) {
	for _, s := range b.Samples {
		if w, now := m.watch(s.Name), m.state.Master(s.Name); w != nil && now != nil {
			w.agreed.Lineage = now.Lineage
		}
	}
}

// lineageOf returns the replication history to record with n as master in epoch, or nil if n reports no
// replication ID. The other servers' offsets are capped where n forks from the recorded history.
func (w *watch) lineageOf(n *node, epoch uint64) *Lineage {
	d := w.dataOf(n).Dataset
	if !d.Known() {
		return nil
	}
	next := &Lineage{Chain: slices.Clone(d.Chain.Newest(state.MaxRecordedBranches)), RunID: n.info.RunID, Node: n.info.Shard.ID,
		Positions: Positions{Written: d.Written, Keys: n.info.Keys, Empty: d.Empty}}
	next.Chain[0].Epoch = epoch
	old := w.agreed.Lineage
	if old == nil {
		return next
	}
	shared, related := lineage.Shared(d, old.DatasetAt(d.Written))
	if !related {
		return next
	}
	next.Settled = min(old.Settled, shared)
	for _, other := range w.nodes {
		if at, known := w.position(other); known && other != n {
			if at.Acked = min(at.Acked, shared); at.Sent >= min(old.Written, shared) {
				at.Sent = d.Written // other was up to date, so it may have all of n's writes
			}
			next.Replicas = append(next.Replicas, at)
		}
	}
	return next
}

// position returns the offsets that the Raft log records for n.
func (w *watch) position(n *node) (at Position, known bool) {
	l := w.agreed.Lineage
	switch {
	case l == nil:
		return at, false
	case n == w.master:
		return Position{Addr: n.id.Addr, RunID: l.RunID, Acked: l.Written, Sent: l.Written}, true
	}
	return l.Replica(n.id.Addr)
}

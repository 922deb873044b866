package failover

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/monitor"
)

// The Raft leader records the replication offsets of every replica set, so that the server with the
// newest data is still known after a full shutdown. Idle Vedette servers add nothing to the Raft log.

const (
	// Interval between samples of a master's offsets, a little less than the interval of INFO replication.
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
	l, d := w.Agreed.Lineage, monitor.DatasetOf(info)
	if l == nil || !m.isLeader() || w.ClaimBeforeSwitch() != nil || info.Role != RoleMaster || d.Chain.ID() != l.Chain.ID() {
		return
	}
	p := Positions{Written: d.Written, Settled: l.Written, Keys: w.Master.Info.Keys}
	if info.Written < 0 && p.Keys == l.Keys && p.Written-l.Written < redisNoise {
		p.Written = l.Written
	}
	if w.Settings().PreferConsistency {
		// No replica's ACK limits what a lone master must have after a restart, so its own fsync does.
		p.Settled = min(p.Settled, d.Offset-info.NoLoss.Unsynced)
	}
	// Check info.Written too, because the cached key count may predate the master's last write.
	p.Empty = w.DataOf(w.Master).Empty && info.Written <= 0
	for _, n := range w.Servers {
		at, known := l.Replica(n.ID.Addr)
		if i := slices.IndexFunc(info.Acks, func(a Ack) bool { return m.names.SameAddr(a.Addr, n.ID.Addr) }); i >= 0 {
			at, known = Position{Addr: n.ID.Addr, RunID: n.RunID, Acked: min(info.Acks[i].Offset, p.Written), Sent: p.Written}, true
		}
		if known && n.IsReplica() {
			p.Replicas = append(p.Replicas, at)
		}
	}
	same := p.Written == l.Written && p.Settled == l.Settled && p.Keys == l.Keys && slices.Equal(p.Replicas, l.Replicas)
	if same || m.now().Before(w.sampleDue) {
		return
	}
	w.sampleDue = m.now().Add(max(samplePeriod, time.Duration(len(m.watches))*samplePerMaster, min(m.quorum.Slack, maxSampleDelay)))
	m.sampling.next = append(m.sampling.next, Sample{Name: w.Name, ReplID: l.Chain.ID(), Positions: p})
}

// proposeSamples proposes the queued samples when they are due.
func (m *Machine) proposeSamples() {
	if s := &m.sampling; len(s.next) > 0 && !m.now().Before(s.due) {
		m.emit(Propose{Command: m.command(Progress{Samples: s.next})})
		*s = sampling{due: m.now().Add(progressPeriod)}
	}
}

// onProgress copies committed replication offsets to each master's monitoring state. It needs no
// reconcile or config rewrite.
func (m *Machine) onProgress(b Progress) {
	for _, s := range b.Samples {
		if w, now := m.watch(s.Name), m.state.Master(s.Name); w != nil && now != nil {
			w.SetLineage(now.Lineage)
		}
	}
}

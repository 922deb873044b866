package quorum

import (
	"github.com/vedette-ha/vedette/sentinel/internal/membership"
	"github.com/vedette-ha/vedette/sentinel/internal/raftnode"
	"github.com/vedette-ha/vedette/sentinel/internal/raftstore"
)

// advanceBootstrap executes the next bootstrap step of a sentinel that is in no cluster yet.
func (l *lifecycle) advanceBootstrap() error {
	v := l.peers.BootstrapView()
	step := membership.Bootstrap(v)
	l.logWait(step)
	switch {
	case step.Bootstrap:
		return l.bootstrap(step)
	case step.Promise == v.Promise:
		return nil
	}
	return l.savePromise(v, step)
}

// savePromise persists which bootstrap candidate this sentinel has promised to join, and announces that
// to all peers.
func (l *lifecycle) savePromise(v membership.BootstrapView, step membership.BootstrapStep) error {
	if !l.local.Lock() {
		return nil
	}
	defer l.local.Unlock()
	err := l.local.Update(func(m *raftstore.Meta) error {
		if m.Cluster != "" || m.Promise != v.Promise {
			return errStateChanged
		}
		m.Promise, m.Round = step.Promise, step.Round
		return nil
	})
	if err != nil {
		return err
	}
	l.log.Debug().Str("candidate", step.Promise.Candidate).Uint64("round", step.Promise.Round).
		Msg("agreed to join the cluster that another sentinel is bootstrapping")
	l.peers.ScheduleHandshakes()
	return nil
}

// logWait logs what the bootstrap is waiting for, whenever that changes.
func (l *lifecycle) logWait(step membership.BootstrapStep) {
	l.mu.Lock()
	changed := l.waitsFor != step.Wait
	l.waitsFor = step.Wait
	l.mu.Unlock()
	if changed && !step.Bootstrap {
		l.log.Info().Int("promises", step.Held).Int("need", step.Need).
			Msg("no cluster yet: waiting " + step.Wait +
				" (promises: sentinels that agreed to let this one bootstrap it; need: how many must agree)")
	}
}

func (l *lifecycle) waitReason() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.waitsFor
}

// bootstrap creates a cluster with this sentinel as its initial sole voter.
func (l *lifecycle) bootstrap(step membership.BootstrapStep) error {
	if !l.local.Lock() {
		return nil
	}
	defer l.local.Unlock()
	inherited := l.peers.InheritedSupersedes(step.Promise)
	l.peers.BeginProbation()
	return l.createCluster(step.Need, func(m *raftstore.Meta) error {
		if m.Promise != step.Promise && m.Promise != (membership.Promise{}) {
			return errStateChanged
		}
		m.Promise, m.Round, m.Supersedes = step.Promise, step.Round, raftstore.AppendSuperseded(m.Supersedes, inherited...)
		return nil
	})
}

// createCluster bootstraps a cluster that becomes ready once it has need voters. edit makes further
// metadata changes in the same write. The caller holds the store lock.
func (l *lifecycle) createCluster(need int, edit func(m *raftstore.Meta) error) error {
	err := l.local.Update(func(m *raftstore.Meta) error {
		if m.Cluster != "" {
			return errStateChanged
		}
		m.Cluster, m.Key = l.random.hex(20), []byte(l.random.hex(32))
		m.Founder, m.Joined, m.Need, m.Ready, m.Merged = m.MyID, false, need, false, false
		return edit(m)
	})
	if err != nil {
		return err
	}
	l.log.Info().Str("cluster", l.local.Meta().Cluster).Int("need", need).Msg("bootstrapping a sentinel cluster")
	defer l.peers.ScheduleHandshakes()
	return l.raft.open()
}

// markReady persists that the cluster has reached the number of voters needed to complete its
// bootstrap.
func (l *lifecycle) markReady(node *raftnode.Node) error {
	if m := l.local.Meta(); m.Ready || node.Voters() < m.Need {
		return nil
	}
	if !l.local.Lock() {
		return nil
	}
	defer l.local.Unlock()
	err := l.local.Update(func(m *raftstore.Meta) error { m.Ready = true; return nil })
	if err == nil {
		l.log.Info().Str("cluster", l.local.Meta().Cluster).Int("voters", node.Voters()).
			Msg("the sentinel cluster is formed")
		l.peers.ScheduleHandshakes()
	}
	return err
}

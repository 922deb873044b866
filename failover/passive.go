package failover

import "time"

// During a migration to or from Redis Sentinel, this sentinel may be the only Vedette left. It then has
// no Raft quorum and cannot commit the decisions of the Redis Sentinels. Because they are the majority,
// it enters passive mode: it applies their decisions to a private copy of the replicated state until
// its quorum returns and catches up.

// passiveMode holds a private copy of the replicated state, to which a sentinel without a Raft quorum
// applies the decisions of Redis Sentinels.
type passiveMode struct {
	state       *Agreed
	leaderSince time.Time // when a Raft leader became known again; zero if there is none
}

// effectiveState returns the state in effect: the private copy kept while following Redis Sentinels
// (passive mode), the replicated state or, before bootstrap, the local state.
func (m *Machine) effectiveState() *Agreed {
	switch {
	case m.passive != nil:
		return m.passive.state
	case m.log.Formed():
		return m.log
	}
	return m.local
}

// adoptPassively applies a Redis Sentinel's master switch without going through Raft.
func (m *Machine) adoptPassively(b Adopt) {
	if m.passive == nil {
		m.passive = &passiveMode{state: m.log.Clone()}
		m.state = m.passive.state
	}
	m.passive.leaderSince = time.Time{}
	c := Command{From: m.id, At: m.now(), Body: b}
	m.afterApply(c, m.passive.state.Apply(0, c))
}

// maybeExitPassiveMode returns to the replicated state once there is a Raft leader. It proposes the
// master addresses adopted from Redis Sentinels meanwhile, which stay in effect until they are
// committed or the proposal times out.
func (m *Machine) maybeExitPassiveMode() {
	a := m.passive
	if a == nil {
		return
	}
	if m.quorum.Leader == "" {
		a.leaderSince = time.Time{}
		return
	}
	if a.leaderSince.IsZero() {
		a.leaderSince = m.now()
	}
	ahead := false
	for i := range a.state.Masters {
		ours := &a.state.Masters[i]
		agreed := m.log.Master(ours.Name)
		if agreed == nil || agreed.ConfigEpoch >= ours.ConfigEpoch {
			continue
		}
		ahead = true
		m.watch(ours.Name).Propose(Adopt{Name: ours.Name, Old: agreed.Addr, Addr: ours.Addr,
			ConfigEpoch: ours.ConfigEpoch, Why: "foreign", Source: m.id})
	}
	if ahead && m.now().Sub(a.leaderSince) < m.proposalTimeout() {
		return
	}
	m.passive = nil
	m.sync(Command{}, false)
	m.reconcileAll()
}

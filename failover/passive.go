package failover

import (
	"time"

	"github.com/vedette-ha/vedette/failover/internal/sequence"
	"github.com/vedette-ha/vedette/failover/internal/state"
)

// During a migration to or from Redis Sentinel, this sentinel may have no Raft quorum, and then cannot
// commit the decisions of the Redis Sentinels. Because a majority of all sentinels has elected their leader,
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
		m.passive = &passiveMode{state: m.state.Clone()}
		m.state = m.passive.state
	}
	m.passive.leaderSince = time.Time{}
	delete(m.stored, b.Name)
	apply := func(b Body) {
		c := Command{From: m.id, At: m.now(), Body: b}
		m.afterApply(c, m.passive.state.Apply(0, c))
	}
	if abort, overtaken := adoptionStep(m.state.Master(b.Name), b).(state.Abort); overtaken {
		apply(abort)
	}
	apply(b)
}

// adoptionStep returns the next Raft command that makes master follow a Redis Sentinel's failover. A claim that
// this failover has overtaken is aborted first.
func adoptionStep(master *Master, b Adopt) Body {
	if c := master.Claim; c != nil && c.Step != state.StepSwitched {
		return state.Abort{Stand: c.Precondition(master.Name), Why: sequence.AbortNotElected}
	}
	return b
}

// keepPassiveSwitches ends passive mode when this sentinel has left its Raft cluster, and copies the adopted master
// addresses to the local state.
func (m *Machine) keepPassiveSwitches() {
	if m.passive == nil {
		return
	}
	for _, adopted := range m.passive.state.Masters {
		if local := m.local.Master(adopted.Name); local != nil && local.ConfigEpoch < adopted.ConfigEpoch {
			m.local.Apply(0, Command{From: m.id, At: m.now(), Body: Adopt{Name: adopted.Name, Old: local.Addr, Addr: adopted.Addr,
				ConfigEpoch: adopted.ConfigEpoch, Why: "foreign", Source: m.id}})
		}
	}
	m.passive = nil
}

// maybeExitPassiveMode returns to the replicated state once there is a Raft leader. It proposes the
// master addresses adopted from Redis Sentinels meanwhile, which stay in effect until they are
// committed or the proposal times out.
func (m *Machine) maybeExitPassiveMode() {
	a := m.passive
	if a == nil {
		return
	}
	if m.quorum.Leader == "" || !m.log.Formed() {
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
		m.watch(ours.Name).Propose(adoptionStep(agreed, Adopt{Name: ours.Name, Old: agreed.Addr, Addr: ours.Addr,
			ConfigEpoch: ours.ConfigEpoch, Why: "foreign", Source: m.id}))
	}
	if ahead && m.now().Sub(a.leaderSince) < m.proposalTimeout() {
		return
	}
	m.passive = nil
	m.sync(Command{}, false)
	m.reconcileAll()
}

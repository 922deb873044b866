package failover

import (
	"slices"
	"strconv"
	"strings"

	"github.com/vedette-ha/vedette/failover/internal/state"
)

// handleCommitted applies a Raft entry and reacts to the state change.
func (m *Machine) handleCommitted(ev Committed) {
	if ev.Replayed {
		m.replaying = true
		m.log.Apply(ev.Index, ev.Command)
		return
	}
	if m.replaying {
		m.replayDone()
	}
	_, duplicate := m.log.CachedResult(ev.Command.ID)
	r := m.log.Apply(ev.Index, ev.Command)
	if !duplicate && r.OK() {
		m.recordCommitTime(ev.Command)
	}
	if duplicate || !m.log.Formed() {
		return
	}
	if m.passive != nil {
		m.learnBatchDone(ev.Command.ID)
		m.completeProposal(m.watch(ev.Command.Master()), ev.Command.ID, r)
		m.maybeExitPassiveMode()
		return
	}
	if b, ok := ev.Command.Body.(Progress); ok && m.state == m.log {
		m.onProgress(b)
		return
	}
	w := m.watch(ev.Command.Master())
	m.afterApply(ev.Command, r)
	m.learnBatchDone(ev.Command.ID)
	m.completeProposal(w, ev.Command.ID, r)
	if b, ok := ev.Command.Body.(Learn); ok {
		for _, name := range b.MasterNames() {
			if w := m.watch(name); w != nil {
				m.reconcile(w)
			}
		}
		return
	}
	m.reconcileAfter(ev.Command)
}

// reconcileAfter reconciles the masters affected by c.
func (m *Machine) reconcileAfter(c Command) {
	if w := m.watch(c.Master()); w != nil {
		m.reconcile(w)
		return
	}
	if _, gone := c.Body.(Remove); !gone { // a Remove does not concern the other masters
		m.reconcileAll()
	}
}

// localCommand applies a command to the local, pre-bootstrap state.
func (m *Machine) localCommand(ev Local) {
	r := m.local.Apply(0, ev.Command)
	if r.OK() {
		m.recordCommitTime(ev.Command)
	}
	if m.state == m.local {
		m.afterApply(ev.Command, r)
		m.reconcileAfter(ev.Command)
	}
}

// applyLocally applies b to the local state. It is used before bootstrap, when there is no Raft log.
func (m *Machine) applyLocally(b Body) {
	c := Command{From: m.id, At: m.now(), Body: b}
	m.afterApply(c, m.local.Apply(0, c))
}

func (m *Machine) handleRestored(ev Restored) {
	m.log, m.stored = ev.State.Clone(), nil
	if !m.log.Formed() { // this sentinel has left its cluster
		m.local, m.log = m.log, &Agreed{}
		m.keepPassiveSwitches()
	}
	if ev.Replayed {
		m.replaying = true
		return
	}
	m.replaying = false
	m.sync(Command{}, false)
	m.completeReplayedProposals()
	m.reconcileAll()
}

func (m *Machine) replayDone() {
	m.replaying = false
	m.sync(Command{}, true)
	m.completeReplayedProposals()
	m.reconcileAll()
}

// afterApply updates the per-master monitoring state after c was applied to m.state.
func (m *Machine) afterApply(c Command, r Result) {
	if m.state != m.effectiveState() {
		m.sync(c, false)
		return
	}
	if b, ok := c.Body.(Remove); ok && m.state.Master(b.Name) == nil {
		m.dropLocalState(b.Name)
	}
	if !r.OK() {
		if _, partly := c.Body.(Set); !partly {
			return
		}
	}
	if m.watch(c.Master()) != nil {
		m.announceEpoch(c.Master())
	} else {
		m.announceEpoch("")
	}
	switch b := c.Body.(type) {
	case Form, Merge, ClusterMap, ClusterEnd, ReclaimShards:
		m.sync(c, false)
	case Inherit:
		m.sync(c, false)
		m.announceOverruled(b)
	case Remove:
		if w := m.watch(b.Name); w != nil && m.state.Master(b.Name) == nil {
			w.guards.releaseGuards()
			m.stopWatching(w)
		}
	case Set:
		m.syncWatch(b.Name, c)
		m.announceSet(b)
		m.overridePending(b)
	case Learn:
		for _, name := range b.MasterNames() {
			m.syncWatch(name, c)
		}
	case state.TransferSlots:
		m.onSlotTransfer(b, c)
	case ClusterLeave:
		m.onClusterLeave(b, c)
	case state.LostWrites:
		m.syncWatch(b.Name, c)
		m.onLostWrites(b)
	case Discard:
		m.announceLostWrites(m.watch(b.Name), state.LostWrites{Addr: b.Addr, Bytes: b.Bytes})
	case Confirm:
		m.syncWatch(b.Name, c)
		m.onConfirm(m.watch(b.Name), b)
	case state.RecordIncident, LiftQuarantine, ExemptJob:
		m.onQuarantineChange(c)
	case NewEpoch:
	default:
		m.syncWatch(c.Master(), c)
	}
	m.dirty = true
}

// dropLocalState deletes a master's unreplicated state, so that a later master with the same name does
// not inherit it.
func (m *Machine) dropLocalState(name string) {
	delete(m.scripts, name)
	delete(m.pending, name)
	delete(m.commitTimes, name)
	delete(m.pendingLoss, name)
}

// sync updates every master's monitoring state from m.state. If quiet is set, it publishes only
// +monitor events.
func (m *Machine) sync(cause Command, quiet bool) {
	file := m.state == m.local
	m.state = m.effectiveState()
	file = file && m.state != m.local
	m.synced = true
	m.quiet = quiet
	m.announceEpoch("")
	for _, w := range slices.Clone(m.watches) {
		if m.state.Master(w.Name) != nil {
			continue
		}
		m.stopWatching(w)
		if shard := w.Agreed.Shard; shard != nil { // the sentinels no longer run this Redis Cluster's failovers
			m.dropLocalState(w.Name)
			m.dropLocalState(shard.Cluster)
		}
	}
	for i := range m.state.Masters {
		name := m.state.Masters[i].Name
		w := m.watch(name)
		if w == nil || !file {
			m.syncWatch(name, cause)
			continue
		}
		former := w.Master
		m.syncWatch(name, cause)
		m.keepConfiguredAddr(w, former)
		w.LoadSupervision()
	}
	m.quiet = false
	m.dirty = true
}

// redacted replaces passwords in output.
const redacted = "******"

func (m *Machine) announceSet(b Set) {
	w := m.watch(b.Name)
	if w == nil {
		return
	}
	check := DefaultSettings(1)
	for _, e := range b.Edits {
		if check.Set(e) != nil {
			return // Apply stopped at this edit too
		}
		values := e.Values
		if strings.EqualFold(e.Option, "auth-pass") {
			values = []string{redacted}
		}
		w.MasterEvent(Warning, "+set", append([]string{e.Option}, values...)...)
	}
}

// announceEpoch publishes the current epoch if it has risen. master names the replica set that the
// event is about, or is empty.
func (m *Machine) announceEpoch(master string) {
	if m.state.Epoch <= m.seenEpoch {
		return
	}
	m.seenEpoch = m.state.Epoch
	m.publish(Warning, "+new-epoch", strconv.FormatUint(m.state.Epoch, 10), master)
}

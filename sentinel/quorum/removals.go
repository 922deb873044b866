package quorum

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/failover"
)

// A monitor line that is gone from one sentinel.conf may have been lost by mistake. So the
// sentinel only tells the others, in its greetings, and goes on monitoring. When the line is
// gone from the files of a majority, the master is removed.

// droppedMax bounds the names a greeting tells.
const droppedMax = 256

// removal returns the name of the master that an edit removes, empty if it removes none.
func removal(c failover.Command) string {
	if b, ok := c.Body.(failover.Remove); ok {
		return b.Name
	}
	return ""
}

// droppedLocked returns the masters and settings that our file names no more. The caller holds mu.
func (q *Quorum) droppedLocked() (names []string) {
	for _, c := range q.edits {
		if name := removal(c); name != "" && len(names) < droppedMax {
			names = append(names, name)
		}
	}
	for _, o := range q.omitted[:min(len(q.omitted), droppedMax-len(names))] {
		names = append(names, o.key())
	}
	return names
}

// Removals reports whether edits holds nothing but masters to remove.
func Removals(edits []failover.Command) bool {
	return !slices.ContainsFunc(edits, func(c failover.Command) bool { return removal(c) == "" })
}

// mostDropped reports whether a majority of the voters have a file that does not name a
// master any more. Alone, or without a cluster, ours is enough.
func (q *Quorum) mostDropped(name string) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.node == nil {
		return q.meta.Cluster == ""
	}
	voters, dropped := 0, 0
	for _, m := range q.node.configuration() {
		if !m.Voter {
			continue
		}
		voters++
		p := q.peers[myIDOf(m.ID)]
		if m.ID == q.meta.serverID() || p != nil && p.greeting.Server == m.ID && slices.Contains(p.greeting.Dropped, name) {
			dropped++
		}
	}
	return 2*dropped > voters
}

// monitored reports whether a master is among those agreed on.
func (q *Quorum) monitored(name string) bool {
	_, state := q.cluster()
	if state == nil {
		return q.localState().Master(name) != nil
	}
	state.mu.Lock()
	defer state.mu.Unlock()
	return !state.released.Load() || state.agreed.Master(name) != nil
}

// awaitRemovals removes the masters that our file names no more as soon as most files agree.
// Whatever else removes them ends the wait, too.
func (q *Quorum) awaitRemovals(ctx context.Context) {
	for _, c := range q.Edits() {
		q.log.Warn().Str("master", removal(c)).Msg("sentinel.conf has no monitor line for this master any more: it is " +
			"monitored until the line is gone from most sentinels' files, or SENTINEL REMOVE removes it")
	}
	for _, o := range q.omitted {
		q.log.Warn().Str("master", o.line[1]).Str("setting", o.line[0]).Msg("sentinel.conf lacks a setting that it had: " +
			"it stays in effect until a majority of the sentinels start without it, or SENTINEL SET changes it")
	}
	for {
		for _, c := range q.Edits() {
			name := removal(c)
			if q.monitored(name) {
				young := time.Since(q.started) < freshFor*q.cfg.HelloPeriod // not everybody has said what he understands
				if !q.mostDropped(name) || young && !q.understood(levelReasons) {
					continue
				}
				c.Body = failover.Remove{Name: name, Now: true, Why: q.Reason("no monitor line in most sentinels' files")}
				if !q.proposeEdit(ctx, c) {
					return
				}
			}
			q.mu.Lock()
			q.edits = slices.DeleteFunc(q.edits, func(e failover.Command) bool { return removal(e) == name })
			q.mu.Unlock()
			q.editsDone()
		}
		if !q.settleOmissions(ctx) && len(q.Edits()) == 0 {
			return
		}
		select {
		case <-time.After(q.cfg.HelloPeriod):
		case <-ctx.Done():
			return
		}
	}
}

// Reason returns why, for the field of that name in a command, if all members of the cluster
// know the field; else nothing: they would keep different histories.
func (q *Quorum) Reason(why string) string {
	if q.understood(levelReasons) {
		return why
	}
	return ""
}

// What a sentinel understands of the log beyond its first version. A command uses what is
// new only once every member understands it.
const (
	levelReasons = 1 // failover.Remove.Why
	levelNoLoss  = 2 // failover.Lead, CopySet, what Select says of copies, and the settings of no-loss operation
	levelLeft    = 3 // failover.Left
	levelCluster = 4 // failover.ClusterBegin, and all that follows from it
	levelGive    = 5 // failover.ClusterGive and ClusterLeave
	levelLineage = 6 // failover.Confirm and Progress
	levelInherit = 7 // the commands of failover.CarriesOver, failover.Discard, and greeting.Last
	levelOurs    = levelInherit
)

// tooNew returns why c must not be proposed yet, empty if it may be: it needs more than some
// member understands, and nothing that is agreed on needs as much already.
func (q *Quorum) tooNew(c failover.Command) string {
	if _, begins := c.Body.(failover.ClusterBegin); begins && !q.understood(levelCluster) {
		return "the sentinel at " + q.behind(levelCluster) + " cannot lead a Redis Cluster, or has not been heard yet: upgrade all sentinels first"
	}
	switch c.Body.(type) {
	case failover.Discard:
		if !q.understood(levelInherit) {
			return "the sentinel at " + q.behind(levelInherit) + " cannot record discarded writes, or has not been heard yet"
		}
	case failover.ClusterGive, failover.ClusterLeave:
		if !q.understood(levelGive) {
			return "the sentinel at " + q.behind(levelGive) + " does not know moves of slots, or has not been heard yet: upgrade all sentinels first"
		}
	}
	b, ok := c.Body.(failover.Set)
	if !ok || !slices.ContainsFunc(b.Edits, func(e failover.Edit) bool { return failover.ConcernsNoLoss(e.Option) }) {
		return ""
	}
	if _, state := q.cluster(); state != nil && state.level.Load() >= levelNoLoss || q.understood(levelNoLoss) {
		return ""
	}
	return "the sentinel at " + q.behind(levelNoLoss) + " does not know no-loss operation, or has not been heard yet: upgrade all sentinels first"
}

// tooOldLocked reports whether p must not become a member, since what is agreed on needs more
// than it understands. The caller holds mu.
func (q *Quorum) tooOldLocked(p *peer) bool {
	if q.state != nil && q.state.uncompacted.Load() > 0 && p.greeting.Level < levelInherit {
		return true // for a moment
	}
	if q.state == nil || int64(p.greeting.Level) >= q.state.level.Load() {
		return false
	}
	if !p.tooOld {
		p.tooOld = true
		q.log.Warn().Str("peer", p.id).Str("addr", p.addr).
			Msg("a sentinel cannot join: its version does not know what is in use here: no-loss operation, or a Redis Cluster that the sentinels lead")
	}
	return true
}

// understood reports whether every member of our cluster has said that it understands level.
func (q *Quorum) understood(level int) bool { return q.behind(level) == "" }

// behind is the address of a member of our cluster that has not said that it understands level,
// empty if all have.
func (q *Quorum) behind(level int) string {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.behindLocked(level)
}

// behindLocked is behind for a caller that holds mu.
func (q *Quorum) behindLocked(level int) string {
	const unknown = "an unknown address"
	if q.node == nil {
		if q.meta.Cluster == "" {
			return ""
		}
		return unknown
	}
	members := q.node.configuration()
	if len(members) == 0 {
		return unknown
	}
	for _, m := range members {
		switch p := q.peers[myIDOf(m.ID)]; {
		case m.ID == q.meta.serverID():
		case p == nil:
			return cmp.Or(m.Addr, unknown)
		case p.greeting.Server != m.ID || p.greeting.Level < level:
			return cmp.Or(p.addr, m.Addr, unknown)
		}
	}
	return ""
}

// knownBehindLocked reports whether a peer has said that it does not understand level. The caller holds mu.
func (q *Quorum) knownBehindLocked(level int) bool {
	return q.node != nil && slices.ContainsFunc(q.node.configuration(), func(m member) bool {
		p := q.peers[myIDOf(m.ID)]
		return p != nil && p.greeting.Server == m.ID && p.greeting.Level < level
	})
}

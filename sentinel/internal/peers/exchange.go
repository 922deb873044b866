package peers

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/sentinel/internal/featurelevel"
	"github.com/vedette-ha/vedette/sentinel/internal/raftnode"
)

// localHandshake builds this sentinel's handshake, except for the fields that the Prober adds.
func (t *Table) localHandshake() Handshake {
	t.mu.Lock()
	defer t.mu.Unlock()
	m := t.meta()
	g := Handshake{
		Version: HandshakeVersion, ID: m.MyID, Server: m.ServerID(), Addr: t.cfg.Announce(),
		Cluster: m.Cluster, Ready: m.Ready, Promise: m.Promise, Supersedes: m.Superseded(),
		Level: featurelevel.Current, Clock: t.wallNow(), Secret: t.keys().Fingerprint(),
		Boot: t.cfg.BootID, Placement: t.cfg.Placement,
	}
	agreed := t.cfg.Local.State()
	if t.node != nil {
		c := t.clusterLocked(t.node, t.state, t.node.Configuration())
		g.Voters, g.Live, g.HasLeader, g.Decided = c.Voters, c.Live, c.HasLeader, c.Decided
		g.Index, g.Applied, g.Last = t.state.Index(), t.state.Applied(), t.node.LastPosition()
	}
	g.Masters = agreed.Names()
	for _, p := range t.peers {
		if !t.repliedRecently(p) {
			continue
		}
		g.Reach = append(g.Reach, p.id)
		if m.Cluster != "" && p.handshake.Cluster == "" {
			if g.Outside == nil {
				g.Outside = map[string]string{}
			}
			g.Outside[p.id] = p.addr
		}
	}
	slices.Sort(g.Reach)
	return g
}

// applyHandshake updates a peer's state from its handshake. fromReply is true if g is the reply to a
// local HELLO.
func (t *Table) applyHandshake(g Handshake, fromReply bool) {
	if m := t.meta(); g.ID == m.MyID {
		if g.Server != m.ServerID() || g.Boot != "" && g.Boot != t.cfg.BootID {
			t.SawTwin(g.ID, g.Addr)
			t.logOnce("duplicate self "+g.Server, func(e *zerolog.Event) {
				e.Str("myid", g.ID).Str("addr", g.Addr).
					Msg("another sentinel has our myid and is not admitted: give each sentinel a unique myid")
			})
		}
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if fromReply && g.Copy == t.meta().ServerID() {
		t.cloned = true
		t.cfg.Wake()
	}
	p := t.peerLocked(g.ID)
	if p == nil {
		return
	}
	now := time.Now()
	changed := p.kind != KindVedette || p.handshake.Server != g.Server || p.handshake.Promise != g.Promise ||
		p.handshake.Cluster != g.Cluster || p.handshake.Ready != g.Ready ||
		slices.Contains(p.handshake.Reach, t.meta().MyID) != slices.Contains(g.Reach, t.meta().MyID)
	if t.isClone(p, g) || t.isDuplicate(p, g) {
		return
	}
	if p.handshake.Secret != g.Secret {
		t.peerKeyChangedAt = now // pooled connections were authenticated with an older key, or none
		t.cfg.PeerKeyChanged()
		t.cfg.Changed()
	}
	p.kind, p.handshake, p.lastMessage, p.refusal = KindVedette, g, now, ""
	if g.Clock == 0 { // older versions do not send their time
		p.clockOffset = 0
	} else if fromReply { // only replies are timely: a partition may have delayed a request
		p.clockOffset = time.Duration(g.Clock-t.wallNow()) * time.Millisecond
	}
	if g.key != "" {
		p.authenticatedAt = now
	}
	if g.Cluster != "" && g.Cluster == t.meta().Cluster {
		t.addGossipedPeers(g.Outside)
	}
	if g.Addr != "" && g.Addr != p.addr {
		t.setPeerAddr(p, g.Addr)
		changed = true
	}
	p.replacedBy = replacement{}
	mustNotify := false // for bootstrap, the peer must learn that this sentinel reaches it
	if fromReply {
		if !t.repliedRecently(p) {
			changed = true
			mustNotify = t.node == nil
		}
		p.lastReply, p.downSince = now, time.Time{}
	}
	if changed {
		if g.Cluster == "" && t.node != nil {
			t.notifyMembers()
		}
		if !fromReply || mustNotify {
			// Send a handshake immediately, to check or confirm that the peer is reachable.
			p.nextHandshake = time.Time{}
		}
		t.cfg.Wake()
		t.cfg.Changed()
	}
}

// notifyMembers schedules an immediate handshake with the other cluster members. The caller holds mu.
func (t *Table) notifyMembers() {
	for _, p := range t.peers {
		if p.handshake.Cluster == t.meta().Cluster {
			p.nextHandshake = time.Time{}
		}
	}
}

// addGossipedPeers adds the sentinels that another member reports as being in no cluster yet. This
// sentinel may not discover them by itself. The caller holds mu.
func (t *Table) addGossipedPeers(outside map[string]string) {
	for id, addr := range outside {
		if !IsSentinelID(id) || !isAddr(addr) || id == t.meta().MyID {
			continue
		}
		if p := t.peerLocked(id); p != nil && p.addr == "" {
			p.addr, p.nextHandshake = addr, time.Time{}
		}
	}
}

// ScheduleHandshakes schedules an immediate handshake with every peer.
func (t *Table) ScheduleHandshakes() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, p := range t.peers {
		p.nextHandshake = time.Time{}
	}
	t.cfg.Wake()
}

// OnMissedHeartbeat schedules a handshake with a follower that did not reply to a heartbeat.
func (t *Table) OnMissedHeartbeat(server string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if p := t.peers[MyIDOf(server)]; p != nil && p.downSince.IsZero() && !p.nextHandshake.IsZero() {
		p.nextHandshake = time.Time{}
		t.cfg.Wake()
	}
}

// takeDueProbes returns the handshakes that are due, and marks them as in flight.
func (t *Table) takeDueProbes() (due []probe) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	for _, p := range t.peers {
		if p.inFlight || p.addr == "" || p.addr == t.cfg.Announce() || now.Before(p.nextHandshake) {
			continue
		}
		p.inFlight = true
		p.nextHandshake = now.Add(t.handshakeInterval(p))
		addr := p.addr
		if p.altAddr != "" {
			addr, p.altAddr = p.altAddr, ""
			p.nextHandshake = time.Time{}
		}
		due = append(due, probe{peer: p, addr: addr})
	}
	return due
}

// handshakeInterval returns the interval between routine handshakes with p. The caller holds mu.
func (t *Table) handshakeInterval(p *peer) time.Duration {
	switch {
	case t.node == nil, t.lastLeader == "":
		return t.cfg.HelloPeriod / 4
	case !p.downSince.IsZero():
		return t.cfg.HelloPeriod / 2
	case p.kind == KindVedette && p.handshake.Cluster == t.meta().Cluster && p.handshake.Ready:
		return FreshPeriods*t.cfg.HelloPeriod - t.cfg.HelloPeriod/2 // refresh before the previous reply goes stale
	case p.kind == KindForeign:
		return t.cfg.HelloPeriod
	}
	return t.cfg.HelloPeriod / 2
}

// endProbe records that a handshake with p is no longer in flight.
func (t *Table) endProbe(p *peer, took time.Duration, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if p.inFlight = false; err == nil {
		p.roundTrip = took
	}
	if p.nextHandshake.IsZero() {
		t.cfg.Wake() // another handshake was scheduled during this one
	}
}

// memberProbes returns a probe for each responsive member.
func (t *Table) memberProbes(members []raftnode.Member) (probes []probe) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, m := range members {
		switch p := t.peers[MyIDOf(m.ID)]; {
		case p == nil || !t.responds(p):
		case p.handshake.Server == m.ID:
			probes = append(probes, probe{peer: p, addr: p.addr})
		default:
			probes = append(probes, probe{peer: p, addr: m.Addr, displaced: m.ID})
		}
	}
	return probes
}

// leaderCheck notes the current commit index and returns a function to call with the reply to a later
// handshake. If the reply shows that the leader's Raft log ends before that index, the function records
// that committed entries were lost. This also works for entries that were
// compacted locally.
func (t *Table) leaderCheck() func(Handshake) {
	t.mu.Lock()
	defer t.mu.Unlock()
	node, state := t.node, t.state
	if node == nil {
		return func(Handshake) {}
	}
	committed, term, leader := state.HighestApplied(), node.Term(), node.Leader()
	return func(g Handshake) {
		if g.Server == leader && g.Last.Term == term && g.Last.Index < committed {
			state.MarkTruncated()
		}
	}
}

// markUnauthenticated records that the process at p's address has none of the accepted keys.
func (t *Table) markUnauthenticated(p *peer, addr string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if p.downSince.IsZero() {
		p.downSince = time.Now()
	}
	if !t.repliedRecently(p) {
		t.recordRejectedLocked(p.id, addr)
	}
}

// markUnresponsive records that p did not reply.
func (t *Table) markUnresponsive(p *peer) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if p.downSince.IsZero() {
		p.downSince = time.Now()
	}
}

// markAddrReused clears p's address because another sentinel now replies there.
func (t *Table) markAddrReused(p *peer, current replacement) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if p.addr != current.addr {
		return // p has announced a new address in the meantime
	}
	p.addr, p.replacedBy = "", current
	if p.downSince.IsZero() {
		p.downSince = time.Now()
	}
	t.cfg.Wake()
}

// replyText returns the text of the error reply in err, without any wrapping context.
func replyText(err error) string {
	if reply, ok := errors.AsType[*resp.Error](err); ok {
		return reply.Error()
	}
	return err.Error()
}

// handleRefusal classifies a peer that replied to HELLO with an error. Authentication, loading and
// connection-limit errors are inconclusive. Any other error indicates a Redis Sentinel, which lacks the
// subcommand.
func (t *Table) handleRefusal(p *peer, text string) {
	for _, prefix := range []string{"NOAUTH", "WRONGPASS", "NOPERM", "LOADING", "DENIED", "ERR max number"} {
		if strings.HasPrefix(text, prefix) {
			t.logOnce("refused "+p.id+prefix, func(e *zerolog.Event) {
				e.Str("peer", p.id).Str("error", text).Msg("a peer sentinel rejected the handshake")
			})
			t.mu.Lock()
			p.refusal = text
			t.mu.Unlock()
			return
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if p.kind != KindForeign {
		p.kind = KindForeign
		p.handshake = Handshake{}
		t.cfg.Changed()
		t.log.Info().Str("peer", p.id).Str("addr", p.addr).Msg("a Redis Sentinel monitors the same master: it does not take part in the sentinel cluster")
	}
	p.lastReply, p.lacksRaft = time.Now(), lacksRaftCommand(text)
}

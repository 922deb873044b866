package monitor

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/topology"
)

// This file records the servers' heartbeats, and adapts the wait for a silent master.

const (
	beatInterval = 100 * time.Millisecond // as the servers send them
	// maxBeatAge is how long a heartbeat describes its server.
	maxBeatAge = 5 * beatInterval / 2
	// falseVerdictDecay is the time without a false verdict after which one doubling is undone.
	falseVerdictDecay = 5 * time.Minute
)

// heartbeats is the subscription to one server.
type heartbeats struct {
	last    info.Beat
	master  info.Addr     // last.Master, parsed
	at      time.Time     // when last arrived; zero if the current process has sent none
	stalled time.Duration // Clock.Stalled at that time
	refusal string        // why the server sends none
	// resumedAt is when the heartbeats began, or resumed after a silence.
	resumedAt time.Time
	link      linkQuality
	// failingSince is when the server began to report that its writes fail. It is zero if they do not.
	failingSince time.Time
	// unreachedSince is when the server began to try in vain to reach a master that has not sent it heartbeats.
	unreachedSince time.Time
	// foundSilent is set if the process that sent last was then found silent, and no wider partition
	// explains that.
	foundSilent bool
	// excusedUntil is when a request was last running that may delay the reply to PING beyond down-after.
	excusedUntil time.Time
}

func (b *heartbeats) subscribed() bool { return !b.at.IsZero() }

// Heartbeat records a heartbeat of n. It reports whether that may change an SDOWN state. Most do not, and
// so cost no reconciliation.
func (w *Watch) Heartbeat(n *Server, b *info.Beat) (relevant bool) {
	old := &n.beats
	// After a longer absence, down-after alone would have caused the same failover.
	if old.foundSilent && b.RunID == old.last.RunID && w.Now().Sub(old.at) < w.Settings().DownAfter {
		w.falseVerdicts.add(w.Now(), w.Settings())
		w.ServerEvent(Warning, "+false-verdict", n, "#silent for", state.Milliseconds(w.Now().Sub(old.at)),
			"ms, the wait is now", state.Milliseconds(w.SilentWait()), "ms")
	}
	master, wasSuspected := old.master, n.stillSilent() || w.suspectedByHeartbeats()
	namesRequest := b.Request.ID != "" || old.last.Request.ID != ""
	if b.Master != old.last.Master {
		master, _ = info.ParseAddr(b.Master) // the zero address matches no master
	}
	resumedAt := old.resumedAt
	if !old.subscribed() || w.Now().Sub(old.at) >= w.Settings().SilentAfter() {
		resumedAt = w.Now()
	}
	var unreachedSince, failingSince time.Time
	if b.RunID == old.last.RunID && b.Master == old.last.Master {
		unreachedSince = old.unreachedSince
	}
	if b.WriteFault != info.WriteOK && b.WriteFault != info.WriteDiskHung {
		failingSince = cmp.Or(old.failingSince, w.Now())
	}
	if old.subscribed() {
		old.link.noteBeat(w.Now().Sub(old.at)-(w.mon.clock.Stalled()-old.stalled), w.Now())
	}
	n.beats = heartbeats{last: *b, master: master, at: w.Now(), stalled: w.mon.clock.Stalled(), resumedAt: resumedAt,
		link: old.link, failingSince: failingSince, excusedUntil: w.excusedUntil(n, b)}
	if !w.isWitness(n) {
		n.beats.link.outsideAt = w.Now()
	}
	if w.triesToReachMaster(n) {
		n.beats.unreachedSince = cmp.Or(unreachedSince, w.Now())
	}
	if b.LinkStall > 0 {
		w.probeLinks()
	}
	return namesRequest || wasSuspected || w.suspectedByHeartbeats()
}

func (rs *ReplicaSet) suspectedByHeartbeats() bool {
	return rs.Master.SDown.Verdict.FromHeartbeats() || rs.suspectHeartbeats(rs.Master).Verdict != topology.VerdictNone ||
		rs.awaitsAllReplicas() || degradedLink{rs}.stallsAllReplicas()
}

// MayBeIsolated reports whether the master has the verdict isolated, or shows its first signs.
func (rs *ReplicaSet) MayBeIsolated() bool {
	d := degradedLink{rs}
	if since, stalled := d.stalledSince(); stalled && d.eitherMayContinue() {
		return d.awaitsVerdict(since) || rs.awaitsAllReplicas()
	}
	return rs.suspectHeartbeats(rs.Master).Verdict == topology.VerdictIsolated || rs.awaitsAllReplicas() || d.stallsAllReplicas()
}

// awaitsAllReplicas reports whether the master has begun to wait for every in-sync replica, although they
// all run. If only the path to the master has failed, the replicas notice that later than the master does.
func (rs *ReplicaSet) awaitsAllReplicas() bool {
	b := rs.LastBeat(rs.Master)
	if b == nil || rs.Agreed.HasOneCopy() || b.ReplicaWait < maxBeatAge || b.ReplicaWait > 2*rs.Settings().SilentAfter() {
		return false
	}
	return rs.fastVerdictsAllowed() && rs.Agreed.FailoverIsLossless() && !slices.ContainsFunc(rs.Servers, func(n *Server) bool {
		_, awaited := b.Awaits.Of(n.Info.NoLoss.Copy)
		return rs.isWitness(n) && !(awaited && rs.beating(n))
	})
}

// HeartbeatsRefused records why n sends no heartbeats.
func (w *Watch) HeartbeatsRefused(n *Server, why string) { n.beats = heartbeats{refusal: why} }

// LastBeat returns the current heartbeat of n, or nil if there is none.
func (rs *ReplicaSet) LastBeat(n *Server) *info.Beat {
	if !rs.beating(n) {
		return nil
	}
	return &n.beats.last
}

// beating reports whether n has just sent a heartbeat.
func (rs *ReplicaSet) beating(n *Server) bool {
	return n.beats.subscribed() && rs.Now().Sub(n.beats.at) < maxBeatAge
}

func (n *Server) respondsWithoutBeats() bool { return n.beats.refusal != "" && n.Up && !n.SDown.Down }

func (n *Server) lastHeard() time.Time { return clock.Later(n.beats.at, n.LastReply) }

// silentSince returns the start of the silence of n, which excludes the time that this process was stalled.
func (rs *ReplicaSet) silentSince(n *Server) time.Time {
	since := n.beats.at.Add(rs.mon.clock.Stalled() - n.beats.stalled)
	return clock.Later(clock.Later(since, n.LastReply), rs.evidenceValidSince())
}

// masterSilence returns how long the replica n has not heard the master, or 0 if that is unknown.
func (rs *ReplicaSet) masterSilence(n *Server) time.Duration {
	if !rs.beating(n) || !rs.listensToMaster(n) {
		return 0
	}
	return n.beats.last.MasterSilence
}

// lostMasterSince returns when the replica n lost a master that this sentinel hears. If the sentinel could not
// hear both until recently, as during a partition or a restart, n gets time to reconnect too.
func (rs *ReplicaSet) lostMasterSince(n *Server) time.Time {
	lost, resumed := n.beats.at.Add(-rs.masterSilence(n)), clock.Later(n.beats.resumedAt, rs.Master.beats.resumedAt)
	if lost.Before(resumed) {
		return resumed.Add(maxBeatRedial)
	}
	return lost
}

// triesToReachMaster reports whether the replica n may replicate from the master, but has neither a link nor heartbeats.
func (rs *ReplicaSet) triesToReachMaster(n *Server) bool {
	b := &n.beats.last
	return !b.MasterBeats && !b.Loading && rs.SameAddr(n.beats.master, rs.Agreed.Addr) && rs.ReplLinkDown(n) && !n.Info.NoLoss.Fenced
}

// cannotReachMaster reports whether the replica n has tried that for down-after, while this sentinel heard both.
func (rs *ReplicaSet) cannotReachMaster(n *Server) bool {
	since := clock.Later(n.beats.unreachedSince, clock.Later(n.beats.resumedAt, rs.Master.beats.resumedAt))
	return rs.beating(n) && !n.beats.unreachedSince.IsZero() && rs.Now().Sub(since) >= rs.Settings().DownAfter
}

func (rs *ReplicaSet) listensToMaster(n *Server) bool {
	return n.beats.last.MasterBeats && rs.SameAddr(n.beats.master, rs.Agreed.Addr)
}

// partitionedSince reports whether this sentinel has also lost a majority of the sentinels, or all witnesses,
// since t. A silence of the master that began at t then says nothing about the master, and cannot start a
// failover by itself.
func (w *Watch) partitionedSince(t time.Time) bool {
	// A partition may have begun a heartbeat after t, and replies may have been under way.
	reachable, settled := 1, t.Add(beatInterval*3/2)
	for _, s := range w.PeerViews {
		if s.Peer.Voter && s.Peer.LastReply.After(settled) && !s.contact.lost && !s.contact.regainedAt.After(t) {
			reachable++
		}
	}
	return !w.mon.isMajority(reachable) || !slices.ContainsFunc(w.Servers, func(n *Server) bool {
		return w.isWitness(n) && w.beating(n) && !n.beats.resumedAt.After(settled)
	})
}

// pastVerdicts is what makes a sentinel slower to repeat a verdict.
type pastVerdicts struct {
	falseVerdicts falseVerdicts
	linkBackoff   linkBackoff
}

// falseVerdicts counts how often a master that was found silent has turned out to be alive.
type falseVerdicts struct {
	count int
	at    time.Time // of the last one
}

// recent returns the count after its decay.
func (f *falseVerdicts) recent(now time.Time) int {
	if f.count == 0 {
		return 0
	}
	return max(0, f.count-int(now.Sub(f.at)/falseVerdictDecay))
}

// add counts one, unless the wait has already reached down-after. That bounds the time to decay.
func (f *falseVerdicts) add(now time.Time, s *state.Settings) {
	if f.count, f.at = f.recent(now), now; s.SilentAfter()<<f.count < s.DownAfter {
		f.count++
	}
}

// SilentWait returns how long the master may be silent. Each recent false verdict doubles it.
func (rs *ReplicaSet) SilentWait() time.Duration {
	s := rs.Settings()
	wait := s.SilentAfter()
	for range rs.falseVerdicts.recent(rs.Now()) {
		wait = min(2*wait, s.DownAfter)
	}
	return wait
}

// whyNoFastVerdicts returns what in the replicated state or the Raft cluster rules out verdicts from
// heartbeats, or "".
func (rs *ReplicaSet) whyNoFastVerdicts() string {
	switch mode := rs.Settings().FastDetection; {
	case mode == "":
		return "fast-detection is off"
	case mode == state.FastAuto && !rs.Agreed.NoLossEnforced():
		return "no-loss mode is not in effect"
	case mode == state.FastAuto && !rs.Agreed.FailoverIsLossless():
		return "no-loss-prefer is availability"
	case rs.Raft().PreDetection:
		return "a sentinel runs an older version"
	}
	return ""
}

// whyNoSilentVerdict returns why a silent master would take down-after to be ODOWN, or "".
func (rs *ReplicaSet) whyNoSilentVerdict() string {
	if why := rs.whyNoFastVerdicts(); why != "" {
		return why
	}
	ours := 1
	for _, s := range rs.PeerViews {
		if !s.Peer.Foreign {
			ours++
		}
	}
	if quorum := rs.Settings().Quorum; ours < quorum {
		return "fewer than " + strconv.Itoa(quorum) + " sentinels support it"
	}
	return rs.whyNoEvidence()
}

// whyNoEvidence returns which server keeps the rule from finding the master silent, or "".
func (rs *ReplicaSet) whyNoEvidence() string {
	if rs.Master.stillSilent() {
		return ""
	}
	witnesses := 0
	for _, n := range rs.Servers {
		addr := rs.Shown(n.ID.Addr).String()
		switch {
		case n != rs.Master && !rs.isWitness(n):
		case n.respondsWithoutBeats():
			return addr + " " + n.beats.refusal
		case n == rs.Master && !n.beats.subscribed():
			return addr + " is not sending heartbeats"
		case n == rs.Master, !rs.beating(n):
		case !rs.listensToMaster(n):
			return addr + " receives no heartbeats from the master"
		default:
			witnesses++
		}
	}
	if witnesses == 0 {
		return "no replica could confirm that the master is silent"
	}
	return ""
}

// Detection describes the detection of the master's failure, for status output.
func (rs *ReplicaSet) Detection() topology.Detection {
	s := rs.Settings()
	d := topology.Detection{Mode: s.FastDetection}
	// A PING that is merely in flight is no evidence.
	if x := rs.Suspect(rs.Master); x.Verdict != topology.VerdictNone && rs.Now().Sub(x.Since) >= min(x.Wait, topology.UnresponsiveAfter) {
		d.Verdict, d.Wait = x.Verdict, x.Wait
	}
	if b := rs.LastBeat(rs.Master); b != nil && d.Verdict == topology.VerdictBusy {
		d.Command = b.Command
	}
	if d.Mode == "" {
		return d
	}
	d.SilentWait, d.FalseVerdicts = s.DownAfter, rs.falseVerdicts.recent(rs.Now())
	if d.Fallback = rs.whyNoSilentVerdict(); d.Fallback == "" {
		d.SilentWait = rs.SilentWait()
		d.LinkBackoff = rs.linkBackoff.left(rs.Now()).Round(time.Second)
	}
	return d
}

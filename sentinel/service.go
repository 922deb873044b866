package sentinel

import (
	"cmp"
	"hash/fnv"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/topology"
)

// This file measures nodes from the client's side: it times PING on the established link, and schedules
// the checks of connection_check.go.

const (
	// Healthy servers share checksPerSecond, within these bounds on the interval per server.
	checksPerSecond                    = 30
	minCheckInterval, maxCheckInterval = 2 * time.Second, 20 * time.Second
	// Regular checks start in batches, because waking the process costs more than a check.
	checkBatchInterval = 500 * time.Millisecond
	// suspectCheckInterval applies after an abnormal check or PING. expeditedPerSecond bounds the extra
	// load when a fault such as a DNS outage affects thousands of servers.
	suspectCheckInterval = time.Second
	expeditedPerSecond   = 100
	// authRetryInterval applies after a failed AUTH. Servers count those, and the checks must not look
	// like a brute-force attack.
	authRetryInterval = 20 * time.Second
	// promptReply is the PING latency up to which a server is fast enough to complete a check. Above
	// it, a failed check only shows that the server or the network is slow.
	promptReply = checkTimeout / 10
	// A sentinel that was stalled within noisyPeriod is on a busy host, and cannot attribute a delay below
	// noisyReply to another process.
	noisyPeriod, noisyReply = 10 * time.Second, 400 * time.Millisecond
)

// nodeService is the measurement state of one node. It is owned by the event loop.
type nodeService struct {
	tracker diagnosis.ServiceTracker

	pingSent    time.Time // when the oldest PING without a reply was sent, on any connection; or zero
	lateReplyAt time.Time // when a reply last took longer than promptReply
	retransmits uint32    // the link's count at the last slow reply
	linkedAt    time.Time // when the link last came up
	changedAt   time.Time // when the node was added, or last began or ceased to be responsive

	commands *commandSample // nil unless a Redis server has been slow

	timer     *time.Timer // reports checkDue; nil for a sentinel
	due       time.Time
	checks    int
	checking  bool
	checkedAt time.Time // when the last check began
	notBefore time.Time // backoff after a failed AUTH
	lockedOut string    // the authentication error of the last check, or ""
}

// checkDue reports that a node's check timer has fired. A finished check is reported as a
// *connectionCheck.
type checkDue struct{ node *nodeLinks }

func (lp *loop) checkInterval() time.Duration {
	return min(max(time.Duration(len(lp.links))*time.Second/checksPerSecond, minCheckInterval), maxCheckInterval)
}

// startChecks schedules a node's first check. Its phase depends on the address, which spreads the checks
// of many nodes without making simulations random.
func (lp *loop) startChecks(n *nodeLinks) {
	h := fnv.New64a()
	_, _ = h.Write([]byte(lp.s.id + n.command.Node.String()))
	delay := suspectCheckInterval + time.Duration(h.Sum64()%uint64(lp.checkInterval()))
	n.service.changedAt = time.Now()
	n.service.due = lp.checkBatchNear(time.Now().Add(delay))
	n.service.timer = time.AfterFunc(time.Until(n.service.due), func() { lp.s.enqueueReport(lp.ctx, checkDue{n}) })
}

// checkBatchNear returns the start of the batch of checks that is closest to t.
func (lp *loop) checkBatchNear(t time.Time) time.Time {
	return lp.started.Add(t.Sub(lp.started).Round(checkBatchInterval))
}

// checkBudget counts the checks that were moved forward in the current second.
type checkBudget struct {
	since time.Time
	used  int
}

func (b *checkBudget) take(now time.Time) bool {
	if now.Sub(b.since) >= time.Second {
		*b = checkBudget{since: now}
	}
	b.used++
	return b.used <= expeditedPerSecond
}

// checkWithin moves the next check forward, so that it starts within d, if the budget allows.
func (lp *loop) checkWithin(v *nodeService, now time.Time, d time.Duration) {
	if due := now.Add(d); v.timer != nil && due.Before(v.due) && lp.expedited.take(now) {
		v.due = due
		v.timer.Reset(d)
	}
}

// steadyAfter is how long a node must have been responsive, or not, for sentinels to compare their views of
// it. It outlasts the reports from before a change.
const steadyAfter = observationTTL + minCheckInterval

func (v *nodeService) steady(now time.Time) bool { return now.Sub(v.changedAt) >= steadyAfter }

// measure returns what this sentinel reports to its peers about a server.
func (n *nodeLinks) measure(now time.Time) topology.Service {
	service := n.service.tracker.Service(now)
	service.Unreachable = !n.responsive && n.service.steady(now)
	return service
}

// handleCheckDue starts a check. A node without a working link is skipped: the link is redialing it.
func (lp *loop) handleCheckDue(n *nodeLinks, now time.Time) {
	v, m := &n.service, lp.m.Agreed().Master(n.command.Node.Master)
	v.due = lp.checkBatchNear(now.Add(lp.checkInterval()))
	v.timer.Reset(time.Until(v.due))
	if service := n.measure(now); service.Impaired() {
		lp.checkWithin(v, now, minCheckInterval) // also renews the report to the peers
	}
	if m == nil {
		return
	}
	lp.reviewSet(m, now)
	if !n.responsive || v.checking || now.Before(v.notBefore) {
		return
	}
	v.checking, v.checks = true, v.checks+1
	c := &connectionCheck{node: n, number: v.checks, infoCommand: m.Settings.Command("INFO"), began: now}
	lp.s.wg.Go(func() {
		lp.s.checkConnection(lp.ctx, c)
		lp.s.enqueueReport(lp.ctx, c)
	})
}

// handleCheck records a finished check.
func (lp *loop) handleCheck(c *connectionCheck, now time.Time) {
	n, v := c.node, &c.node.service
	interval := min(c.began.Sub(v.checkedAt), minCheckInterval)
	v.checking, v.checkedAt = false, c.began
	if !n.responsive || v.linkedAt.After(c.began) || n.infoAt.Before(v.linkedAt) {
		return // the process may have been replaced meanwhile
	}
	if c.err == nil {
		v.lockedOut = c.lockedOut
	}
	if c.authFailed {
		v.notBefore = now.Add(authRetryInterval - minCheckInterval)
	}
	r, ev := c.result(n.parsedInfo.RunID), failover.ConnectionChecked{At: now, Node: n.command.Node}
	if r.Failure == nil && r.Reached == nil {
		ev.Result = failover.CheckServed
		r.Overtook = !v.pingSent.IsZero() && c.began.Sub(v.pingSent) > promptReply && n.command.TCPStats().Retransmits == 0
		lp.acceptCheck(c, now)
	} else if c.unanswered() {
		ev.Result = failover.CheckUnanswered
	}
	if lp.m.StalledSince(c.began) || v.wasLateSince(c.began, now) {
		if r.Failure != nil {
			lp.checkWithin(v, now, suspectCheckInterval)
			return
		}
		r.Excused = true
	}
	if v.tracker.AddCheck(now, r, interval) {
		lp.checkWithin(v, now, suspectCheckInterval)
		lp.checkSiblings(n.command.Node.Master, now)
	}
	lp.step(ev)
}

// wasLateSince reports whether the established link has been slow at any time since t.
func (v *nodeService) wasLateSince(t, now time.Time) bool {
	return v.lateReplyAt.After(t) || !v.pingSent.IsZero() && now.Sub(v.pingSent) > promptReply
}

// acceptCheck uses what a check has learned from the expected process.
func (lp *loop) acceptCheck(c *connectionCheck, now time.Time) {
	n := c.node
	n.sampleOffset(now, &c.info)
	lp.recordConnectTime(n.command.Node, now, c.took)
	// Follow a server whose name has moved to another of its addresses.
	if c.moved && c.info.RunID != "" {
		lp.s.wg.Go(func() { _, _ = lp.s.resolver.Resolve(lp.ctx, c.name) })
	}
}

// checkSiblings speeds up the checks of a replica set. They show whether a fault is specific to one
// server.
func (lp *loop) checkSiblings(name string, now time.Time) {
	if m := lp.m.Agreed().Master(name); m != nil {
		for _, node := range lp.nodesOf(m) {
			if n := lp.links[node]; n != nil {
				lp.checkWithin(&n.service, now, minCheckInterval)
			}
		}
	}
}

// sentPing notes that a PING was sent.
func (v *nodeService) sentPing(now time.Time) {
	if v.pingSent.IsZero() {
		v.pingSent = now
	}
}

// timePing records the latency of a PING whose reply has just arrived.
func (lp *loop) timePing(n *nodeLinks, sent, now time.Time) {
	if sent.IsZero() {
		return
	}
	v, took, cause := &n.service, now.Sub(sent), ""
	if took > promptReply {
		v.lateReplyAt = now
	}
	if v.tracker.SlowReply(took) {
		if lp.m.StalledSince(sent) || took < noisyReply && lp.m.StalledSince(sent.Add(-noisyPeriod)) {
			return
		}
		cause = cmp.Or(v.networkCause(n, took), lp.commandCause(n, now))
		lp.checkWithin(v, now, minCheckInterval)
	}
	v.tracker.AddReply(now, took, cause)
	lp.recordLatency(n.command.Node, now, took)
}

// networkCause asks the kernel whether the network explains a slow reply. A host acknowledges segments
// even while the process on it is stalled.
func (v *nodeService) networkCause(n *nodeLinks, took time.Duration) string {
	stats, before := n.command.TCPStats(), v.retransmits
	switch v.retransmits = stats.Retransmits; {
	case stats.RTT >= took/2:
		return topology.CauseDelay
	case stats.Retransmits > before:
		return topology.CauseLoss
	}
	return ""
}

// commandSample is the last INFO commandstats of a Redis server, and the cause of delays that it showed.
type commandSample struct {
	askedAt, at time.Time
	stats       info.CommandStats
	cause       string
}

// commandStatsTag routes the reply to INFO commandstats.
type commandStatsTag struct{}

// commandCause returns the command that has recently blocked a Redis server, or "", and refreshes the
// statistics. Vedette servers report this themselves.
func (lp *loop) commandCause(n *nodeLinks, now time.Time) string {
	v, node := &n.service, n.command.Node
	m := lp.m.Agreed().Master(node.Master)
	if m == nil || node.IsSentinel() || n.parsedInfo.Vedette {
		return ""
	}
	if v.commands == nil || now.Sub(v.commands.askedAt) > info.DelayWindow {
		v.commands = &commandSample{}
	}
	if now.Sub(v.commands.askedAt) >= suspectCheckInterval {
		v.commands.askedAt = now
		n.command.Send(commandStatsTag{}, []any{m.Settings.Command("INFO"), "commandstats"})
	}
	return v.commands.cause
}

func (c *commandSample) update(now time.Time, text string) {
	stats := info.ParseCommandStats(text)
	if c.stats != nil {
		c.cause = stats.Blame(c.stats, now.Sub(c.at))
	}
	c.at, c.stats = now, stats
}

// linkUp notes a new link, which has authenticated afresh.
func (v *nodeService) linkUp(now time.Time) {
	v.linkedAt, v.lockedOut, v.notBefore = now, "", time.Time{}
}

// linkDown notes the end of the established link. A PING stays outstanding only if the sentinel itself
// gave up waiting for it.
func (v *nodeService) linkDown(fault failover.Fault) {
	v.tracker.Disconnected()
	if v.retransmits = 0; fault != failover.FaultClosed && fault != failover.FaultTimeout {
		v.pingSent = time.Time{}
	}
}

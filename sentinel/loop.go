package sentinel

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/probe"
	"github.com/vedette-ha/vedette/internal/tlsconfig"
	"github.com/vedette-ha/vedette/sentinel/internal/history"
	"github.com/vedette-ha/vedette/sentinel/link"
	"github.com/vedette-ha/vedette/sentinel/quorum"
)

const (
	// reportQueueSize holds half a second of link reports for a thousand masters. Links block when the
	// queue is full.
	reportQueueSize = 8192
	// peerQueueSize holds the down reports of two peers for a thousand masters.
	peerQueueSize = 2048
	// callQueueSize is the number of closures that can be queued for the event loop before callers
	// block.
	callQueueSize = 128
	// statusPeriod is the approximate interval at which the event loop polls the Raft status, even
	// without a change notification. Polls share a wake-up with a tick when possible.
	statusPeriod = time.Second
	// socketRecheckInterval is how long anyUnread waits before it rechecks a socket that had no unread
	// PING reply.
	socketRecheckInterval = 20 * time.Millisecond
	// maxDrainRounds limits the 1 ms waits in drainSockets.
	maxDrainRounds = 10
)

// loop is the event loop. It owns the failover state machine, feeds it events one at a time and
// executes the resulting actions. It must not block.
type loop struct {
	s            *Sentinel
	m            *failover.Machine
	trace        func(failover.Event) // see Options.Trace; may be nil
	ctx          context.Context      // parent context of links and background jobs
	links        map[failover.Node]*nodeLinks
	sentinels    map[string]*nodeLinks       // the subset of links that go to peers, by ID
	pendingPings map[*link.Link]*pendingPing // PINGs awaiting a reply
	outages      link.Outages

	storeFault      string                   // last published Raft store fault
	expiryUrgency   int                      // last published urgency of the TLS certificate's expiry
	quorum          failover.Quorum          // Raft status last passed to the state machine
	peers           map[string]failover.Peer // peer states last passed to the state machine
	proxies         proxies
	services        map[string]*setService // by master name
	prober          *probe.Prober
	histories       history.Store
	onAnswer        map[uint64]func(string) // callbacks for failover.Answer, by request token
	onRenew         map[uint64]func(bool)   // callbacks for failover.AnswerRenew, by request token
	renewals        renewals
	verifyQueue     verifyQueue
	token           uint64
	responsiveNodes int // number of data nodes that reply to PING

	clusterJobs   map[string]bool   // Redis Clusters with a clusterJob in progress
	clusterErrors map[string]string // last clusterJob error, by cluster name

	unseenPeers []KnownSentinel // listed in sentinel.conf but not yet known to the state machine

	queuedEvents []failover.Event // events raised during a step
	stepping     bool
}

// run runs the event loop until ctx is canceled.
func (lp *loop) run(ctx context.Context) error {
	tick := time.NewTimer(0)
	defer tick.Stop()
	lp.step(failover.Tick{At: time.Now()}) // the first tick starts monitoring the configured masters
	lp.restoreVotes()
	var polled time.Time
	for {
		lp.s.opts.Turn()
		lp.pushChanges()
		next := polled.Add(statusPeriod * 5 / 4)
		if d := lp.m.NextDeadline(); d.Before(next) {
			next = d
		}
		tick.Reset(time.Until(next))
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case ev := <-lp.s.reports:
			lp.handleReport(ev)
		case ev := <-lp.s.peerReports:
			lp.handleReport(ev)
		case c := <-lp.s.quorum.Commits():
			lp.commit(c)
		case call := <-lp.s.calls:
			lp.applyCommits() // read-your-writes: apply acknowledged commits first
			call(lp)
		case <-lp.s.quorum.Changed():
			lp.pollQuorum(time.Now())
		case <-tick.C:
			lp.s.opts.Turn() // the process may have been suspended while waiting
			lp.runQueued()
			if now := time.Now(); !now.Before(polled.Add(statusPeriod * 3 / 4)) {
				polled = now
				lp.pollQuorum(now)
			}
			if !time.Now().Before(lp.m.NextDeadline()) {
				lp.drainSockets()
				lp.step(failover.Tick{At: time.Now()})
			}
		}
	}
}

// runQueued handles the currently queued commits and closures. Under load a tick is always due, so
// select's random choice alone would delay them.
func (lp *loop) runQueued() {
	calls := len(lp.s.calls)
	lp.applyCommits()
	for range calls {
		(<-lp.s.calls)(lp)
	}
}

func (lp *loop) applyCommits() {
	for range len(lp.s.quorum.Commits()) {
		lp.commit(<-lp.s.quorum.Commits())
	}
}

// step feeds an event to the state machine and executes the resulting actions. Reentrant calls queue
// their event until the current step has finished.
func (lp *loop) step(ev failover.Event) {
	lp.queuedEvents = append(lp.queuedEvents, ev)
	if lp.stepping {
		return
	}
	lp.stepping = true
	for len(lp.queuedEvents) > 0 {
		ev, lp.queuedEvents = lp.queuedEvents[0], lp.queuedEvents[1:]
		if lp.trace != nil {
			lp.trace(ev)
		}
		for _, a := range lp.m.Step(ev) {
			lp.act(a)
		}
	}
	lp.stepping = false
}

// drainSockets processes replies that have arrived but are still unread, before the state machine
// checks for timeouts. After a process stall they sit in socket buffers, and the link goroutines need
// time to deliver them.
func (lp *loop) drainSockets() {
	lp.drainReports()
	for range maxDrainRounds {
		if !lp.anyUnread() {
			return
		}
		time.Sleep(time.Millisecond)
		lp.drainReports()
	}
}

// drainReports handles the reports that are currently queued or blocked on the queue. It does not loop
// until the queue is empty, which might never happen under load. A full queue can take longer than a
// failover lease lasts, so the peers' reports alternate with those of the data nodes.
func (lp *loop) drainReports() {
	defer lp.drainPeerReports()
	for range len(lp.s.reports) + int(lp.s.reporting.Load()) {
		select {
		case ev := <-lp.s.reports:
			lp.handleReport(ev)
		default:
			return
		}
		if len(lp.s.peerReports) > 0 {
			lp.handleReport(<-lp.s.peerReports)
		}
	}
}

func (lp *loop) drainPeerReports() {
	for range len(lp.s.peerReports) {
		lp.handleReport(<-lp.s.peerReports)
	}
}

// pendingPing is a PING awaiting its reply.
type pendingPing struct {
	overdue   time.Time // when the reply starts to count as late
	checkedAt time.Time // when the socket was last found empty
}

// anyUnread reports whether a socket with an overdue PING has unread data. Checks of empty sockets are
// rate-limited, because many nodes may be unresponsive simultaneously.
func (lp *loop) anyUnread() bool {
	now := time.Now()
	for l, o := range lp.pendingPings {
		if now.Before(o.overdue) || now.Sub(o.checkedAt) < socketRecheckInterval {
			continue
		}
		if l.Unread() {
			return true
		}
		o.checkedAt = now
	}
	return false
}

// commit passes a committed command or restored snapshot to the state machine.
func (lp *loop) commit(c quorum.Commit) {
	now := time.Now()
	switch {
	case c.State != nil:
		lp.step(failover.Restored{At: now, State: c.State, Replayed: c.Replayed})
		if c.Replayed {
			lp.step(failover.ReplayDone{At: now})
		}
	case c.Index == 0:
		lp.step(failover.Local{At: now, Command: c.Command})
	default:
		lp.step(failover.Committed{At: now, Index: c.Index, Command: c.Command})
		lp.drainAfterTakeover(c.Command)
	}
	lp.proxies.Group(c.Command.Master()).Notify()
	lp.proxies.feeds.outdate(c.Command.Master())
	_, routine := c.Command.Body.(failover.Progress)
	if m := lp.m.Agreed().Master(c.Command.Master()); m != nil && !routine {
		for _, node := range lp.nodesOf(m) {
			if n := lp.links[node]; n != nil {
				n.yieldToFailover(m)
			}
		}
	}
	lp.forgetUnseenPeers(c.Command)
	lp.forgetRemovedBackups(c)
	lp.recordCommit(c)
	lp.s.onCommit(c)
}

// pollQuorum passes changes in Raft status and membership to the state machine.
func (lp *loop) pollQuorum(now time.Time) {
	st := lp.s.quorum.Status()
	lp.publishStoreFault(st.Store)
	lp.publishCertExpiry(now)
	q := failover.Quorum{At: now, Formed: st.Formed, Behind: st.Behind, Leader: st.Leader, Mixed: st.Mixed, PreLineage: st.PreLineage, PreInherit: st.PreInherit, PreDetection: st.PreDetection, Outdated: st.Outdated, PreConsistency: st.PreConsistency, Waits: st.Waits, Contested: st.Contested,
		Appointed: st.Appointed, Locations: lp.locations(st.Members),
		Slack: lp.s.quorum.Slack(), Lacking: st.Lacking, Strangers: st.Strangers, Ahead: st.ClockAhead, Clocks: map[string]time.Duration{}, StoreFaults: map[string]string{}}
	for _, c := range st.Clocks {
		q.Clocks[c.ID] = c.Ahead
	}
	for _, m := range st.Members {
		if m.Voter {
			q.Voters = append(q.Voters, m.ID)
		} else {
			q.Joining = append(q.Joining, m.ID)
		}
		if m.Voter && m.Store != "" {
			q.Full, q.StoreFaults[m.ID] = append(q.Full, m.ID), m.Store
		}
	}
	slices.Sort(q.Voters)
	slices.Sort(q.Full)
	peers := lp.s.quorum.Peers()
	lp.forgetRemoved(peers, now)
	for _, p := range peers {
		peer := failover.Peer{ID: p.ID, Foreign: p.Kind == quorum.PeerForeign, Refusal: p.Refusal}
		peer.Addr, _ = failover.ParseAddr(p.Addr)
		peer.AtOurAddr = p.Addr != "" && p.Addr == lp.s.announcedAddr()
		if !p.Member {
			if lp.s.quorum.ForgetAbsent(p.ID) {
				delete(lp.peers, p.ID)
				lp.step(failover.Forget{At: now, ID: p.ID})
				continue
			}
			peer.Masters = lp.mastersOfOutsider(p.ID, peers)
		}
		if old, known := lp.peers[p.ID]; !known || old.Addr != peer.Addr || old.Foreign != peer.Foreign || old.Refusal != peer.Refusal ||
			(old.Masters == nil) != (peer.Masters == nil) || len(old.Masters) < len(peer.Masters) || old.AtOurAddr != peer.AtOurAddr {
			lp.peers[p.ID] = peer
			peer.At = now
			lp.step(peer)
		}
		if n := lp.sentinels[p.ID]; n != nil && n.proof != p.Proof {
			if n.proof != "" {
				n.command.Reset() // reconnect to redo cluster-secret authentication
			}
			n.proof = p.Proof
		}
	}
	if q.Formed != lp.quorum.Formed || q.Behind != lp.quorum.Behind || q.Leader != lp.quorum.Leader || q.Waits != lp.quorum.Waits || q.Outdated != lp.quorum.Outdated || q.Mixed != lp.quorum.Mixed || q.PreConsistency != lp.quorum.PreConsistency ||
		q.PreLineage != lp.quorum.PreLineage || q.PreInherit != lp.quorum.PreInherit || q.PreDetection != lp.quorum.PreDetection || !slices.Equal(q.Voters, lp.quorum.Voters) || !maps.Equal(q.StoreFaults, lp.quorum.StoreFaults) || !slices.Equal(q.Contested, lp.quorum.Contested) ||
		q.Ahead.Round(time.Second) != lp.quorum.Ahead.Round(time.Second) || !maps.Equal(q.Clocks, lp.quorum.Clocks) ||
		q.Appointed != lp.quorum.Appointed || !maps.Equal(q.Locations, lp.quorum.Locations) ||
		q.Slack != lp.quorum.Slack || !slices.Equal(q.Joining, lp.quorum.Joining) || !slices.Equal(q.Lacking, lp.quorum.Lacking) || !slices.Equal(q.Strangers, lp.quorum.Strangers) {
		lp.logClockSkew(q.Clocks)
		lp.quorum = q
		lp.proxies.feeds.outdate("")
		lp.step(q)
	}
}

// locations returns where the members run, by ID.
func (lp *loop) locations(members []quorum.Member) map[string]failover.Location {
	placements := lp.s.quorum.Placements()
	placements[lp.s.id] = lp.s.placement()
	locations := make(map[string]failover.Location, len(members))
	for _, m := range members {
		addr, _ := failover.ParseAddr(m.Addr)
		locations[m.ID] = failover.Location{HostID: placements[m.ID].HostID, Host: addr.Host, Zone: placements[m.ID].Zone}
	}
	return locations
}

// logClockSkew logs each peer whose clock has newly been found to be skewed.
func (lp *loop) logClockSkew(skews map[string]time.Duration) {
	for id, ahead := range skews {
		if _, known := lp.quorum.Clocks[id]; !known {
			lp.s.log.Warn().Str("sentinel", id).Stringer("ahead", ahead).Msg("clock skew detected between this sentinel and a peer")
		}
	}
}

// publishStoreFault publishes +store-trouble or -store-trouble when the Raft store fails or recovers.
func (lp *loop) publishStoreFault(t quorum.StoreTrouble) {
	if t.Kind == lp.storeFault {
		return
	}
	if lp.storeFault != "" {
		lp.s.publish(failover.Publish{Level: failover.Warning, Event: "-store-trouble", Payload: "#" + lp.storeFault})
	}
	if t.Kind != "" {
		text := strings.TrimSpace("#" + t.Kind + " " + strings.ReplaceAll(t.Text, "\n", "; "))
		lp.s.publish(failover.Publish{Level: failover.Warning, Event: "+store-trouble", Payload: text})
	}
	lp.storeFault = t.Kind
}

// publishCertExpiry publishes +certificate-expires 30, 7 and 1 days before the TLS certificate expires,
// and daily after that.
func (lp *loop) publishCertExpiry(now time.Time) {
	if lp.s.opts.CertificateExpires == nil {
		return
	}
	expires, was := lp.s.opts.CertificateExpires(), lp.expiryUrgency
	if lp.expiryUrgency = tlsconfig.Urgency(expires.Sub(now)); lp.expiryUrgency > was {
		lp.s.publish(failover.Publish{Level: failover.Warning, Event: "+certificate-expires", Payload: expires.UTC().Format(time.RFC3339)})
	}
}

// forgetRemoved notifies the state machine of peers that were removed from the cluster.
func (lp *loop) forgetRemoved(peers []quorum.PeerInfo, now time.Time) {
	for _, id := range slices.Sorted(maps.Keys(lp.peers)) {
		if !slices.ContainsFunc(peers, func(p quorum.PeerInfo) bool { return p.ID == id }) {
			delete(lp.peers, id)
			lp.step(failover.Forget{At: now, ID: id})
		}
	}
}

// pruneUnseenPeers drops obsolete entries from unseenPeers and returns the rest, whose known-sentinel
// lines a config rewrite must preserve.
func (lp *loop) pruneUnseenPeers() []KnownSentinel {
	lp.unseenPeers = slices.DeleteFunc(lp.unseenPeers, func(k KnownSentinel) bool {
		return lp.m.KnowsSentinel(k.ID) || len(k.Masters) == 0
	})
	return lp.unseenPeers
}

// forgetUnseenPeers removes a master from all unseenPeers entries after SENTINEL RESET or REMOVE.
func (lp *loop) forgetUnseenPeers(c failover.Command) {
	name := ""
	switch b := c.Body.(type) {
	case failover.Reset:
		name = b.Name
		lp.s.quorum.ForgetAbsentRedisSentinels()
	case failover.Remove:
		name = b.Name
	}
	for i := range lp.unseenPeers {
		k := &lp.unseenPeers[i]
		k.Masters = slices.DeleteFunc(slices.Clone(k.Masters), func(m string) bool { return m == name })
	}
}

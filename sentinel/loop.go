package sentinel

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/tlsconfig"
	"github.com/vedette-ha/vedette/sentinel/link"
	"github.com/vedette-ha/vedette/sentinel/quorum"
)

const (
	// eventQueue is how many reports of links may wait for the loop: those of a thousand masters
	// in half a second. When it is full the links wait.
	eventQueue = 8192
	// askQueue is how many sessions may queue for the loop; others wait until there is room.
	askQueue = 128
	// statusPeriod is about how often the loop reads the state of the cluster, even if nothing
	// says that it has changed. It does so with a tick if it can.
	statusPeriod = time.Second
	// lookAgain is the pause before an empty socket is checked again.
	lookAgain = 20 * time.Millisecond
	// settleRounds is how often settle waits for bytes in sockets, a millisecond each time.
	settleRounds = 10
)

// loop owns the failover machine: it passes one event after the other to it, and carries out the actions
// that it returns. It calls nothing that blocks.
type loop struct {
	s         *Sentinel
	m         *failover.Machine
	ctx       context.Context // of the loop, for what it starts
	links     map[failover.Node]*nodeLinks
	sentinels map[string]*nodeLinks // those of links that go to sentinels, by id
	waiting   map[*link.Link]*owed  // pings without an answer

	store     string                   // what is wrong with the store, as last published
	expiry    int                      // how soon our certificate expires, as last published
	quorum    failover.Quorum          // as last passed to the machine
	peers     map[string]failover.Peer // as last passed to the machine
	answer    map[uint64]func(string)  // by token: called with the Answer
	renew     map[uint64]func(bool)    // by token: called with the AnswerRenew
	renewals  renewals
	proofs    proofs
	token     uint64
	answering int // number of data nodes with nodeLinks.answers

	tending map[string]bool   // clusters about which somebody is asking nodes
	notLed  map[string]string // by the same names: why they could not be taken over at the last try

	unmet []KnownSentinel // of sentinel.conf, while the machine does not know them

	todo     []failover.Event // events that came up during a step
	stepping bool
}

// run is the loop. It returns when ctx ends.
func (lp *loop) run(ctx context.Context) error {
	tick := time.NewTimer(0)
	defer tick.Stop()
	lp.step(failover.Tick{At: time.Now()}) // starts the machine with the configured masters
	var polled time.Time
	for {
		lp.s.opts.Turn()
		next := polled.Add(statusPeriod * 5 / 4)
		if d := lp.m.NextDeadline(); d.Before(next) {
			next = d
		}
		tick.Reset(time.Until(next))
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case ev := <-lp.s.reports:
			lp.report(ev)
		case c := <-lp.s.quorum.Commits():
			lp.commit(c)
		case ask := <-lp.s.asks:
			lp.takeCommits() // a client that was told of its change must see it in the next answer
			ask(lp)
		case <-lp.s.quorum.Changed():
			lp.pollQuorum(time.Now())
		case <-tick.C:
			lp.s.opts.Turn() // the process may have been stopped while it waited
			lp.takeWaiting()
			if now := time.Now(); !now.Before(polled.Add(statusPeriod * 3 / 4)) {
				polled = now
				lp.pollQuorum(now)
			}
			if !time.Now().Before(lp.m.NextDeadline()) {
				lp.settle()
				lp.step(failover.Tick{At: time.Now()})
			}
		}
	}
}

// takeWaiting handles the commits and the functions that wait now. Under load a tick is always due, and
// select would choose them only by chance.
func (lp *loop) takeWaiting() {
	asks := len(lp.s.asks)
	lp.takeCommits()
	for range asks {
		(<-lp.s.asks)(lp)
	}
}

func (lp *loop) takeCommits() {
	for range len(lp.s.quorum.Commits()) {
		lp.commit(<-lp.s.quorum.Commits())
	}
}

// step passes one event to the machine and carries out the actions that it returns. Events that come up
// meanwhile follow afterwards.
func (lp *loop) step(ev failover.Event) {
	lp.todo = append(lp.todo, ev)
	if lp.stepping {
		return
	}
	lp.stepping = true
	for len(lp.todo) > 0 {
		ev, lp.todo = lp.todo[0], lp.todo[1:]
		for _, a := range lp.m.Step(ev) {
			lp.act(a)
		}
	}
	lp.stepping = false
}

// settle passes on the replies that have arrived and were not read yet, before the machine judges who is
// silent. After a pause of this process they are still in the sockets, and other goroutines have to run
// to bring them here.
func (lp *loop) settle() {
	lp.drain()
	for range settleRounds {
		if !lp.anyUnread() {
			return
		}
		time.Sleep(time.Millisecond)
		lp.drain()
	}
}

// drain handles the reports that are there now, with those that wait for room in the queue. It does not
// wait for an empty queue: under load that might never come.
func (lp *loop) drain() {
	for range len(lp.s.reports) + int(lp.s.reporting.Load()) {
		select {
		case ev := <-lp.s.reports:
			lp.report(ev)
		default:
			return
		}
	}
}

// owed is a ping without an answer.
type owed struct {
	overdue time.Time // when its absence begins to have consequences
	looked  time.Time // when the socket was last found empty
}

// anyUnread reports whether a late reply may wait in a socket. A socket that was empty is not checked
// again for a moment: many nodes may be silent at once.
func (lp *loop) anyUnread() bool {
	now := time.Now()
	for l, o := range lp.waiting {
		if now.Before(o.overdue) || now.Sub(o.looked) < lookAgain {
			continue
		}
		if l.Unread() {
			return true
		}
		o.looked = now
	}
	return false
}

// commit passes a change of the agreed state on.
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
	}
	lp.forgetUnmet(c.Command)
	lp.s.committed(c)
}

// pollQuorum passes changes of the cluster and its members to the machine.
func (lp *loop) pollQuorum(now time.Time) {
	st := lp.s.quorum.Status()
	lp.noteStore(st.Store)
	lp.noteExpiry(now)
	q := failover.Quorum{At: now, Formed: st.Formed, Behind: st.Behind, Leader: st.Leader, Mixed: st.Mixed, PreLineage: st.PreLineage, PreInherit: st.PreInherit, Outdated: st.Outdated, Waits: st.Waits, Contested: st.Contested,
		Slack: lp.s.quorum.Slack(), Lacking: st.Lacking, Strangers: st.Strangers, Ahead: st.ClockAhead, Clocks: map[string]time.Duration{}}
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
			q.Full = append(q.Full, m.ID)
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
			peer.Masters = []string{}
		}
		if old, known := lp.peers[p.ID]; !known || old.Addr != peer.Addr || old.Foreign != peer.Foreign || old.Refusal != peer.Refusal ||
			(old.Masters == nil) != (peer.Masters == nil) || old.AtOurAddr != peer.AtOurAddr {
			lp.peers[p.ID] = peer
			peer.At = now
			lp.step(peer)
		}
		if n := lp.sentinels[p.ID]; n != nil && n.proof != p.Proof {
			if n.proof != "" {
				n.command.Reset() // a new connection uses the proof that is valid now
			}
			n.proof = p.Proof
		}
	}
	if q.Formed != lp.quorum.Formed || q.Behind != lp.quorum.Behind || q.Leader != lp.quorum.Leader || q.Waits != lp.quorum.Waits || q.Outdated != lp.quorum.Outdated || q.Mixed != lp.quorum.Mixed ||
		q.PreLineage != lp.quorum.PreLineage || q.PreInherit != lp.quorum.PreInherit || !slices.Equal(q.Voters, lp.quorum.Voters) || !slices.Equal(q.Full, lp.quorum.Full) || !slices.Equal(q.Contested, lp.quorum.Contested) ||
		q.Ahead.Round(time.Second) != lp.quorum.Ahead.Round(time.Second) || !maps.Equal(q.Clocks, lp.quorum.Clocks) ||
		q.Slack != lp.quorum.Slack || !slices.Equal(q.Joining, lp.quorum.Joining) || !slices.Equal(q.Lacking, lp.quorum.Lacking) || !slices.Equal(q.Strangers, lp.quorum.Strangers) {
		lp.noteClocks(q.Clocks)
		lp.quorum = q
		lp.step(q)
	}
}

// noteClocks logs whose clocks are wrong, once for each.
func (lp *loop) noteClocks(now map[string]time.Duration) {
	for id, ahead := range now {
		if _, known := lp.quorum.Clocks[id]; !known {
			lp.s.log.Warn().Str("sentinel", id).Stringer("ahead", ahead).Msg("the clock of another sentinel differs from this one's")
		}
	}
}

// noteStore publishes that our store cannot be written, or can again.
func (lp *loop) noteStore(t quorum.StoreTrouble) {
	if t.Kind == lp.store {
		return
	}
	if lp.store != "" {
		lp.s.publish(failover.Publish{Level: failover.Warning, Event: "-store-trouble", Payload: "#" + lp.store})
	}
	if t.Kind != "" {
		text := strings.TrimSpace("#" + t.Kind + " " + strings.ReplaceAll(t.Text, "\n", "; "))
		lp.s.publish(failover.Publish{Level: failover.Warning, Event: "+store-trouble", Payload: text})
	}
	lp.store = t.Kind
}

// noteExpiry publishes that our TLS certificate expires: 30, 7 and 1 days before, and then every day.
func (lp *loop) noteExpiry(now time.Time) {
	if lp.s.opts.CertificateExpires == nil {
		return
	}
	expires, was := lp.s.opts.CertificateExpires(), lp.expiry
	if lp.expiry = tlsconfig.Urgency(expires.Sub(now)); lp.expiry > was {
		lp.s.publish(failover.Publish{Level: failover.Warning, Event: "+certificate-expires", Payload: expires.UTC().Format(time.RFC3339)})
	}
}

// forgetRemoved tells the machine who was removed from the cluster.
func (lp *loop) forgetRemoved(peers []quorum.PeerInfo, now time.Time) {
	for _, id := range slices.Sorted(maps.Keys(lp.peers)) {
		if !slices.ContainsFunc(peers, func(p quorum.PeerInfo) bool { return p.ID == id }) {
			delete(lp.peers, id)
			lp.step(failover.Forget{At: now, ID: id})
		}
	}
}

// pruneUnmet returns the sentinels in sentinel.conf that the machine does not know yet, so that their
// lines stay in the file, and forgets the others.
func (lp *loop) pruneUnmet() []KnownSentinel {
	lp.unmet = slices.DeleteFunc(lp.unmet, func(k KnownSentinel) bool {
		return lp.m.KnowsSentinel(k.ID) || len(k.Masters) == 0
	})
	return lp.unmet
}

// forgetUnmet forgets the unmet sentinels of a master after SENTINEL RESET or REMOVE.
func (lp *loop) forgetUnmet(c failover.Command) {
	name := ""
	switch b := c.Body.(type) {
	case failover.Reset:
		name = b.Name
	case failover.Remove:
		name = b.Name
	}
	for i := range lp.unmet {
		k := &lp.unmet[i]
		k.Masters = slices.DeleteFunc(slices.Clone(k.Masters), func(m string) bool { return m == name })
	}
}

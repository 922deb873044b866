package quorum

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/sentinel/internal/membership"
)

// greetTimeout is how long a peer may take to answer a greeting.
const greetTimeout = time.Second

// loop looks at things when something changed, and now and then.
func (q *Quorum) loop(ctx context.Context) error {
	timer := time.NewTimer(q.tickPeriod())
	defer timer.Stop()
	for {
		if err := q.tick(ctx); err != nil {
			return err
		}
		timer.Reset(q.tickPeriod())
		select {
		case <-ctx.Done():
			return nil
		case <-q.wake:
		case <-timer.C:
		case answer := <-q.takeovers:
			if err := q.takeOver(answer); err != nil {
				return err
			}
		}
	}
}

// tickPeriod is short while there is something to do.
func (q *Quorum) tickPeriod() time.Duration {
	if _, state := q.cluster(); state != nil && state.released.Load() {
		return q.cfg.HelloPeriod / 2
	}
	return q.cfg.HelloPeriod / 20
}

// tick does what is due. An error is of our store: without it we cannot go on. If it
// merely cannot be written, nothing has changed, and the next tick tries again.
func (q *Quorum) tick(ctx context.Context) error {
	node, state := q.cluster()
	var err error
	if why := q.unusable(); why != nil {
		err = q.renewStore(why)
	} else if node == nil {
		err = q.form()
	} else if node.t.timing != q.timing() && !q.failingOver() {
		err = q.restartNode()
	} else {
		err = q.tend(ctx, node, state)
	}
	q.lookAtRoom()
	q.greetDue(ctx)
	q.greetVacant(ctx)
	if state != nil && state.released.Load() && q.copyDue(state) {
		q.keepLocal()
	}
	if errors.Is(err, errChanged) || errors.Is(err, errUnwritable) {
		return nil // nothing was decided; the next tick looks again
	}
	return err
}

// progressCopyAfter is how long the Raft log must be idle before Progress entries alone are copied.
// They stop when a master dies, so an earlier copy would delay its failover.
const progressCopyAfter = time.Minute

// copyDue reports whether to store a copy of the state now. A new address of a master is copied
// immediately; anything else waits until the write is unlikely to delay a decision. With a thousand
// masters a copy is expensive, so copies take a tenth of the time at most.
func (q *Quorum) copyDue(state *agreedReplica) bool {
	switched, failingOver := state.switched.Load(), q.failingOver()
	q.mu.Lock()
	defer q.mu.Unlock()
	if time.Now().Before(q.copyNext) {
		return false
	}
	idle := q.lastSeen == q.activity.decision && !failingOver
	q.lastSeen = q.activity.decision
	onlyProgress := q.copied == state && q.activity.decision <= q.copiedAt && time.Since(q.activity.progressAt) < progressCopyAfter &&
		maps.Equal(q.peerAddrsLocked(), q.meta.Peers)
	return q.switched != switched || idle && !onlyProgress
}

// peerAddrsLocked returns the addresses for storeMeta.Peers. The caller holds mu.
func (q *Quorum) peerAddrsLocked() map[string]string {
	addrs := map[string]string{}
	for id, p := range q.peers {
		if p.addr != "" && p.kind != PeerForeign {
			addrs[id] = p.addr
		}
	}
	return addrs
}

// keepSwitches is keepLocal if a master has a new address since the last copy.
func (q *Quorum) keepSwitches() {
	q.mu.Lock()
	due := q.state != nil && q.state.released.Load() && q.state.switched.Load() != q.switched
	q.mu.Unlock()
	if due {
		q.keepLocal()
	}
}

// errChanged says that what a decision was based on is no longer so.
var errChanged = errors.New("the state has changed meanwhile")

// form takes the next step towards a cluster.
func (q *Quorum) form() error {
	v := q.formingView()
	step := membership.Bootstrap(v)
	q.logWait(step)
	switch {
	case step.Bootstrap:
		return q.bootstrap(step)
	case step.Promise == v.Promise:
		return nil
	}
	return q.promise(v, step)
}

// formingView is what we know, for membership.Bootstrap.
func (q *Quorum) formingView() membership.BootstrapView {
	q.mu.Lock()
	defer q.mu.Unlock()
	now := time.Now()
	v := membership.BootstrapView{
		Self: q.meta.MyID, Server: q.meta.serverID(), Round: q.meta.Round, Promise: q.meta.Promise,
		Quorum: highestQuorum(q.local), Expect: q.cfg.Expect, Period: q.cfg.HelloPeriod,
		Looking: now.Sub(q.started), Excluded: q.otherSecretsLocked(),
	}
	if !q.reaching.IsZero() {
		v.Reaching = now.Sub(q.reaching)
	}
	for _, id := range slices.Sorted(maps.Keys(q.peers)) {
		p := q.peers[id]
		if p.tenant != (tenant{}) {
			continue // it is gone, and who has its place is among them
		}
		fp := membership.BootstrapPeer{
			ID: id, Server: p.greeting.Server, Fresh: q.fresh(p),
			Cluster: p.greeting.Cluster, Promise: p.greeting.Promise,
			Silent: now.Sub(p.heard),
		}
		if p.heard.IsZero() {
			fp.Silent = v.Looking
		}
		fp.Mutual = fp.Fresh && slices.Contains(p.greeting.Reach, v.Self)
		v.Peers = append(v.Peers, fp)
	}
	return v
}

// promise stores a new promise, then tells everybody.
func (q *Quorum) promise(v membership.BootstrapView, step membership.BootstrapStep) error {
	if !q.lock() {
		return nil
	}
	defer q.unlock()
	err := q.change(func(m *storeMeta) error {
		if m.Cluster != "" || m.Promise != v.Promise {
			return errChanged
		}
		m.Promise, m.Round = step.Promise, step.Round
		return nil
	})
	if err != nil {
		return err
	}
	q.log.Debug().Str("candidate", step.Promise.Candidate).Uint64("round", step.Promise.Round).
		Msg("this sentinel will join the cluster of another one")
	q.greetAll()
	return nil
}

// greetAll makes every greeting due.
func (q *Quorum) greetAll() {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, p := range q.peers {
		p.next = time.Time{}
	}
	signal(q.wake)
}

// logWait says what forming waits for when that changes.
func (q *Quorum) logWait(step membership.BootstrapStep) {
	q.mu.Lock()
	changed := q.waitsFor != step.Wait
	q.waitsFor = step.Wait
	q.mu.Unlock()
	if changed && !step.Bootstrap {
		q.log.Info().Int("promises", step.Held).Int("need", step.Need).
			Msg("no cluster yet: waiting " + step.Wait)
	}
}

// greetDue greets the peers whose turn it is, each on a goroutine of its own.
func (q *Quorum) greetDue(ctx context.Context) {
	q.mu.Lock()
	defer q.mu.Unlock()
	now := time.Now()
	for _, p := range q.peers {
		if p.calling || p.addr == "" || p.addr == q.cfg.Announce() || now.Before(p.next) || q.closed {
			continue
		}
		p.calling = true
		p.next = now.Add(q.greetPeriod(p))
		addr := p.addr
		if p.other != "" {
			addr, p.other = p.other, ""
			p.next = time.Time{}
		}
		q.tasks.Go(func() { q.greet(ctx, p, addr) })
	}
}

// greetPeriod is how often a peer is greeted with nothing new. The caller holds mu.
func (q *Quorum) greetPeriod(p *peer) time.Duration {
	switch {
	case q.node == nil, q.led == "":
		return q.cfg.HelloPeriod / 4
	case !p.lost.IsZero():
		return q.cfg.HelloPeriod / 2
	case p.kind == PeerOurs && p.greeting.Cluster == q.meta.Cluster && p.greeting.Ready:
		return freshFor*q.cfg.HelloPeriod - q.cfg.HelloPeriod/2 // the next answer comes while the last one counts
	case p.kind == PeerForeign:
		return q.cfg.HelloPeriod
	}
	return q.cfg.HelloPeriod / 2
}

// greet says HELLO to one peer and takes in its answer.
func (q *Quorum) greet(ctx context.Context, p *peer, addr string) {
	ctx, cancel := context.WithTimeout(ctx, greetTimeout)
	defer cancel()
	checkLeader := q.leaderCheck()
	g, err := q.sayHello(ctx, addr)
	q.mu.Lock()
	p.calling = false
	if p.next.IsZero() {
		signal(q.wake) // it became due meanwhile
	}
	q.mu.Unlock()
	switch {
	case err == nil && g.ID == p.id:
		checkLeader(g)
		q.hears(g, true)
	case err == nil:
		q.wrongAddress(p, tenant{g.Server, addr})
		q.hears(g, true)
	case errors.Is(err, errUnproven):
		q.unproven(p, addr)
	case isAnswer(err):
		q.refused(p, answerText(err))
	case ctx.Err() == nil || errors.Is(ctx.Err(), context.DeadlineExceeded):
		q.silent(p)
	}
}

// missed has a follower greeted that does not answer a heartbeat.
func (q *Quorum) missed(server string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if p := q.peers[myIDOf(server)]; p != nil && p.lost.IsZero() && !p.next.IsZero() {
		p.next = time.Time{}
		signal(q.wake)
	}
}

// unproven notes that the process that answers for p at an address has none of our keys.
func (q *Quorum) unproven(p *peer, addr string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if p.lost.IsZero() {
		p.lost = time.Now()
	}
	if !q.fresh(p) {
		q.strangeLocked(p.id, addr)
	}
}

// silent notes that p did not answer.
func (q *Quorum) silent(p *peer) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if p.lost.IsZero() {
		p.lost = time.Now()
	}
}

// sayHello exchanges greetings with the sentinel at addr.
func (q *Quorum) sayHello(ctx context.Context, addr string) (greeting, error) {
	body, err := json.Marshal(q.greeting())
	if err != nil {
		return greeting{}, err
	}
	v, err := q.calls.do(ctx, addr, "SENTINEL", "RAFT", subHello, body)
	if err != nil {
		return greeting{}, err
	}
	g, err := decodeGreeting(v.Bytes())
	if g.key = v.key; err == nil && !q.trusts(g) {
		return greeting{}, errUnproven
	}
	return g, err
}

// wrongAddress forgets an address that is another sentinel's now.
func (q *Quorum) wrongAddress(p *peer, now tenant) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if p.addr != now.addr {
		return // it has said meanwhile where it is
	}
	p.addr, p.tenant = "", now
	if p.lost.IsZero() {
		p.lost = time.Now()
	}
	signal(q.wake)
}

// answerText is the error reply in err, without what was being asked.
func answerText(err error) string {
	var answer *resp.Error
	if errors.As(err, &answer) {
		return answer.Error()
	}
	return err.Error()
}

// refused classifies a peer that answered HELLO with an error. Redis's sentinels do not know
// the subcommand; a peer that asks for a password first, or is starting, may be of either kind.
func (q *Quorum) refused(p *peer, text string) {
	for _, prefix := range []string{"NOAUTH", "WRONGPASS", "NOPERM", "LOADING", "DENIED", "ERR max number"} {
		if strings.HasPrefix(text, prefix) {
			q.complainOnce("refused "+p.id+prefix, func(e *zerolog.Event) {
				e.Str("peer", p.id).Str("error", text).Msg("another sentinel refuses this one")
			})
			q.mu.Lock()
			p.refusal = text
			q.mu.Unlock()
			return
		}
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if p.kind != PeerForeign {
		p.kind = PeerForeign
		p.greeting = greeting{}
		signal(q.changed)
		q.log.Info().Str("peer", p.id).Str("addr", p.addr).Msg("a Redis Sentinel watches the same master: it does not take part in our cluster")
	}
	p.heard = time.Now()
}

// copyRest is the pause after a copy of the state, in times of what it took, and
// copyRestMost the longest: a disk that hangs once is not to keep a new address of a
// master from it for long.
const (
	copyRest     = 9
	copyRestMost = 2 * time.Second
)

// keepLocal stores the agreed state and the peers' addresses as this sentinel
// knows them, if they changed: what it answers after a start without a quorum.
func (q *Quorum) keepLocal() {
	if !q.lock() {
		return
	}
	defer q.unlock()
	q.keepLocalLocked()
}

func (q *Quorum) keepLocalLocked() {
	began := time.Now()
	_, state := q.cluster()
	var index, switched uint64
	due := state != nil && state.released.Load()
	if due {
		index, switched = state.index.Load(), state.switched.Load()
	}
	q.mu.Lock()
	due = due && (q.copied != state || q.copiedAt != index || q.switched != switched)
	meta, addrs := q.meta, q.peerAddrsLocked()
	q.mu.Unlock()
	local := meta.Local
	if due {
		agreed := state.clone()
		b, err := agreed.Snapshot()
		if err != nil {
			q.log.Error().Err(err).Msg("the agreed state cannot be encoded")
			return
		}
		q.mu.Lock()
		q.local = agreed
		q.mu.Unlock()
		local = b
	}
	if !bytes.Equal(local, meta.Local) || !maps.Equal(addrs, meta.Peers) {
		err := q.change(func(m *storeMeta) error { m.Local, m.Peers = local, addrs; return nil })
		if err != nil {
			q.log.Debug().Err(err).Msg("the agreed state cannot be stored") // the loop says it once
			return
		}
	}
	if due {
		q.mu.Lock()
		q.copied, q.copiedAt, q.switched = state, index, switched
		q.copyNext = time.Now().Add(min(copyRest*time.Since(began), copyRestMost))
		q.mu.Unlock()
	}
}

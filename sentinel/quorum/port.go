package quorum

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/resp"
)

// HandleCommand answers SENTINEL RAFT subcommands other than CONNECT and PROVE that came on
// conn; args starts with the subcommand's name. It may take as long as a proposal. The reply
// is appended to w, an error reply included.
func (q *Quorum) HandleCommand(ctx context.Context, conn net.Conn, args [][]byte, w *resp.Writer) {
	reply, err := q.handle(ctx, keyProven(conn), args)
	var refused *resp.Error
	switch {
	case err == nil:
		w.Bulk(reply)
	case errors.Is(err, errNotLeader), errors.Is(err, errLostLeader):
		w.Error(replyNotLeader)
	case errors.As(err, &refused):
		w.Error(refused.Error())
	case errors.Is(err, errUnproven):
		w.Error(ReplyUnproven)
	default:
		w.Error("ERR " + err.Error())
	}
}

// ReplyUnproven is the answer to a sentinel that has to prove the cluster-secret and does not.
const ReplyUnproven = "DENIED this sentinel hears only those that have its cluster-secret"

// handle routes a subcommand that came on a connection on which that key was proven.
func (q *Quorum) handle(ctx context.Context, key string, args [][]byte) ([]byte, error) {
	sub := strings.ToUpper(string(args[0]))
	if sub != subHello && !q.mayAsk(key, sub) {
		return nil, errUnproven
	}
	switch {
	case sub == subHello && len(args) == 2:
		return q.hello(key, args[1])
	case sub == subJoin && len(args) == 2:
		return q.join(ctx, args[1])
	case sub == subPropose && len(args) == 6:
		return q.fromMember(args, func(_ string, entry []byte) ([]byte, error) {
			return q.proposeFor(ctx, entry)
		})
	case sub == subAsk && len(args) == 6:
		return q.fromMember(args, q.answer)
	}
	return nil, errors.New("unknown subcommand or wrong number of arguments for 'sentinel|raft' command")
}

// mayAsk reports whether a request counts. Who sends it is shown by the key of the cluster,
// but for JOIN, which brings it.
func (q *Quorum) mayAsk(key, sub string) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	switch {
	case !q.demandsLocked():
		return true
	case key != "":
		return findKey(q.keys, key) != nil
	}
	return sub != subJoin && !q.closedLocked()
}

// hello answers a greeting by our own.
func (q *Quorum) hello(key string, b []byte) ([]byte, error) {
	g, err := decodeGreeting(b)
	if err != nil {
		return nil, err
	}
	if g.key = key; !q.trusts(g) {
		return nil, errUnproven
	}
	q.hears(g, false)
	answer := q.greeting()
	answer.Copy = q.copyAmong(g)
	return json.Marshal(answer)
}

// trusts reports whether a greeting counts, and notes the sender if it does not.
func (q *Quorum) trusts(g greeting) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.credits(g.key, g.ID) {
		return true
	}
	if g.ID != q.meta.MyID {
		q.strangeLocked(g.ID, g.Addr)
	}
	return false
}

// fromMember serves a request to the leader: cluster, server, kind, body, seal.
func (q *Quorum) fromMember(args [][]byte, serve func(kind string, body []byte) ([]byte, error)) ([]byte, error) {
	sub, kind, body := strings.ToUpper(string(args[0])), string(args[3]), args[4]
	meta := q.readMeta()
	if meta.Cluster == "" || string(args[1]) != meta.Cluster || string(args[2]) != meta.serverID() {
		return nil, errStranger
	}
	if !sameProof(string(args[5]), seal(meta.Key, sub, meta.Cluster, meta.serverID(), kind, string(body))) {
		return nil, errWrongProof
	}
	if node, _ := q.cluster(); node == nil || !node.leading() {
		return nil, errNotLeader
	}
	return serve(kind, body)
}

func (q *Quorum) proposeFor(ctx context.Context, entry []byte) ([]byte, error) {
	ctx, cancel := q.proposalContext(ctx)
	defer cancel()
	node, _ := q.cluster()
	if node == nil {
		return nil, errNotLeader
	}
	p, err := q.append(ctx, node, entry)
	if err != nil {
		return nil, err
	}
	return json.Marshal(p)
}

// greeting is what we say of ourselves.
func (q *Quorum) greeting() greeting {
	q.mu.Lock()
	defer q.mu.Unlock()
	m := q.meta
	g := greeting{
		Version: greetingVersion, ID: m.MyID, Server: m.serverID(), Addr: q.cfg.Announce(),
		Cluster: m.Cluster, Ready: m.Ready, Promise: m.Promise, Supersedes: m.superseded(),
		Dropped: q.droppedLocked(), Level: levelOurs, Clock: q.wallNow(), Store: q.storeTrouble().Kind, Secret: q.keys[0].name,
		Boot: q.boot,
	}
	agreed := q.local
	if q.node != nil {
		c := q.clusterLocked(q.node, q.state, q.node.configuration())
		g.Voters, g.Live, g.HasLeader, g.Decided = c.Voters, c.Live, c.HasLeader, c.Decided
		g.Index, g.Applied, g.Last = q.state.index.Load(), q.state.history.last(), q.node.lastPosition()
	}
	g.Masters = agreed.Names()
	for _, p := range q.peers {
		if !q.fresh(p) {
			continue
		}
		g.Reach = append(g.Reach, p.id)
		if m.Cluster != "" && p.greeting.Cluster == "" {
			if g.Outside == nil {
				g.Outside = map[string]string{}
			}
			g.Outside[p.id] = p.addr
		}
	}
	slices.Sort(g.Reach)
	return g
}

// peer is another sentinel as we know it. It is guarded by Quorum.mu.
type peer struct {
	id       string
	addr     string // newest announced, "" if it was another's
	other    string // announced while addr still answered; tried once
	kind     PeerKind
	refusal  string    // why it refuses us, empty if it does not
	greeting greeting  // the newest, Version 0 if there is none
	met      time.Time // when it became known; zero: before our start
	heard    time.Time // when it last answered us
	said     time.Time // when it last said anything
	proven   time.Time // when it last proved a cluster-secret
	lost     time.Time // since when it does not answer us; zero: it does, or was not asked yet
	tenant   tenant    // who answered in its place
	twin     string    // another server that said it was this one
	lives    []life    // see copies.go
	next     time.Time // when to greet it again
	calling  bool      // a greeting is under way
	member   bool      // of our cluster, at the last tick
	tooOld   bool      // see tooOldLocked

	announced bool          // a hello about one of our masters, or sentinel.conf, has named it
	clockOff  time.Duration // by how much its clock is ahead of ours
}

// tenant is a sentinel that answered at another one's address.
type tenant struct{ server, addr string }

// freshFor is for how many hello periods a reply to a greeting counts as contact.
const freshFor = 2

// fresh reports that p answered lately. The caller holds mu.
func (q *Quorum) fresh(p *peer) bool {
	return p.kind == PeerOurs && !p.heard.IsZero() && time.Since(p.heard) < freshFor*q.cfg.HelloPeriod
}

// SawSentinel says that a hello or a known-sentinel line names a sentinel. A new
// one, or a new address, is greeted at once.
func (q *Quorum) SawSentinel(id, addr string) {
	if !IsSentinelID(id) || !isAddr(addr) {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if id == q.meta.MyID {
		return // our own hello; a stranger under our id is found by its greeting
	}
	p := q.peerLocked(id)
	if p == nil {
		return
	}
	if p.announced = true; p.addr == addr {
		return
	}
	if q.fresh(p) {
		p.other = addr // it has moved, or another one has its id: see who answers
	} else {
		q.settles(p, addr)
	}
	p.next = time.Time{}
	signal(q.wake)
}

// settles gives p an address. Whoever was known there is greeted at once: it has moved, or
// is gone. The caller holds mu.
func (q *Quorum) settles(p *peer, addr string) {
	p.addr, p.tenant = addr, tenant{}
	for _, other := range q.peers {
		if other != p && other.addr == addr {
			other.next = time.Time{}
			signal(q.wake)
		}
	}
}

// oldServerGone is the silence after which a sentinel's former incarnation, whose
// store it lost, is taken for gone.
const oldServerGone = 5 * time.Second

// isTwin reports that g is not of the sentinel we know under its id, which was
// heard a moment ago: two have the same id, or it lost its store and is soon taken
// for the new one. The caller holds mu.
func (q *Quorum) isTwin(p *peer, g greeting) bool {
	if p.greeting.Server == "" || time.Since(p.said) >= oldServerGone {
		return false
	}
	if p.greeting.Server != g.Server && p.twin == "" && g.Addr != "" && g.Addr == p.addr {
		return false // it has the address of the old one, which is gone
	}
	if p.greeting.Server != g.Server {
		p.twin = g.Server
		q.sawTwinLocked(p.id, g.Addr)
		return true
	}
	if p.twin == g.Server {
		p.twin = "" // there is no other any more
	}
	if p.twin != "" {
		q.complainLocked("twins "+p.id, func(e *zerolog.Event) {
			e.Str("myid", p.id).Str("addr", p.addr).
				Msg("two sentinels have the same myid: the second one is not admitted")
		})
	}
	return false
}

// passOn makes the greetings of fellow members due. The caller holds mu.
func (q *Quorum) passOn() {
	for _, p := range q.peers {
		if p.greeting.Cluster == q.meta.Cluster {
			p.next = time.Time{}
		}
	}
}

// introduced notes the sentinels that a fellow member hears, since we may not hear them
// ourselves. The caller holds mu.
func (q *Quorum) introduced(outside map[string]string) {
	for id, addr := range outside {
		if !IsSentinelID(id) || !isAddr(addr) || id == q.meta.MyID {
			continue
		}
		if p := q.peerLocked(id); p != nil && p.addr == "" {
			p.addr, p.next = addr, time.Time{}
		}
	}
}

// PeersMax bounds the sentinels we remember; later ones are ignored.
const PeersMax = greetingMaxReach

// peerLocked finds or makes the peer with that id; nil: too many.
func (q *Quorum) peerLocked(id string) *peer {
	p := q.peers[id]
	if p == nil {
		if len(q.peers) >= PeersMax {
			return nil
		}
		p = &peer{id: id, met: time.Now()}
		q.peers[id] = p
		signal(q.changed)
	}
	return p
}

// SawDataNode says whether any data node answers us now: a sentinel that sees
// nothing does not form a cluster of its own.
func (q *Quorum) SawDataNode(reachable bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	switch {
	case !reachable:
		q.reaching = time.Time{}
	case q.reaching.IsZero():
		q.reaching = time.Now()
	}
}

// hears takes in what a peer says, in its answer to our greeting or in its own.
func (q *Quorum) hears(g greeting, answer bool) {
	if m := q.readMeta(); g.ID == m.MyID {
		if g.Server != m.serverID() || g.Boot != "" && g.Boot != q.boot {
			q.SawTwin(g.ID, g.Addr)
			q.complainOnce("twin "+g.Server, func(e *zerolog.Event) {
				e.Str("myid", g.ID).Str("addr", g.Addr).
					Msg("another sentinel has our myid and is not admitted: give each a myid of its own")
			})
		}
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if answer && g.Copy == q.meta.serverID() {
		q.copy = true
		signal(q.wake)
	}
	p := q.peerLocked(g.ID)
	if p == nil {
		return
	}
	now := time.Now()
	news := p.kind != PeerOurs || p.greeting.Server != g.Server || p.greeting.Promise != g.Promise ||
		p.greeting.Cluster != g.Cluster || p.greeting.Ready != g.Ready ||
		slices.Contains(p.greeting.Reach, q.meta.MyID) != slices.Contains(g.Reach, q.meta.MyID)
	if q.isCopy(p, g) || q.isTwin(p, g) {
		return
	}
	if p.greeting.Secret != g.Secret {
		q.spread = now // what we have open to it proves an older key, or none
		q.calls.drop()
		signal(q.changed)
	}
	p.kind, p.greeting, p.said, p.refusal = PeerOurs, g, now, ""
	if g.Clock == 0 { // an earlier version does not say what time it is
		p.clockOff = 0
	} else if answer { // its own greeting may come late, such as when the network was cut meanwhile
		p.clockOff = time.Duration(g.Clock-q.wallNow()) * time.Millisecond
	}
	if g.key != "" {
		p.proven = now
	}
	if g.Cluster != "" && g.Cluster == q.meta.Cluster {
		q.introduced(g.Outside)
	}
	if g.Addr != "" && g.Addr != p.addr {
		q.settles(p, g.Addr)
		news = true
	}
	p.tenant = tenant{}
	unaware := false // that we reach it, which counts when a cluster forms
	if answer {
		if !q.fresh(p) {
			news = true
			unaware = q.node == nil
		}
		p.heard, p.lost = now, time.Time{}
	}
	if news {
		if g.Cluster == "" && q.node != nil {
			q.passOn()
		}
		if !answer || unaware {
			p.next = time.Time{} // hear it over a connection of our own, or tell it
		}
		signal(q.wake)
		signal(q.changed)
	}
}

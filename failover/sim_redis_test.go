package failover

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
)

// This file simulates Redis servers with their streams and connections, and a proxy that writes to every server that
// acts as master.

// simStream is a sequence of distinct writes.
type simStream []int

func (s simStream) extends(prefix simStream) bool {
	return len(prefix) == 0 || (len(s) >= len(prefix) && s[len(prefix)-1] == prefix[len(prefix)-1])
}

const simWriteBytes = 10

// redisState is what a [simNode] lacks to be a Redis server.
type redisState struct {
	data            simStream
	replID, replID2 string
	forkedAt        int  // writes that belong to replID2
	forgot          bool // it has loaded an AOF, or nothing, and knows no offset
	linked          bool
	stalled         bool // its replication stream is delayed
	startedAt       time.Time
	// killedUpTo has, for each sentinel, the last connection that CLIENT KILL has closed, except for spared.
	killedUpTo map[string]int
	spared     simConn
}

type simConn struct {
	sentinel string
	addr     Addr
	gen      int
}

type simRedis struct {
	*simulation
	servers map[Addr]*redisState
	ids     int
	writing bool
	acked   simStream
	// delays holds back the commands of a sentinel to a server, by name and address.
	delays     map[[2]string]time.Duration
	arrivesAt  map[simConn]time.Time // of the last command
	openedAt   map[simConn]time.Time // when it was first used
	proposedAt map[string]time.Time  // by ID
}

// useRedis makes the nodes Redis servers. It must precede deploy.
func (w *simulation) useRedis() *simRedis {
	r := &simRedis{simulation: w, servers: map[Addr]*redisState{}, writing: true, delays: map[[2]string]time.Duration{},
		arrivesAt: map[simConn]time.Time{}, openedAt: map[simConn]time.Time{}, proposedAt: map[string]time.Time{}}
	for _, n := range w.nodes {
		r.servers[n.addr] = &redisState{replID: r.newID(), startedAt: w.now}
	}
	w.redis = r
	r.tick()
	return r
}

func (r *simRedis) newID() string {
	r.ids++
	return fmt.Sprintf("%040d", r.ids)
}

func (r *simRedis) fail(format string, args ...any) {
	if len(r.problems) < 10 {
		r.problems = append(r.problems, fmt.Sprintf("at %v: ", r.now.Sub(r.start))+fmt.Sprintf(format, args...))
	}
}

func (r *simRedis) tick() {
	for _, n := range r.nodes {
		if r.writing && n.alive && !n.frozen && n.role == RoleMaster {
			s := r.servers[n.addr]
			r.ids++
			s.data, s.forgot = append(s.data, r.ids), false
		}
	}
	for _, n := range r.nodes {
		r.replicate(n)
	}
	if m := r.agreed.Master("m"); m != nil && m.Voting != nil && !m.Voting.Vacant {
		if n := r.node(m.Addr); n.alive && n.role == RoleMaster && !r.servers[n.addr].data.extends(r.acked) {
			r.fail("the master %s lacks acknowledged writes", n.addr)
		}
	}
	r.after(r.delay(2*time.Millisecond), r.tick)
}

func (r *simRedis) replicate(n *simNode) {
	s, master := r.servers[n.addr], r.node(n.master)
	if !n.alive || n.role != RoleSlave || master == nil || !master.alive {
		s.linked = false
		return
	}
	source := r.servers[master.addr]
	switch {
	case n.frozen, master.frozen, s.stalled:
	case s.linked:
		isNew := len(source.data) > len(s.data)
		s.data = slices.Clip(source.data)
		if isNew {
			r.deliverMarker(n.addr, s.data)
		}
	case master.role == RoleMaster || source.linked:
		continues := !s.forgot && (s.replID == source.replID || (s.replID == source.replID2 && len(s.data) <= source.forkedAt))
		if !continues {
			s.data, s.replID2 = slices.Clip(source.data), ""
			r.dropReplicas(n.addr)
		}
		s.replID, s.linked, s.forgot = source.replID, true, false
	}
}

func (r *simRedis) deliverMarker(addr Addr, seen simStream) {
	switch m := r.agreed.Master("m"); {
	case m == nil || m.Voting == nil || !m.Voting.Kept || !m.Voting.IsMember(addr):
	case seen.extends(r.acked):
		r.acked = seen
	case !r.acked.extends(seen):
		r.fail("%s has confirmed a second history", addr)
	}
}

func (r *simRedis) dropReplicas(of Addr) {
	for _, n := range r.nodes {
		if n.master == of {
			r.servers[n.addr].linked = false
		}
	}
}

// How much a server keeps across a restart.
const (
	keepsNothing = "nothing"
	keepsRDB     = "rdb" // its data, and its place in the history
	keepsAOF     = "aof" // only its data
)

// startParked starts a new process, which lacks its last lost writes.
func (r *simRedis) startParked(n *simNode, keeps string, lost int) {
	old := r.servers[n.addr]
	s := &redisState{data: slices.Clip(old.data[:max(len(old.data)-lost, 0)]), replID: old.replID, startedAt: r.now}
	if keeps != keepsRDB {
		s.replID, s.forgot = r.newID(), true
	}
	if keeps == keepsNothing {
		s.data = nil
	}
	r.servers[n.addr] = s
	r.closeConnections(n.addr, simConn{})
	r.dropReplicas(n.addr)
	n.alive, n.role, n.master, n.runID = true, RoleSlave, Addr{Host: info.ParkHost}, r.newID()
}

func (r *simRedis) info(n *simNode) Info {
	s := r.servers[n.addr]
	i := Info{RunID: n.runID, Role: n.role, Version: "Redis 7.0.15", Priority: n.priority, Announced: true, Written: -1, Forgetful: s.forgot,
		ReplID: s.replID, ReplID2: s.replID2, SecondOffset: -1, Keys: int64(len(s.data)), Uptime: r.now.Sub(s.startedAt).Truncate(time.Second)}
	if s.replID2 != "" {
		i.SecondOffset = int64(s.forkedAt)*simWriteBytes + 1
	}
	if !s.forgot {
		i.MasterOffset = int64(len(s.data)) * simWriteBytes
	}
	if n.role == RoleMaster {
		for _, other := range r.nodes {
			if replica := r.servers[other.addr]; other.master == n.addr && replica.linked {
				i.Replicas = append(i.Replicas, other.addr)
				i.Acks = append(i.Acks, info.Ack{Addr: other.addr, Offset: int64(len(replica.data)) * simWriteBytes})
			}
		}
		return i
	}
	i.MasterAddr, i.MasterLinkUp, i.Offset = n.master, s.linked, i.MasterOffset
	if s.forgot {
		i.Offset, i.MasterLinkDown = 1, -time.Second
	}
	return i
}

// request is [simulation.request] with a connection's order. A command arrives even if the sentinel has given up the
// connection, unless the server has closed it.
func (r *simRedis) request(s *simSentinel, node Node, f func() Event) {
	conn := simConn{s.name, node.Addr, s.up[node]}
	if _, used := r.openedAt[conn]; !used {
		r.openedAt[conn] = r.now
	}
	due := r.now.Add(r.delay(100*time.Microsecond) + r.delays[[2]string{s.name, node.Addr.String()}])
	if due.Before(r.arrivesAt[conn]) {
		due = r.arrivesAt[conn]
	}
	r.arrivesAt[conn] = due
	n, boots := r.node(node.Addr), s.boots
	execute := func() {
		if server := r.servers[n.addr]; !n.alive || (conn.gen <= server.killedUpTo[s.name] && conn != server.spared) {
			return
		}
		if ev := f(); ev != nil && s.boots == boots && s.up[node] == conn.gen {
			r.step(s, ev)
		}
	}
	r.after(due.Sub(r.now), func() {
		switch {
		case !r.reachable(s, node): // nothing later arrives on this connection either
			r.arrivesAt[conn] = r.now.Add(time.Hour)
		case r.arrivesAt[conn].Sub(r.now) > time.Minute:
		case n.frozen:
			n.held = append(n.held, execute)
		default:
			execute()
		}
	})
}

func (r *simRedis) send(s *simSentinel, a Send) {
	conn := simConn{s.name, a.Node.Addr, s.up[a.Node]}
	changesRole := slices.ContainsFunc(a.Commands, func(c []string) bool { return c[0] == "SLAVEOF" })
	if conn.gen != 0 && changesRole && s.m.Agreed().Master("m").Voting != nil && !r.confirmed(s, conn) {
		r.fail("%s sends %s to %s on a connection that Raft has not confirmed", s.name, a.Purpose, a.Node.Addr)
	}
	r.simulation.request(s, a.Node, func() Event {
		for _, c := range a.Commands {
			r.execute(conn, c)
		}
		return SendReply{At: r.now, Node: a.Node, Seq: a.Seq}
	})
}

// confirmed reports whether s has applied one of its own proposals that is younger than conn.
func (r *simRedis) confirmed(s *simSentinel, conn simConn) bool {
	opened, used := r.openedAt[conn]
	return used && slices.ContainsFunc(r.log[:s.applied], func(c Command) bool { return c.From == s.name && r.proposedAt[c.ID].After(opened) })
}

func (r *simRedis) execute(conn simConn, c []string) {
	n, s := r.node(conn.addr), r.servers[conn.addr]
	switch text := strings.Join(c, " "); {
	case text == "CLIENT KILL TYPE normal":
		r.closeConnections(conn.addr, conn)
	case text == "SLAVEOF NO ONE" && n.role != RoleMaster:
		n.role, n.master = RoleMaster, Addr{}
		s.replID, s.replID2, s.forkedAt, s.linked = r.newID(), s.replID, len(s.data), false
		r.dropReplicas(n.addr)
	case c[0] == "SLAVEOF" && c[1] != "NO":
		addr := Addr{Host: c[1], Port: int(info.Int(c[2], 0))}
		s.linked = s.linked && addr == n.master
		n.role, n.master = RoleSlave, addr
	}
}

func (r *simRedis) closeConnections(addr Addr, spared simConn) {
	server, node := r.servers[addr], Node{Master: "m", Addr: addr}
	server.killedUpTo, server.spared = map[string]int{}, spared
	for _, s := range r.sentinels {
		server.killedUpTo[s.name] = s.gen
		gen, up := s.up[node]
		if !up || (simConn{s.name, addr, gen}) == spared {
			continue
		}
		r.after(r.delay(100*time.Microsecond), func() {
			if s.up[node] == gen && r.reachable(s, node) {
				r.drop(s, node, FaultLost)
			}
		})
	}
}

// replicationInfo returns the INFO that accompanies a [RollCall]. Only Redis servers are simulated in that detail.
func (w *simulation) replicationInfo(i Info) Info {
	if w.redis == nil {
		return Info{}
	}
	return i
}

package failover

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/sequence"
	"github.com/vedette-ha/vedette/internal/quarantine"
)

// This file simulates data nodes.

func (w *simulation) info(n *simNode) Info {
	if w.redis != nil {
		return w.redis.info(n)
	}
	i := Info{RunID: n.runID, Role: n.role, Priority: n.priority, Announced: true, Written: -1}
	i.Vedette = n.features == "failover"
	i.Shard, i.NoLoss, i.Placement.Zone = n.shard, w.noLossInfo(n), n.zone
	i.Quarantine = n.beats.stuck.listTag
	i.Placement.HostID, i.DiskFree = n.host, n.diskFree
	i.Shard.Question = uint64(w.now.UnixMilli())
	i.ReplID, i.Keys, i.DiskError, i.StartedWithout = n.replID, n.keys, n.diskError, n.missingFiles
	if n.cache {
		i.Cache = true
		i.Written = n.offset * min(n.keys, 1)
	}
	if i.Expiring = n.expiring; n.expiring > 0 {
		i.CertificateExpires = time.Date(2030, 1, 2, 3, 4, 5, 0, time.UTC)
	}
	if n.features == "failover" || n.features == "redis" {
		i.FailoverState = "no-failover"
		if w.now.Before(n.handoverUntil) {
			i.FailoverState = "waiting-for-sync"
		}
	}
	if n.role == RoleMaster {
		i.MasterOffset = n.offset
		for _, r := range w.nodes {
			if r.alive && r.role == RoleSlave && r.master == n.addr {
				i.Replicas = append(i.Replicas, r.addr)
				if n.cache && r.link {
					i.Acks = append(i.Acks, Ack{Addr: r.addr, Offset: r.offset})
				}
			}
		}
		return i
	}
	m := w.node(n.master)
	i.MasterAddr = n.master
	i.MasterLinkUp = n.link && m != nil && m.alive && !m.frozen
	i.MasterLinkDown = n.linkDown
	if !i.MasterLinkUp && n.linkDown == 0 && !n.lostAt.IsZero() {
		i.MasterLinkDown = w.now.Sub(n.lostAt).Truncate(time.Second)
	}
	i.Offset = n.offset
	return i
}

func (w *simulation) send(s *simSentinel, a Send) {
	var text []string
	for _, c := range a.Commands {
		text = append(text, strings.Join(c, " "))
	}
	if w.verbose {
		w.printf("%s send %s %s: %s", s.name, a.Node.Addr, a.Purpose, strings.Join(text, "; "))
	}
	w.checkSend(s, a)
	w.killStuck(a)
	if a.Verify && w.leader != slices.Index(w.sentinels, s) {
		w.after(0, func() {
			w.step(s, SendReply{At: w.now, Node: a.Node, Seq: a.Seq, Err: ErrNotLeader})
		})
		return
	}
	if w.redis != nil {
		w.redis.send(s, a)
		return
	}
	w.request(s, a.Node, func() Event {
		err := ""
		n := w.node(a.Node.Addr)
		for _, c := range a.Commands {
			if e := w.execute(n, c); e != "" && err == "" {
				err = e
			}
		}
		return SendReply{At: w.now, Node: a.Node, Seq: a.Seq, Err: err}
	})
}

// checkSend verifies that only the committed failover leader sends failover commands, so that two
// leaders never overlap.
func (w *simulation) checkSend(s *simSentinel, a Send) {
	switch a.Purpose {
	case PurposePromote, PurposeCoordinate, PurposePause:
	default:
		return
	}
	m := w.agreed.Master(a.Node.Master)
	if m != nil && m.Voting != nil {
		return // connections fence a deposed leader, which simRedis checks
	}
	if w.removed > 0 && (m == nil || m.Claim == nil) {
		return // a RESET or REMOVE has just ended the failover
	}
	c := m.Claim
	if c == nil || c.Claimant != s.name {
		w.problems = append(w.problems, fmt.Sprintf("at %v %s sends %s, but is not the failover leader",
			w.now.Sub(w.start), s.name, a.Purpose))
		return
	}
	if a.Purpose == PurposePromote && (c.Step == StepClaimed || c.Target != a.Node.Addr) {
		w.problems = append(w.problems, fmt.Sprintf("at %v %s promotes %s, the target is %s",
			w.now.Sub(w.start), s.name, a.Node.Addr, c.Target))
	}
}

// checkHello verifies that the failover leader does not PUBLISH on a paused node. That would block its
// link, including the commands that end the pause.
func (w *simulation) checkHello(s *simSentinel, a SayHello) {
	n, m := w.node(a.Node.Addr), w.agreed.Master("m")
	if n == nil || m == nil || !w.now.Before(n.pausedUntil) || m.Claim == nil || m.Claim.Claimant != s.name {
		return
	}
	w.problems = append(w.problems, fmt.Sprintf("at %v %s publishes a hello on the paused node %s",
		w.now.Sub(w.start), s.name, n.addr))
}

func (w *simulation) execute(n *simNode, c []string) string {
	switch c[0] {
	case "CLUSTER":
		return w.clusterCommand(n, c[1], c[2:])
	case "NOLOSS":
		return w.noLossCommand(n, c[1], c[2:])
	case "SLAVEOF":
		if c[1] == quarantine.Keyword {
			return w.takeQuarantine(n, c[2])
		}
		if n.refuse != "" {
			return n.refuse
		}
		if c[1] == "NO" {
			if !n.ignoresPromotion {
				n.role, n.master, n.promotedAt = RoleMaster, Addr{}, n.offset
			}
			return ""
		}
		a, _ := ParseAddr(c[1] + ":" + c[2])
		w.demoted(n, a)
		n.role, n.master, n.link = RoleSlave, a, false
		w.after(w.delay(5*time.Millisecond)+n.syncSlow, func() { n.link = true })
	case "FAILOVER":
		return w.handOver(n, c)
	case "CLIENT":
		if c[1] == "PAUSE" {
			if n.features == "none" || n.features == "nopause" {
				return "NOPERM this user has no permissions to run the 'client|pause' command"
			}
			n.pausedUntil = w.now.Add(sequence.MaxWritePause)
		}
		if c[1] == "UNPAUSE" {
			n.pausedUntil = time.Time{}
		}
	}
	return ""
}

func (w *simulation) handOver(n *simNode, c []string) string {
	if n.features == "pause" || n.features == "none" {
		return "ERR unknown command 'FAILOVER'"
	}
	if n.role != RoleMaster {
		return "ERR FAILOVER is not valid when server is a replica."
	}
	if c[1] == "ABORT" {
		n.pausedUntil, n.handoverUntil = time.Time{}, time.Time{}
		return ""
	}
	to, _ := ParseAddr(c[2] + ":" + c[3])
	n.pausedUntil = w.now.Add(sequence.MaxWritePause)
	n.handoverUntil = n.pausedUntil
	w.after(w.delay(3*time.Millisecond), func() {
		t := w.node(to)
		if t == nil || !t.alive || t.frozen || t.lag > 0 || !n.alive {
			return
		}
		t.role, t.master, t.promotedAt = RoleMaster, Addr{}, t.offset
		w.demoted(n, to)
		n.role, n.master, n.link = RoleSlave, to, true
		n.pausedUntil, n.handoverUntil = time.Time{}, time.Time{}
	})
	return ""
}

// demoted counts the bytes that a demoted master accepted and its successor lacks.
func (w *simulation) demoted(n *simNode, to Addr) {
	t := w.node(to)
	if n.role == RoleMaster && t != nil && n.offset > t.promotedAt {
		w.lost += n.offset - t.promotedAt
	}
}

// write simulates periodic client writes and their replication.
func (w *simulation) write(every time.Duration) {
	for _, n := range w.nodes {
		if !n.alive || n.frozen || n.role != RoleMaster || w.now.Before(n.pausedUntil) {
			continue
		}
		n.offset += 10
	}
	for _, n := range w.nodes {
		m := w.node(n.master)
		if n.alive && !n.frozen && n.role == RoleSlave && n.link && m != nil && m.alive && !m.frozen {
			n.offset, n.lostAt = max(n.offset, m.offset-n.lag), time.Time{}
		} else if n.lostAt.IsZero() {
			n.lostAt = w.now
		}
	}
	w.after(every, func() { w.write(every) })
}

func (w *simulation) killNode(n *simNode) {
	n.alive, n.frozen, n.held = false, false, nil
	for _, s := range w.sentinels {
		for _, node := range sortedNodes(s.up) {
			if node.Addr == n.addr {
				w.drop(s, node, FaultLost)
			}
		}
	}
}

func (w *simulation) thaw(n *simNode) {
	n.frozen = false
	held := n.held
	n.held = nil
	for _, f := range held {
		f()
	}
}

func (w *simulation) killSentinel(s *simSentinel) {
	s.alive = false
	for _, p := range w.sentinels {
		if _, up := p.up[Node{Sentinel: s.name}]; up && p.alive {
			w.drop(p, Node{Sentinel: s.name}, FaultLost)
		}
	}
	w.electIfNeeded()
}

func sortedNodes(m map[Node]int) []Node {
	var nodes []Node
	for n := range m {
		nodes = append(nodes, n)
	}
	slices.SortFunc(nodes, func(a, b Node) int { return cmp.Compare(a.String(), b.String()) })
	return nodes
}

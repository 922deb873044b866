package membership

import (
	"math/bits"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/text/bit"
)

// The model runs the real membership rules on an abstraction of Raft. Logs contain only configuration
// changes. A voter can become leader if it reaches a majority whose logs are no longer than its own.
// Handshakes are always current, and timeouts expire nondeterministically.

// sentinel is one process and its disk.
type sentinel struct {
	incarnation byte // incremented for each new server ID
	// replacedAt is the incarnation at which the sentinel got a new address and myid. Peers see its
	// earlier server IDs as unresponsive and cannot tell that they are gone.
	replacedAt byte
	cluster    byte   // 0: none
	log        string // two bytes per entry: the Action and the server ID
	// supersedes holds the IDs, one byte each, of the clusters that an operator replaced with this
	// sentinel's.
	supersedes string
}

// modelState is one state of the model.
type modelState struct {
	nodes    [5]sentinel
	size     int
	side     uint8 // bitmask of the sentinels on one side of the partition
	clusters byte  // number of clusters ever bootstrapped; cluster 1 is the original

	faults                int
	damaged               uint8 // bitmask of the sentinels whose disks were wiped or rolled back
	partitioned, tookOver bool
	undetectableLoss      bool // a sentinel was replaced or rolled back in a way that its peers cannot verify
}

func newModelState(size int) modelState {
	w := modelState{size: size}
	w.createCluster(1<<size-1, "")
	return w
}

func (w *modelState) server(i int) string   { return string([]byte{byte(i)<<5 | w.nodes[i].incarnation}) }
func (w *modelState) reaches(i, j int) bool { return w.side>>i&1 == w.side>>j&1 }
func (w *modelState) minorityDamaged() bool {
	return 2*bits.OnesCount8(w.damaged) < w.size && !w.tookOver
}

func indexOf(server string) int            { return int(server[0] >> 5) }
func entry(a Action, server string) string { return string([]byte{byte(a)}) + server }

func (w *modelState) createCluster(founders uint8, supersedes string) {
	w.clusters++
	log := ""
	for i := range w.size {
		if founders>>i&1 == 1 {
			log += entry(Promote, w.server(i))
		}
	}
	for i := range w.size {
		if n := &w.nodes[i]; founders>>i&1 == 1 {
			n.cluster, n.log, n.supersedes = w.clusters, log, supersedes
		}
	}
}

func (w *modelState) leave(i int) {
	n := &w.nodes[i]
	n.incarnation, n.cluster, n.log = n.incarnation+1, 0, ""
}

func (w *modelState) takeOver(i int) {
	lost := w.nodes[i].supersedes
	for j, n := range w.nodes[:w.size] {
		if id := string([]byte{n.cluster}); w.reaches(i, j) && n.cluster != 0 && !strings.Contains(lost, id) {
			lost += id
		}
	}
	w.leave(i)
	w.createCluster(1<<i, lost)
	w.tookOver = true
}

func configuration(log string) []Member {
	members := make([]Member, 0, 6)
	for ; log != ""; log = log[2:] {
		members = slices.DeleteFunc(members, func(m Member) bool { return m.Server == log[1:2] })
		if a := Action(log[0]); a != Remove {
			members = append(members, Member{Server: log[1:2], Voter: a == Promote})
		}
	}
	return members
}

// reachesServer reports whether the server ID still exists and sentinel i can reach it.
func (w *modelState) reachesServer(i int, server string) bool {
	return w.reaches(i, indexOf(server)) && w.server(indexOf(server)) == server
}

func related(a, b string) bool { return strings.HasPrefix(a, b) || strings.HasPrefix(b, a) }

// leaders returns the index of each sentinel's leader, or -1. The candidate with the longest log wins.
func (w *modelState) leaders() [5]int {
	leaders := [5]int{-1, -1, -1, -1, -1}
	order := []int{0, 1, 2, 3, 4}[:w.size]
	slices.SortStableFunc(order, func(a, b int) int { return len(w.nodes[b].log) - len(w.nodes[a].log) })
	for _, i := range order {
		members, votes, voters := configuration(w.nodes[i].log), 0, 0
		for _, m := range members {
			if !m.Voter {
				continue
			}
			voters++
			if j := indexOf(m.Server); w.reachesServer(i, m.Server) && leaders[j] < 0 && len(w.nodes[j].log) <= len(w.nodes[i].log) {
				votes++
			}
		}
		if leaders[i] >= 0 || votes < majority(voters) || !slices.Contains(members, Member{Server: w.server(i), Voter: true}) {
			continue
		}
		for _, m := range members {
			if j := indexOf(m.Server); w.reachesServer(i, m.Server) && leaders[j] < 0 {
				leaders[j] = i
			}
		}
	}
	return leaders
}

func (w *modelState) handshake(i int, leaders [5]int) Peer {
	n := w.nodes[i]
	p := Peer{Server: w.server(i), Last: Position{Index: uint64(len(n.log))}, Admissible: true, Replicates: true, SameMasters: true}
	if n.cluster == 0 {
		return p
	}
	p.Cluster = Cluster{ID: string([]byte{n.cluster}), Ready: true, HasLeader: leaders[i] >= 0, Supersedes: strings.Split(n.supersedes, "")}
	for _, m := range configuration(n.log) {
		if m.Voter {
			p.Cluster.Voters++
			if w.reachesServer(i, m.Server) {
				p.Cluster.Live++
			}
		}
	}
	return p
}

// view returns sentinel i's View after the state has been stable for the duration waited.
func (w *modelState) view(i, leader int, handshakes []Peer, waited time.Duration) View {
	n, self := w.nodes[i], handshakes[i]
	v := View{
		Self: self.Server, Cluster: self.Cluster, Last: self.Last, Leading: leader == i, Merged: true,
		Truncated: leader >= 0 && !strings.HasPrefix(w.nodes[leader].log, n.log),
		Members:   configuration(n.log), Quorum: 2, CleanupAfter: time.Minute,
	}
	if leader < 0 {
		v.Leaderless = waited
	}
	for k, m := range v.Members {
		if j := indexOf(m.Server); !w.reachesServer(i, m.Server) {
			v.Members[k].UnresponsiveFor, v.Members[k].Replaced = waited, w.reaches(i, j) && m.Server[0]&31 >= w.nodes[j].replacedAt
		}
	}
	for j, p := range handshakes {
		if other := w.nodes[j]; j != i && w.reaches(i, j) {
			p.Conflicts = other.cluster == n.cluster &&
				(!related(other.log, n.log) || v.Leading && v.Cluster.Voters == 1 && len(other.log) > len(n.log))
			v.Peers = append(v.Peers, p)
		}
	}
	return v
}

// replicate copies the leader's log to all reachable members.
func (w *modelState) replicate(leader int) {
	from := w.nodes[leader]
	for _, m := range configuration(from.log) {
		if n := &w.nodes[indexOf(m.Server)]; w.reachesServer(leader, m.Server) && strings.HasPrefix(from.log, n.log) {
			n.cluster, n.log, n.supersedes = from.cluster, from.log, from.supersedes
		}
	}
}

// bootstrap lets the sentinels reachable from sentinel i form a cluster. It models the worst case, in
// which they know of no other sentinels.
func (w *modelState) bootstrap(i int, handshakes []Peer) {
	own, founders := Promise{w.server(i), 1}, uint8(1)<<i
	v := BootstrapView{Self: own.Candidate, Server: own.Candidate, Promise: own, Quorum: 2}
	for j, p := range handshakes {
		if j != i && w.reaches(i, j) {
			founders |= 1 << j
			v.Peers = append(v.Peers, BootstrapPeer{ID: p.Server, Server: p.Server, Fresh: true, Cluster: p.Cluster.ID, Promise: own})
		}
	}
	if Bootstrap(v).Bootstrap {
		w.createCluster(founders, w.nodes[i].supersedes)
	}
}

// compact rewrites fully replicated logs in a canonical order, to shrink the state space. The original
// order of the entries would matter only to a disk rollback.
func (w *modelState) compact() {
	before := w.nodes
	for i, n := range before {
		if slices.ContainsFunc(before[:], func(o sentinel) bool { return o.cluster == n.cluster && o.log != n.log }) {
			continue
		}
		members := configuration(n.log)
		slices.SortFunc(members, func(a, b Member) int { return strings.Compare(a.Server, b.Server) })
		w.nodes[i].log = ""
		for _, m := range members {
			w.nodes[i].log += entry(Admit+Action(bit.Of(m.Voter)), m.Server)
		}
	}
}

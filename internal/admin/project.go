package admin

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/topology"
)

// This file projects the description of a replica set onto the types of `vedette status --json`.

// project sets the servers of m, and everything else that it takes from f.
func (m *Master) project(f *topology.Set, r *report, nodes map[string]nodeReply) {
	m.RecentLoss, m.Cluster, m.Drift, m.Zones = f.RecentLoss(), f.Cluster, f.Config.Drift(), f.Zones
	m.Proxies, m.Detection = append(m.Proxies, f.Proxies...), f.Detection
	m.HasVoters = f.Voting != nil
	m.Applied = len(f.Config.Roster.Processes) > 0
	m.GoneProxies, m.Changes = f.GoneProxies, f.Changes
	cache := r.cachedInfo()
	master := listedServer(f, r.master.entry(), nodes)
	m.Node = projectNode(master, cache)
	for _, x := range r.replicas {
		s := listedServer(f, x.entry(), nodes)
		m.Replicas = append(m.Replicas, m.projectReplica(s, projectNode(s, cache), master))
	}
	slices.SortFunc(m.Replicas, func(a, b Replica) int { return byAddr(a.Addr, b.Addr) })
}

// listedServer returns the server of f that the standard replies list as e, with that entry. The replies
// are not atomic, so f may lack the server, which is then described by e and its own reply.
func listedServer(f *topology.Set, e topology.Entry, nodes map[string]nodeReply) *topology.Server {
	for _, s := range f.Servers() {
		if s.Addr == e.Addr.String() {
			s.Entry = e
			return s
		}
	}
	s := topology.NewServer(e)
	mergeNodeReply(&s, nodes)
	return &s
}

// projectNode returns the Node of server. If that did not reply, its statistics come from cache.
func projectNode(server *topology.Server, cache map[string]*info.Server) Node {
	e := &server.Entry
	n := Node{Addr: server.Addr, RunID: e.RunID, Flags: e.Flags, Trouble: string(e.Trouble), DownFor: Span(e.SDownTime),
		Answered: server.Replied(), Refusal: server.Refusal, Offset: -1}
	// A sentinel that has just started flags healthy nodes as disconnected until it connects.
	reachable := e.Connected() || n.Answered && e.Trouble == topology.TroubleNone
	n.Up = reachable && !e.SDown
	s := cache[e.RunID]
	if n.Answered {
		s = &server.Info
	}
	if s == nil {
		return n
	}
	n.Version, n.Role, n.Loading, n.Guard = s.Version, s.RoleName(), s.Loading, string(s.Guard)
	n.Progress = s.Progress()
	switch s.Role {
	case info.RoleMaster:
		n.Offset = s.MasterOffset
	case info.RoleSlave:
		n.Offset = s.Offset
	}
	n.Clients, n.Ops = max(s.Load.Clients, 0), max(s.Load.OpsPerSecond, 0)
	n.LoopBusy, n.Busiest, n.InKBps, n.OutKBps = s.Load.LoopBusy, s.Load.ThreadBusy, s.Load.InKBps, s.Load.OutKBps
	n.Memory, n.MaxMemory, n.Keys = s.Memory, s.MemoryMax, s.Keys
	n.HostMemory = s.HostMemory()
	n.SaveError, n.CertificateExpires, n.Placement = s.SaveFailed, s.CertificateExpires, s.Placement
	return n
}

// projectReplica returns the Replica of s, whose Node is n. The replies of s and master take precedence
// over the entry, which Redis Sentinel refreshes only every ten seconds.
func (m *Master) projectReplica(s *topology.Server, n Node, master *topology.Server) Replica {
	e := &s.Entry
	r := Replica{Node: n, Follows: info.Addr{Host: e.MasterHost, Port: e.MasterPort}.String(),
		LinkUp: e.MasterLinkUp, LinkDown: Span(e.MasterLinkDown), Priority: e.Priority, Lag: -1, Silent: -Span(time.Millisecond),
		Unfit: s.WhyUnfit(), Diverged: s.Diverged(), Standby: s.Standby(), Async: s.Async}
	if lag := s.Lag.Seconds(); s.Async && s.LagKnown {
		r.StandbyLag = &lag
	}
	if s.Replied() && s.Info.Role == info.RoleSlave {
		r.Follows, r.LinkUp = s.Info.MasterAddr.String(), s.LinkUp
		if r.LinkUp {
			r.LinkDown = 0
		}
	}
	if !master.Replied() {
		return r
	}
	link, connected := master.Info.ReplicaLinks[s.Addr]
	if r.Syncing = connected && !link.Online; link.Online {
		r.Silent = Span(link.AckAge)
	}
	switch unacked, known := info.Lag(m.Offset, link.Offset); {
	case m.Offset < 0:
	case n.Answered && n.Offset >= 0:
		r.Lag = max(0, m.Offset-n.Offset)
	case connected && known:
		r.Lag = unacked
	}
	return r
}

// cachedInfo returns the source sentinel's cached INFO of each data server, by run ID.
func (r *report) cachedInfo() map[string]*info.Server {
	cache := map[string]*info.Server{}
	if len(r.cache.Array) < 2 {
		return cache
	}
	for _, e := range r.cache.Array[1].Array {
		if len(e.Array) == 2 && !e.Array[1].IsNull() {
			s := info.ParseServer(e.Array[1].Text(), time.Time{})
			cache[s.RunID] = &s
		}
	}
	return cache
}

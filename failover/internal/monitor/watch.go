package monitor

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/topology"
)

// Watch polls the servers of one replica set, and maintains its topology.
type Watch struct {
	*ReplicaSet
	assessor Assessor

	next      time.Time // when the set is due; changed only through the schedule
	schedule  *schedule // nil once monitoring has stopped
	heapIndex int       // index in schedule.heap

	// Whether this sentinel reaches a majority of the voters, a Raft leader, and any server of the set.
	majorityContact, leaderContact, serverContact contact

	reportDue time.Time // next down report to the peers
	reported  bool      // a down report has been sent
}

// Assessor judges the data of a replica set's servers. Package promotion implements it.
type Assessor interface {
	// MustReplaceMaster reports whether the master counts as down even if it responds.
	MustReplaceMaster() bool
	// MasterStale reports whether that is because another server has newer data.
	MasterStale() bool
	// HasCaughtUpReplica reports whether a replica has all writes of a master that is stuck in FAILOVER.
	HasCaughtUpReplica() bool
	// IsFailbackCandidate reports whether n must be compared with the master.
	IsFailbackCandidate(n *Server) bool
	// AllowedByConfig reports whether n may be promoted without an operator.
	AllowedByConfig(n *Server) bool
}

// Start connects to the servers that the replicated state lists.
func (w *Watch) Start(a Assessor) {
	w.assessor = a
	w.Master = w.addNode(w.Agreed.Addr, info.RoleMaster)
	for _, r := range w.Agreed.Replicas {
		n := w.addNode(r.Addr, info.RoleSlave)
		n.MemberRunID = r.RunID
		w.setRunID(n, r.RunID)
	}
	for _, p := range w.mon.Peers {
		w.ensurePeerView(p)
	}
}

// Active reports whether the replica set is still monitored.
func (w *Watch) Active() bool { return w.schedule != nil }

// ClearDeadline forgets all WakeAt calls. Each component renews those that it still needs.
func (w *Watch) ClearDeadline() { w.schedule.reschedule(w, w.Now().Add(clock.IdleDeadline)) }

// WakeAt makes the replica set due no later than t.
func (w *Watch) WakeAt(t time.Time) {
	if w.Active() && t.Before(w.next) {
		w.schedule.reschedule(w, t)
	}
}

// SetAgreed stores the master's new entry in the replicated state, and updates the links if their settings
// have changed. It returns the previous entry.
func (w *Watch) SetAgreed(master *state.Master) (old state.Master) {
	old = w.Agreed
	w.Agreed, w.LastResort = master.Clone(), w.Replicated().LastResort(w.Name)
	if old.Safety != w.Agreed.Safety {
		w.SafetyAt = w.Now()
	}
	s, o := w.Settings(), &old.Settings
	if !s.UsesHeartbeats() {
		for _, n := range w.Servers {
			n.beats = heartbeats{}
		}
	}
	if sameHandshake(s, o) && s.UsesHeartbeats() == o.UsesHeartbeats() && w.mon.redialInterval(s) == w.mon.redialInterval(o) {
		return old
	}
	for _, n := range w.Servers {
		w.connect(n)
	}
	for _, p := range w.mon.Peers {
		w.mon.connectPeer(p)
	}
	return old
}

func sameHandshake(a, b *state.Settings) bool {
	renamed := func(name string) bool { return a.Command(name) != b.Command(name) }
	return a.AuthUser == b.AuthUser && a.AuthPass == b.AuthPass && !renamed("AUTH") && !renamed("CLIENT") && !renamed("SUBSCRIBE")
}

// SetLineage stores newly committed replication offsets.
func (w *Watch) SetLineage(l *state.Lineage) { w.Agreed.Lineage = l }

// SetPaused records whether automatic failovers are paused.
func (w *Watch) SetPaused(paused bool) { w.Paused = paused }

// ResumeOutage restores the start of the master's outage, after the set was removed and added again.
func (w *Watch) ResumeOutage(since time.Time) { w.LostAt = since }

// MasterConfirmed runs when the Raft log has accepted the master's dataset.
func (w *Watch) MasterConfirmed(l *state.Lineage) {
	n := w.Master
	n.TermAtStart = w.Agreed.Term()
	if n.Info.RunID != l.RunID || n.Info.ReplID != l.Chain.ID() {
		// The proposing sentinel has seen a newer INFO of the master, so mark ours as stale.
		w.MasterChangedAt = w.Now()
		w.RequestAllInfo()
	}
}

// SwitchMaster makes the server at the committed address the master. The links to both servers stay open.
func (w *Watch) SwitchMaster() {
	now := w.Now()
	former, next := w.Master, w.Server(w.Agreed.Addr)
	if next == nil {
		next = w.addNode(w.Agreed.Addr, info.RoleMaster)
	}
	former.Role, next.Role, next.Probe = info.RoleSlave, info.RoleMaster, false
	next.reportedReplID = false
	w.Master, w.MasterChangedAt = next, now
	w.ODown, w.reported, w.LostAt = false, false, time.Time{}
	for _, n := range w.Servers {
		n.InSync, n.WasReplica, n.Rebooted = false, false, false
		n.ReportedRole, n.ReportedAt, n.helloDue, n.UpdatedAt = n.Role, now, now, now
		if !n.Probe && n != next {
			w.ReplicaEvent(Notice, "+slave", n.ID.Addr)
		}
	}
	if c := w.Claim(); c != nil && c.MayPauseMaster() {
		// Delay the hello message: the old master's writes may still be paused, and PUBLISH would block.
		former.helloDue = now.Add(w.Timers().PublishPeriod)
	}
	if c := w.Claim(); c != nil && c.Evidence.Verdict == topology.VerdictSilent && !w.beating(former) {
		former.beats.foundSilent = true // by a quorum, which need not have included this sentinel
	}
	if former.SDown.Down && w.verdict(w.Suspect(former)) == topology.VerdictNone {
		// Clear SDOWN: the old master responds, and was only unfit to be master.
		former.SDown = SDown{}
	}
	if former.SDown.Down {
		w.ReplicaEvent(Warning, "+sdown", former.ID.Addr)
	}
	w.RequestAllInfo()
	for _, p := range w.mon.Peers {
		if p.Up {
			w.mon.host.SayHello(p.LinkID(), "PUBLISH", &w.Agreed)
		}
	}
}

// Reset clears what was discovered, for SENTINEL RESET. It keeps Raft voters and live replicas of the
// master. Redis Sentinels are rediscovered from their hello messages.
func (w *Watch) Reset() {
	now, kept := w.Now(), []*Server{w.Master}
	for _, n := range w.Servers {
		if w.IsLiveReplica(n) {
			n.UpdatedAt = now // the replica is proposed again
			kept = append(kept, n)
		} else if n != w.Master {
			w.disconnect(n)
		}
	}
	w.Servers, w.LostAt = kept, w.LostSince()
	n := w.Master
	n.SDown, n.RunID, n.Rebooted, n.ReportedRole, n.ReportedAt = SDown{}, "", false, n.Role, now
	n.LastValid, n.LastReply = now, now
	if !n.AwaitingSince.IsZero() {
		n.AwaitingSince = now
	}
	w.PeerViews = slices.DeleteFunc(w.PeerViews, func(s *PeerView) bool { return !s.Peer.Voter && !s.Peer.Registered })
	for _, s := range w.PeerViews {
		s.reportedDown = false
	}
	w.ODown = false
	w.RequestInfo(n)
	w.MasterEvent(Warning, "+reset-master")
	// Publish +sentinel for each peer again: clients that count these events restart from zero after a
	// reset.
	for _, s := range w.PeerViews {
		if !s.Peer.Addr.IsZero() {
			w.sentinelEvent(Notice, "+sentinel", s.Peer)
		}
	}
	for _, n := range kept[1:] {
		w.ReplicaEvent(Notice, "+slave", n.ID.Addr)
	}
}

// addNode creates a data server and connects to it.
func (w *Watch) addNode(addr info.Addr, role info.Role) *Server {
	now := w.Now()
	n := &Server{Link: newLink(now), ID: Node{Master: w.Name, Addr: addr}, Role: role, ReportedRole: role, ReportedAt: now, UpdatedAt: now}
	n.Info.Priority, n.Info.Announced = 100, true
	w.Servers = append(w.Servers, n)
	w.connect(n)
	return n
}

// AddProbe polls a server that may have the given role in the replica set.
func (w *Watch) AddProbe(addr info.Addr, role info.Role) { w.addNode(addr, role).Probe = true }

// ProbeConfigured polls the server that sentinel.conf names as the master.
func (w *Watch) ProbeConfigured(addr info.Addr) *Server {
	n := w.addNode(addr, info.RoleMaster)
	n.Probe, n.FromConfig = true, true
	return n
}

// RemoveServer disconnects a data server and stops monitoring it.
func (w *Watch) RemoveServer(n *Server) {
	w.disconnect(n)
	w.Servers = slices.DeleteFunc(w.Servers, func(x *Server) bool { return x == n })
}

func (w *Watch) connect(n *Server) {
	w.mon.names.addServer(n.ID.Addr, w.ReplicaSet)
	w.mon.host.Connect(n.ID, n.ID.Addr, w.mon.redialInterval(w.Settings()), w.Settings())
}

func (w *Watch) disconnect(n *Server) {
	n.removed = true
	w.mon.names.removeServer(n.ID.Addr, w.ReplicaSet)
	w.mon.host.Disconnect(n.ID)
}

// DiscoverReplica adds a replica listed by the master.
func (w *Watch) DiscoverReplica(addr info.Addr) {
	if !w.Displaced() {
		w.AddReplica(addr)
	}
}

// AddReplica monitors the server at addr as a replica, unless it is known.
func (w *Watch) AddReplica(addr info.Addr) {
	if w.SameAddr(addr, w.Agreed.Addr) || len(w.Servers) > state.MaxReplicas {
		return
	}
	for _, n := range w.Servers {
		if w.SameAddr(n.ID.Addr, addr) {
			if n.Probe {
				n.Probe = false
				w.ReplicaEvent(Notice, "+slave", n.ID.Addr)
			}
			return
		}
	}
	w.addNode(addr, info.RoleSlave)
	w.mon.host.ConfigChanged()
	w.ReplicaEvent(Notice, "+slave", addr)
}

// SyncReplicas adds the replicas that other sentinels have discovered.
func (w *Watch) SyncReplicas() {
	for _, r := range w.Agreed.Replicas {
		n := w.Server(r.Addr)
		if n == nil {
			w.AddReplica(r.Addr)
			n = w.Server(r.Addr)
		}
		if n != nil && n.Probe {
			n.Probe, n.Role = false, info.RoleSlave
			w.ReplicaEvent(Notice, "+slave", n.ID.Addr)
		}
		if n != nil && n.RunID == "" {
			n.MemberRunID = r.RunID
			w.setRunID(n, r.RunID)
		}
	}
}

const probeTimeout = 10 * time.Second // how long a probed node has to confirm that it is a replica

// ResolveProbes accepts the probed nodes that replicate from the master, and drops the others after
// probeTimeout.
func (w *Watch) ResolveProbes() {
	if !slices.ContainsFunc(w.Servers, (*Server).isReplicaProbe) {
		return // the common case needs no copy of the list
	}
	for _, n := range slices.Clone(w.Servers) {
		if !n.isReplicaProbe() {
			continue
		}
		due := n.UpdatedAt.Add(probeTimeout)
		switch {
		case w.FollowsMaster(n):
			n.Probe, n.UpdatedAt = false, w.Now()
			w.recordMembership(n)
			w.mon.host.ConfigChanged()
			w.ReplicaEvent(Notice, "+slave", n.ID.Addr)
		case w.Now().Before(due):
			w.WakeAt(due)
		default:
			w.RemoveServer(n)
		}
	}
}

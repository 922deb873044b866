package quorum

import (
	"cmp"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/sentinel/internal/featurelevel"
	"github.com/vedette-ha/vedette/sentinel/internal/peers"
	"github.com/vedette-ha/vedette/sentinel/internal/raftstore"
)

// Status is a snapshot of the cluster status for SENTINEL commands, INFO and the failover state
// machine.
type Status struct {
	// Formed is true if this sentinel uses the state replicated through Raft, rather than the local
	// state that it keeps before it is in a cluster.
	Formed  bool
	Behind  bool   // the cluster is bootstrapped, but this sentinel has not caught up since startup
	Cluster string // cluster ID, also set during bootstrap
	Leader  string // myid of the Raft leader, "" if none is known
	Leading bool   // this sentinel is the Raft leader
	// Appointed is true if this sentinel is the Raft leader through a leadership transfer.
	Appointed bool
	Term      uint64
	Commit    uint64 // Raft commit index
	// LastContact is the time of the last contact with the Raft leader, or the current time on the
	// leader.
	LastContact time.Time
	Members     []Member
	// Foreign is the number of live Redis or Valkey Sentinels.
	Foreign int
	// Store is the fault of the local Raft store, if any. A sentinel that cannot write takes no part in
	// consensus and may have stale state.
	Store StoreTrouble
	// Minority is true if the Raft voters are not a majority of all live sentinels, including Redis and
	// Valkey Sentinels. No failover may start then.
	Minority bool
	// Mixed is true if a member does not support all Raft commands in use, or has not responded yet.
	Mixed bool
	// PreLineage is true if a member is known not to support failover.Confirm, the Raft command that
	// accepts a master's dataset as authoritative.
	PreLineage bool
	// PreInherit is true if a member is known not to support failover.Inherit, the Raft command that
	// imports state from a joining sentinel's previous cluster.
	PreInherit bool
	// PreDetection is true if a member is known not to support fast-detection.
	PreDetection bool
	// PreConsistency is the address of a member that may not support no-loss-prefer consistency, or "".
	PreConsistency string
	// LeaderElsewhere is the address of a member that sees a Raft leader while this sentinel does not.
	LeaderElsewhere string
	// Outdated is the address of a member that does not support no-loss mode or has not responded yet,
	// or "".
	Outdated string
	// ClockAhead is how far the local clock is ahead of the sentinels' median clock. Clocks lists the
	// peers whose clocks differ from the local one.
	ClockAhead time.Duration
	Clocks     []Clock
	// Waits describes what the bootstrap is waiting for. It is "" once the cluster is ready.
	Waits string
	// Contested lists the masters that another sentinel cluster also monitors.
	Contested []string
	// Secret is SecretNone, SecretChanging or SecretRequired.
	Secret string
	// Lacking lists the myids of members with a different cluster-secret or none.
	Lacking []string
	// Strangers lists the addresses of sentinels rejected for lacking the cluster-secret.
	Strangers []string
}

// Enforcement states of the cluster-secret.
const (
	SecretNone = "none" // no secret; all peers are accepted
	// SecretChanging means that the cluster-secret is being rotated. Previous secrets, or members with
	// no secret, are still accepted.
	SecretChanging = "changing"
	SecretRequired = "required"
)

// Values returned by Status.Health.
const (
	HealthOK       = "ok"
	HealthForming  = "forming"
	HealthNoQuorum = "no-quorum"
)

// Health returns HealthOK, HealthForming or HealthNoQuorum. A brief election does not count as a loss
// of quorum.
func (st Status) Health() string {
	switch {
	case st.Behind:
		return HealthNoQuorum
	case !st.Formed:
		return HealthForming
	case st.Store.Stops(), st.Leader == "" && time.Since(st.LastContact) > failover.CutOffAfter:
		return HealthNoQuorum
	}
	return HealthOK
}

// Member is one server of the cluster.
type Member struct {
	ID       string // myid
	ServerID string
	Addr     string
	Voter    bool
	Store    string // last reported StoreTrouble.Kind; "" if healthy
}

// Status returns the current cluster status.
func (q *Quorum) Status() Status {
	s := q.raft.status()
	if !q.local.Meta().Ready {
		s.Waits = q.lifecycle.waitReason()
	}
	switch keys := q.keys.Load(); {
	case keys.Rotating():
		s.Secret = SecretChanging
	case keys.RequiredToJoin():
		s.Secret = SecretRequired
	default:
		s.Secret = SecretNone
	}
	return s
}

// status returns the Status without Waits and Secret. Raft neither starts nor stops meanwhile.
func (r *raftServer) status() Status {
	r.mu.Lock()
	defer r.mu.Unlock()
	meta := r.local.Meta()
	s := Status{Cluster: meta.Cluster, Store: r.store.Fault()}
	voters := 1
	if r.node != nil {
		s.Formed = r.state.Released()
		s.Leader = peers.MyIDOf(r.node.Leader())
		s.Leading = r.node.IsLeader()
		if s.Leading && (s.Store.Kind == raftstore.Failing || r.node.Yielding()) {
			// Report no leader: the disk fault will make this server step down shortly.
			s.Leader, s.Leading = "", false
		}
		s.Term, s.Commit = r.node.Term(), r.node.CommitIndex()
		s.Appointed = s.Leading && r.node.AppointedIn(s.Term)
		if s.LastContact = r.node.LastContact(); s.Leading {
			s.LastContact = time.Now()
		}
		for _, m := range r.node.Configuration() {
			member := Member{peers.MyIDOf(m.ID), m.ID, r.peers.AddrOf(m.ID), m.Voter, s.Store.Kind}
			if m.ID != meta.ServerID() {
				member.Addr, member.Store = cmp.Or(member.Addr, m.Addr), r.peers.StoreFaultOf(m.ID)
			}
			s.Members = append(s.Members, member)
		}
		voters = max(voters, r.node.Voters())
	}
	s.Behind = meta.Ready && !s.Formed
	if s.Formed && r.state.Level() < featurelevel.NoLoss {
		s.Outdated = r.peers.MemberBelowLevel(featurelevel.NoLoss)
	}
	if s.Formed && r.state.Level() < featurelevel.Consistency {
		s.PreConsistency = r.peers.MemberBelowLevel(featurelevel.Consistency)
	}
	s.Mixed = r.peers.MemberBelowLevel(featurelevel.Give) != ""
	s.PreLineage, s.PreInherit = r.peers.KnownBelowLevel(featurelevel.Lineage), r.peers.KnownBelowLevel(featurelevel.Inherit)
	s.PreDetection = r.peers.KnownBelowLevel(featurelevel.Detection)
	seen := r.peers.Summary()
	if s.Leader == "" {
		s.LeaderElsewhere = seen.LeaderElsewhere
	}
	s.ClockAhead, s.Clocks, s.Contested = seen.ClockAhead, seen.Clocks, seen.Contested
	s.Lacking, s.Strangers, s.Foreign = seen.Lacking, seen.Rejected, seen.Foreign
	s.Minority = s.Foreign > 0 && voters <= s.Foreign
	return s
}

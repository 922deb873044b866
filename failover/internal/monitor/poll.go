package monitor

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
	"github.com/vedette-ha/vedette/internal/info"
)

const (
	replPollInterval = 900 * time.Millisecond // discovers a new replica within a second
	infoRetryTimeout = time.Second            // minimum INFO interval while a request is outstanding
	NewLinkPeriod    = 10 * time.Second       // INFO is polled every second for this long after connecting
	// Number of hello periods between hello messages sent directly to a replica that also gets them
	// through replication; see hellosReplicated.
	directHelloPeriods = 5
)

// newLinkPollPerMaster lengthens the INFO interval of new links to healthy servers beyond 100 masters, since
// all links are new at startup and after a partition.
const newLinkPollPerMaster = 10 * time.Millisecond

const confirmPoll = 25 * time.Millisecond // INFO interval while the confirmation of a master waits for a load

// maxPendingInfos limits the outstanding INFO requests per node.
const maxPendingInfos = 8

// Poll sends a data server any PING, INFO or hello message that is due. InfoPeriod overrides the normal
// INFO interval, unless it is 0.
func (w *Watch) Poll(n *Server, infoPeriod time.Duration) {
	if !n.Up {
		return // the caller redials and reports the result
	}
	w.WakeAt(w.mon.ping(&n.Link, n.ID, w.Settings(), w.pingPeriod(n)))
	if infoPeriod == 0 {
		infoPeriod = w.InfoPeriod(n)
	}
	w.pollInfo(n, infoPeriod)
	w.sendHello(n)
}

// pollInfo sends INFO if it is due.
func (w *Watch) pollInfo(n *Server, period time.Duration) {
	if len(n.PendingInfos) > 0 {
		period = max(period, infoRetryTimeout)
	}
	due := n.LastInfoRequest.Add(period)
	if w.Now().Before(due) && !w.infoNeeded(n) {
		w.WakeAt(due)
		w.pollReplication(n)
		return
	}
	w.RequestInfo(n)
	w.WakeAt(w.Now().Add(period))
}

// InfoPeriod returns the normal INFO interval for n.
func (w *Watch) InfoPeriod(n *Server) time.Duration {
	slow := w.Timers().InfoPeriod
	fast := min(slow, time.Second)
	switch {
	case n.Info.Loading && w.Unconfirmed() && (n == w.Master || w.Agreed.NoLossEnforced()):
		return confirmPoll
	case n.Probe, InFailover(&n.Info), w.Unconfirmed():
		return fast
	case n.InfoClass.IsAuthError(), n.InfoClass == ReplyUnknown, n.Info.NoLoss.Stuck:
		return fast // detect the recovery quickly
	case n == w.Master && n.Info.Role != info.RoleSlave &&
		!slices.ContainsFunc(w.Servers, w.ReplLinkDown): // a broken link may mean that the master was demoted
	case n == w.Master, w.Master.SDown.Down, w.ODown, w.Claim() != nil, !n.Info.MasterLinkUp:
		return fast
	}
	if w.Now().Sub(n.ChangedAt) < NewLinkPeriod {
		return min(slow, max(fast, time.Duration(len(w.mon.watches))*newLinkPollPerMaster))
	}
	return slow
}

// RequestReplicationInfo sends INFO replication immediately.
func (w *Watch) RequestReplicationInfo(n *Server) {
	w.mon.host.AskReplicationInfo(n.ID, w.Settings().Command("INFO"))
}

// pingPeriod returns the PING interval for a data node. While the master is healthy, detecting a failed
// replica is not urgent.
func (w *Watch) pingPeriod(n *Server) time.Duration {
	if n == w.Master || !w.healthy() {
		return w.mon.fastPingInterval(w.Settings())
	}
	return w.mon.slowPingInterval(w.Settings())
}

// RequestInfo sends INFO immediately.
func (w *Watch) RequestInfo(n *Server) {
	if !n.Up || len(n.PendingInfos) >= maxPendingInfos {
		return
	}
	n.PendingInfos = append(n.PendingInfos, w.Now())
	n.LastInfoRequest = w.Now()
	w.mon.host.AskInfo(n.ID, w.Settings().Command("INFO"))
}

// RequestAllInfo sends INFO to every server immediately.
func (w *Watch) RequestAllInfo() {
	for _, n := range w.Servers {
		w.RequestInfo(n)
	}
}

// AllInfoFresh reports whether every server of the set is down or has fresh INFO. It requests INFO where
// needed.
func (w *Watch) AllInfoFresh() bool {
	all := true
	for _, n := range w.Servers {
		switch {
		case !w.Responsive(n):
			all = all && (n.SDown.Down || n.Probe)
		case w.Now().Sub(n.InfoSentAt) > maxFreshInfoAge:
			if all = false; len(n.PendingInfos) == 0 {
				w.RequestInfo(n)
			}
		}
	}
	return all
}

// infoNeeded reports whether n needs a fresh INFO for comparison with a server that has just returned.
func (w *Watch) infoNeeded(n *Server) bool {
	if n != w.Master {
		return w.Unconfirmed() && n.LastInfoRequest.Before(w.Master.FirstSeenAt)
	}
	return slices.ContainsFunc(w.Servers, func(r *Server) bool {
		return n.LastInfoRequest.Before(r.ChangedAt) && w.assessor.IsFailbackCandidate(r)
	})
}

// pollReplication polls the master with INFO replication, so that a new replica is known before the
// master can fail. The full INFO is too large to poll this often. If there is a Raft leader, only it
// polls; followers learn from the Raft log.
func (w *Watch) pollReplication(n *Server) {
	if n != w.Master {
		return
	}
	if raft := w.Raft(); raft.Leader != "" && !raft.IsLeader && w.Replicated().Formed() {
		return
	}
	due := clock.Later(n.LastInfoRequest, n.lastReplPoll).Add(replPollInterval)
	withPing := n.lastPing.Equal(w.Now()) && w.Now().Add(w.mon.fastPingInterval(w.Settings())).After(due) // piggyback on the last PING before due
	if w.Now().Before(due) && !withPing {
		w.WakeAt(due)
		return
	}
	n.lastReplPoll = w.Now()
	w.WakeAt(w.Now().Add(replPollInterval))
	w.RequestReplicationInfo(n)
}

// sendHello publishes a hello message on a data node.
func (w *Watch) sendHello(n *Server) {
	if !w.mayPublishOn(n) {
		return
	}
	if w.Now().Before(n.helloDue) {
		w.WakeAt(n.helloDue)
		return
	}
	n.helloDue = w.Now().Add(w.Timers().PublishPeriod)
	w.WakeAt(n.helloDue)
	if n.skippedHellos++; w.hellosReplicated(n) && n.skippedHellos < directHelloPeriods {
		return
	}
	n.skippedHellos = 0
	w.mon.host.SayHello(n.ID, w.Settings().Command("PUBLISH"), &w.Agreed)
}

func (rs *ReplicaSet) mayPublishOn(n *Server) bool {
	c := rs.ClaimBeforeSwitch()
	switch {
	case n.Probe && !n.FromConfig, rs.supervision.standby:
	// A failover may have paused the server's writes, and PUBLISH would block the link.
	case InFailover(&n.Info), c != nil && c.MayPauseMaster() && n == rs.Master, n.checks.failing && rs.Claim() != nil:
	// Another deployment's sentinels could take the message for a failover of theirs.
	case rs.followsOutsider(n) && (n == rs.Master || rs.JoinedOtherDeployment(n) != ""), rs.WrongAddress(n) != "":
	default:
		return true
	}
	return false
}

// hellosReplicated reports whether replication delivers our hello messages to n, so that direct ones
// can be rare. This requires a healthy replica set, a bootstrapped cluster and no Redis Sentinels.
func (rs *ReplicaSet) hellosReplicated(n *Server) bool {
	return rs.healthy() && n.IsReplica() && n.InSync && n.Info.MasterLinkUp && rs.Replicated().Formed() &&
		!slices.ContainsFunc(rs.PeerViews, func(s *PeerView) bool { return s.Peer.Foreign })
}

// maxFreshInfoAge is how long INFO counts as fresh for AllInfoFresh.
const maxFreshInfoAge = time.Second

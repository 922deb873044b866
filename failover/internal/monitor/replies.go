package monitor

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/info"
)

// This file records what the data servers report.

// LinkUp records that the command link of n is connected.
func (w *Watch) LinkUp(n *Server) {
	n.connected(w.Now())
	n.PendingInfos, n.LastInfoRequest = n.PendingInfos[:0], time.Time{} // INFO is due, after PING
}

// LinkDown records a lost command link or a failed dial.
func (w *Watch) LinkDown(n *Server, f LinkFailure) {
	if n.disconnected(f, w.Now()); n.exited() {
		n.beats = heartbeats{} // a new process is not silent before its first heartbeat
	}
	n.PendingInfos = n.PendingInfos[:0]
}

// SetPubSub records whether the Pub/Sub link of n is up.
func (w *Watch) SetPubSub(n *Server, up bool) { n.pubsub = up }

// PingReply records the reply to PING. It reports whether n has just been busy for down-after, so that its
// script should be killed.
func (w *Watch) PingReply(n *Server, r Reply) (killScript bool) {
	w.mon.recordPingReply(&n.Link, n.ID, r)
	if r.valid() {
		n.forgetFailedChecks()
		n.ScriptKillSent = false
		w.Reached = true
		if n == w.Master {
			w.LostAt = time.Time{}
		}
	}
	if r == ReplyPong {
		n.Rebooted = false
	}
	busyTooLong := r == ReplyBusy && !w.Now().Before(n.AwaitingSince.Add(w.Settings().DownAfter))
	named := w.RunningRequest(n) != nil && w.Replicated().Formed() // package containment kills it
	killScript = busyTooLong && !named && !n.ScriptKillSent && !w.ObserveOnly()
	if killScript {
		n.ScriptKillSent = true
	}
	return killScript
}

// AwaitsInfo reports whether an INFO request to n is outstanding. Other replies must be ignored.
func (n *Server) AwaitsInfo() bool { return len(n.PendingInfos) > 0 }

// takeInfoRequest removes the oldest outstanding INFO request, and returns when it was sent.
func (n *Server) takeInfoRequest() time.Time {
	sent := n.PendingInfos[0]
	n.PendingInfos = slices.Delete(n.PendingInfos, 0, 1)
	return sent
}

// InfoFailed records an error reply to INFO.
func (w *Watch) InfoFailed(n *Server, r Reply) {
	n.takeInfoRequest()
	n.denied, n.InfoClass = r.IsAuthError(), r
}

// InfoReply records the reply to INFO. A reply requested before the master last changed is not current, and
// only proves liveness. newProcess is set for the first current reply of a process.
func (w *Watch) InfoReply(n *Server, reply *info.Server) (current, newProcess bool) {
	now, sent := w.Now(), n.takeInfoRequest()
	w.Reached = true
	n.denied, n.InfoClass = false, ReplyOther
	if sent.Before(w.MasterChangedAt) {
		return false, false
	}
	if reply.MasterAddr != n.Info.MasterAddr || n.InfoAt.IsZero() {
		n.FollowsAt = now
	}
	if newProcess = reply.RunID != n.Info.RunID || n.InfoAt.IsZero(); newProcess {
		n.FirstSeenAt, n.FirstSeenInPause, n.FormerRunID = now, w.Paused, n.Info.RunID
		n.TermAtStart = w.Agreed.Term()
	}
	w.trackRunID(n, reply.RunID)
	w.checkCertificateExpiry(n, reply)
	if n.Info.Loading && !reply.Loading && n.LastClass == ReplyLoading && w.Agreed.NoLossEnforced() {
		n.LastClass = ReplyPong // writes may be waiting for n, and the next PING can be a second away
	}
	n.Info, n.InfoAt, n.InfoSentAt, n.NoLossInfoAt = *reply, now, sent, now
	if reply.Loading {
		n.LoadingAt = now
	}
	n.Infos++
	w.trackReplIDs(n)
	w.recordMembership(n)
	w.trackRole(n)
	if n == w.Master && n.Info.Role == info.RoleMaster {
		w.ReplicasListed(reply.Replicas)
	}
	if n.Listed && n.FirstSeenAt.Equal(now) && w.cannotBeListed(n) {
		w.RequestInfo(w.Master) // the replica may have left since the master listed it
	}
	return true, newProcess
}

// ReplicasListed records the master's list of its replicas, and reports whether one was new.
func (w *Watch) ReplicasListed(replicas []info.Addr) (added bool) {
	known := len(w.Servers)
	for _, addr := range replicas {
		w.DiscoverReplica(addr)
	}
	w.checkListed(replicas)
	return len(w.Servers) > known
}

// SetMasterNoLoss records the no-loss state in the master's INFO replication.
func (w *Watch) SetMasterNoLoss(s info.Standing) {
	w.Master.Info.NoLoss, w.Master.NoLossInfoAt = s, w.Now()
}

// SetMasterShard records the shard state in the master's INFO replication.
func (w *Watch) SetMasterShard(s info.ShardStanding) { w.Master.Info.Shard = s }

// ShardEpochAccepted records that the master has accepted a shard epoch, before its INFO shows it.
func (w *Watch) ShardEpochAccepted(epoch uint64) {
	w.Master.Info.Shard.Epoch = max(w.Master.Info.Shard.Epoch, epoch)
}

// Stopped records a graceful stop of the master while failovers are paused.
func (w *Watch) Stopped(n *Server, runID string) {
	if n == w.Master && n.RunID == runID && w.Paused {
		n.StoppedInPause = runID
	}
}

// trackRunID records the run ID of n, and publishes a restart.
func (w *Watch) trackRunID(n *Server, runID string) {
	if runID == n.RunID || runID == "" {
		return
	}
	known := n.RunID != ""
	n.UpdatedAt = w.Now()
	w.setRunID(n, runID)
	w.mon.host.ConfigChanged()
	if !known || n.Probe {
		return
	}
	n.InSync, n.WasReplica = false, false
	w.ServerEvent(Notice, "+reboot", n)
	if n == w.Master && w.Settings().RebootDownAfter > 0 {
		n.Rebooted, n.rebootedAt = true, w.Now()
	}
}

// trackReplIDs records the master's replication IDs and which replicas are in sync with it.
func (w *Watch) trackReplIDs(n *Server) {
	restarted := w.Agreed.Lineage != nil && w.Unconfirmed()
	if n == w.Master && n.Info.Role == info.RoleMaster && !restarted {
		n.reportedReplID = n.Info.ReplID != ""
		for _, id := range []string{n.Info.ReplID2, n.Info.ReplID} {
			if id != "" && !slices.Contains(w.replIDs, id) {
				w.replIDs = state.DropOldest(append(w.replIDs, id), state.MaxRecordedBranches)
			}
		}
	}
	switch follows := w.FollowsMaster(n); {
	case !n.IsReplica() || restarted:
	case !follows:
		n.InSync = false
	case n.Info.MasterLinkUp:
		n.InSync = true
	}
}

func (w *Watch) trackRole(n *Server) {
	if n.Info.Role == n.ReportedRole || n.Info.Role == info.RoleUnknown {
		return
	}
	n.ReportedRole, n.ReportedAt = n.Info.Role, w.Now()
	if n.Probe {
		return
	}
	event := "-role-change"
	if n.ReportedRole == n.Role {
		event = "+role-change"
	}
	w.ServerEvent(Verbose, event, n, "new reported role is", n.ReportedRole.String())
}

// checkCertificateExpiry warns that a data server's TLS certificate has expired or expires soon.
// Neither triggers a failover.
func (w *Watch) checkCertificateExpiry(n *Server, now *info.Server) {
	if now.Expiring > n.Info.Expiring && !n.Probe {
		w.ServerEvent(Warning, "+certificate-expires", n, now.CertificateExpires.UTC().Format(time.RFC3339))
	}
}

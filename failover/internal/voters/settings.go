package voters

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/text/plural"
)

// This file refuses what the protocol excludes.

// Applies reports whether no-loss mode for this replica set is, or would be, the one over Redis servers.
func (rc *Reconciler) Applies() bool {
	in := &rc.Master.Info
	overRedis := in.Known() && !in.Vedette && in.NoLoss.Copy == "" && !rc.Agreed.NoLossActive()
	return rc.Agreed.Voting != nil || overRedis
}

// Members returns the servers that would be the members if the mode began now.
func (rc *Reconciler) Members() (members []info.Addr) {
	for _, n := range rc.Servers {
		if n == rc.Master || (rc.IsAdvertised(n) && rc.judge.AllowedByConfig(n)) {
			members = append(members, n.ID.Addr)
		}
	}
	slices.SortFunc(members, info.Addr.Compare)
	return members
}

// Objection returns why the mode cannot begin or continue with the settings s, or "" if it can.
func (rc *Reconciler) Objection(s *state.Settings) string {
	if why := settingsObjection(s); why != "" || rc.Agreed.Voting != nil {
		return why
	}
	members := rc.Members()
	foreign := slices.IndexFunc(rc.PeerViews, func(p *monitor.PeerView) bool { return p.Peer.Foreign })
	switch {
	case !rc.Replicated().Formed():
		return state.NotFormed
	case rc.Master.Info.Cluster:
		return "a Redis Cluster needs Vedette servers for it"
	case foreign >= 0:
		return fmt.Sprintf("the Redis Sentinel %s could promote a server that lacks writes. Replace it first; if it is gone, send SENTINEL RESET", rc.Shown(rc.PeerViews[foreign].Peer.Addr))
	case rc.Claim() != nil:
		return "a failover is running"
	case !rc.MasterLooksSane() || rc.Agreed.Lineage == nil || rc.Unconfirmed():
		return fmt.Sprintf("the master %s does not respond to this sentinel, or is not confirmed yet", rc.Shown(rc.Agreed.Addr))
	case len(members) < state.VotingMembers:
		return fmt.Sprintf("over Redis it needs three servers that can be promoted, and this replica set has %d. Add a replica, or raise its replica-priority", len(members))
	case len(members) > state.VotingMembers:
		return fmt.Sprintf("over Redis it needs exactly three servers that can be promoted, and this replica set has %d. Set replica-priority 0 on %s, or send SENTINEL RESET if a replica is gone",
			len(members), plural.Count(len(members)-state.VotingMembers, "replica"))
	}
	for _, addr := range members {
		if why := rc.memberObjection(rc.Server(addr)); why != "" {
			return rc.Shown(addr).String() + " " + why
		}
	}
	return ""
}

func settingsObjection(s *state.Settings) string {
	unsupported := func(setting string) string { return setting + " needs Vedette servers" }
	switch {
	case s.Copies() != state.VotingQuorum:
		return unsupported("min-ack-replicas " + strconv.Itoa(s.MinAckReplicas))
	case s.PreferAvailability:
		return unsupported("no-loss-prefer availability")
	case s.PreferConsistency:
		return unsupported("no-loss-prefer consistency")
	case s.OtherZone:
		return unsupported("no-loss-other-zone")
	case s.Reads == state.ReadsLease:
		return unsupported("no-loss-reads lease")
	case s.Patience() != state.DefaultAckPatience:
		return unsupported("ack-patience-milliseconds")
	case s.DistantZones != "":
		return unsupported("distant-zones")
	}
	for _, name := range []string{"INFO", "PUBLISH", "SUBSCRIBE"} {
		if !strings.EqualFold(s.Command(name), name) {
			return "over Redis the proxies need " + name + " under that name, but it is renamed. Restrict it with an ACL instead"
		}
	}
	return ""
}

func (rc *Reconciler) memberObjection(n *monitor.Server) string {
	switch in := &n.Info; {
	case !rc.Responsive(n) || n.SDown.Down:
		return "does not respond"
	case in.Vedette:
		return "is a Vedette server, but the master is not. Set its replica-priority to 0, or replace all three servers"
	case !isSupported(in.Version):
		return "runs " + in.Version + ", but Redis 7.0 or later, or Valkey, is required"
	case n == rc.Master:
		return ""
	case !rc.FollowsMaster(n) || !in.MasterLinkUp:
		return "is not in sync with the master"
	case in.Writable:
		return "accepts writes as a replica. Set replica-read-only yes on all servers"
	}
	return ""
}

// isSupported reports whether a server of this [info.Server.Version] keeps its replicas and its offset when it is parked.
func isSupported(version string) bool {
	product, number, _ := strings.Cut(version, " ")
	major, _, _ := strings.Cut(number, ".")
	return product == "Valkey" || info.Int(major, 0) >= 7
}

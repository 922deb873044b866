package topology

import "github.com/vedette-ha/vedette/internal/text/human"

// WhyOutside is the result of [Server.WhyUnfit] for a replica outside the in-sync set.
const WhyOutside = "it is not in the in-sync set, so it may lack acknowledged writes"

// WhyUnfit explains why a replica cannot be promoted. It returns "" for an eligible replica.
func (s *Server) WhyUnfit() string {
	switch s.Unfit {
	case "s_down", "disconnected", "no valid ping reply", "info too old":
		return s.faultText()
	case "failed as target":
		return "an attempt to promote it failed"
	case "not the one asked for":
		return "the operator requested another replica"
	case "known by another address":
		return "it is already listed under another address"
	case "the master itself":
		return "its address belongs to the master"
	case UnfitAddress:
		return "its real address is unknown; set replica-announce-ip"
	case "priority 0":
		return "its replica-priority is 0"
	case UnfitZone:
		return "it is in a standby zone"
	case UnfitSite:
		return "its site has restarted, and the standby site may have been promoted"
	case "never in sync":
		if s.Syncing {
			return "a full sync is in progress"
		}
		return "it has never synchronized with the master"
	case "master link down too long":
		return "its replication link went down " + human.Duration(s.LinkDown) + " ago, so its data is stale"
	case "lacks answered writes":
		if s.Copy == CopyUnsupported {
			return s.WhyNoCopy()
		}
		return WhyOutside
	case UnfitNotMember:
		return "it is not one of the three members of no-loss mode"
	case UnfitNotVoter:
		return "it has restarted, or has not caught up since the last failover, so it may lack acknowledged writes"
	case UnfitOneVoter:
		return "no second voter responds, which may have acknowledged writes that it lacks"
	case UnfitBehind:
		return "it lacks writes that another server is known to have"
	case UnfitDisk:
		return "like the master, it cannot write to its disk, so a failover would not help"
	case UnfitDiverged:
		return "it has diverged from its master"
	case UnfitNoNewer:
		return "its data is no newer than the master's"
	case UnfitUnverified:
		return "it restarted, and its data has not been verified"
	case "obeys other sentinels":
		return "its no-loss mode is controlled by another sentinel cluster"
	case "follows another history":
		return "its data comes from another master"
	case "empty, as the master is":
		return "it is empty, like the master"
	case "no Vedette":
		return "only Vedette servers can be promoted in a supervised cluster"
	case UnfitForgotten:
		return "the cluster has forgotten it"
	case "does not obey the sentinels":
		return "it is not supervised by the sentinels yet"
	}
	return s.Unfit
}

// WhyNoCopy explains why a replica is not in the in-sync set of no-loss mode. It returns "" for a
// member.
func (s *Server) WhyNoCopy() string {
	switch s.Copy {
	case CopyUnsupported:
		return "its version does not support no-loss mode"
	case CopySyncing:
		return "a full sync is in progress"
	case CopyDisconnected:
		return "it is disconnected from the master"
	case CopyPending:
		return "it has not entered no-loss mode yet"
	case CopyBehind:
		return "it lacks acknowledged writes"
	case CopySlow:
		return "its disk is much slower than the others, and would delay every write"
	case CopyStandby:
		return "it is an asynchronous standby"
	case CopyLost:
		return "it may have lost acknowledged writes in a restart"
	case CopyUnavailable:
		return s.faultText()
	}
	return ""
}

// faultText returns a short clause explaining why the server is unavailable.
func (s *Server) faultText() string {
	text := map[string]string{
		"refused": "it is not running", "loading": "it is loading its data", "busy": "it is blocked by a script",
		"disk_error": "it cannot write to its disk", "denied": "it rejects the sentinels' credentials",
		"renamed_command": "it does not recognize PING or INFO", "unresolved": "its host name does not resolve",
		"wrong_role": "it reports an unexpected role", "empty": "it restarted with an empty dataset",
		"stale": "it restarted with older data", "no_connections": "it accepts no new connections",
		"stranger": "a foreign server has taken over its address",
	}[s.Trouble]
	switch {
	case s.Trouble == "certificate" && s.Text != "":
		return s.Text
	case text != "":
		return text
	}
	return "it is not responding"
}

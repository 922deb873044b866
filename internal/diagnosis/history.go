package diagnosis

import (
	"cmp"
	"strings"

	"github.com/vedette-ha/vedette/internal/text/human"
	"github.com/vedette-ha/vedette/internal/topology"
)

// This file translates the codes in history records for display. The codes themselves are stored in the
// Raft log and parsed by programs, so they cannot change. Unknown codes are shown as they are.

// DescribeStep says what a sentinel did in a step of a history record. The phrase follows the
// sentinel's name.
func DescribeStep(step, detail string) string {
	switch step {
	case "claimed":
		return "started the failover"
	case "selected":
		return "selected the replica " + detail
	case "target failed":
		addr, reason, _ := strings.Cut(detail, ": ")
		return "could not promote " + addr + ": " + DescribeExclusion(reason)
	case "switched":
		return "promoted " + detail + " to master"
	case topology.StepVoted:
		return "found that " + detail + " has every write that a proxy has acknowledged"
	case "member replaced":
		return "replaced the member " + strings.Replace(detail, " by ", " with ", 1)
	case "parked again":
		return "began to park the servers again, after a restart or a broken connection"
	case "resumed":
		return "resumed the failover after a restart"
	case "taken over":
		return "took over the failover from another sentinel"
	case "done":
		return "finished reconfiguring the reachable replicas"
	case "timeout":
		return "timed out reconfiguring the replicas"
	case "data recovered":
		return "failed back to " + detail + " to recover its writes"
	case "old master back":
		return "found that the old master " + strings.Replace(detail, "bytes alone", "bytes of unreplicated writes", 1)
	case topology.Restarted, topology.Restored, topology.Discarded, topology.Unparked:
		return "recorded that " + human.LowerFirst(Rollback(step, detail))
	}
	if detail != "" {
		step += ": " + detail
	}
	return "recorded the outcome: " + DescribeOutcome(step)
}

// DescribeOutcome explains the outcome of a history record.
func DescribeOutcome(outcome string) string {
	return cmp.Or(map[string]string{
		"done":                               "succeeded",
		"timeout":                            "promotion succeeded but reconfiguring the replicas timed out",
		"superseded":                         "superseded by a later failover",
		"aborted: no-good-slave":             "aborted because no replica was eligible (no-good-slave)",
		"aborted: slave-timeout":             "aborted because the replica did not catch up or become master in time (slave-timeout)",
		"aborted: standby-behind":            "aborted before the standby site had caught up (standby-behind)",
		"aborted: not-elected":               "aborted because too few sentinels voted for it, or a Redis Sentinel failed over first (not-elected)",
		"aborted: master-timeout":            "aborted because the master could not complete the handover (master-timeout)",
		"aborted: master-returned":           "aborted because the master responded again (master-returned)",
		"aborted: removed":                   "aborted because the master was removed from monitoring",
		"aborted: reset":                     "aborted by SENTINEL RESET",
		"refused: paused":                    "refused because failovers were paused",
		"refused: failover-min-interval":     "refused because failover-min-interval had not elapsed",
		"refused: " + topology.UnfitOneVoter: "refused because fewer than two voters responded",
		"adopted: redirect":                  "adopted because the monitored server was its replica",
		"adopted: moved":                     "adopted because the master changed its address",
		"adopted: foreign":                   "adopted from a sentinel outside this sentinel cluster",
	}[outcome], outcome)
}

// DescribeExclusion explains why a replica was not promoted.
func DescribeExclusion(code string) string {
	return cmp.Or(map[string]string{
		"s_down":                    "it is marked down",
		"disconnected":              "the sentinel has no connection to it",
		"info too old":              "it has not replied to INFO recently",
		"master link down too long": "its replication link has been down too long",
		"refused":                   "it refused connections",
		"silent":                    "it did not respond",
		"restarted":                 "it restarted",
		"unknown":                   "it is no longer a known replica",
	}[code], (&topology.Server{Unfit: code}).WhyUnfit())
}

package diagnosis

import "strings"

// DescribeEvent returns a short description of a sentinel event, or "" if the event is unknown.
func DescribeEvent(event string) string {
	if strings.HasPrefix(event, "-failover-abort-") {
		return "Failover aborted"
	}
	return map[string]string{
		"+sdown":  "Not responding to this sentinel",
		"-sdown":  "Responding again",
		"+odown":  "The quorum agrees that the master is down",
		"-odown":  "The master is no longer down",
		"+reboot": "Restarted",

		"+try-failover":                      "Failover started",
		"+new-epoch":                         "New configuration epoch",
		"+vote-for-leader":                   "Failover leader chosen",
		"+elected-leader":                    "This sentinel runs the failover",
		"+failover-state-select-slave":       "Selecting a replica to promote",
		"+selected-slave":                    "Replica selected for promotion",
		"+failover-state-send-slaveof-noone": "Promoting the replica",
		"+failover-state-wait-promotion":     "Waiting for the promotion",
		"+promoted-slave":                    "Replica promoted to master",
		"+failover-state-reconf-slaves":      "Reconfiguring the other replicas",
		"+slave-reconf-sent":                 "REPLICAOF sent to the replica",
		"+slave-reconf-inprog":               "Replica is connecting to the new master",
		"+slave-reconf-done":                 "Replica is connected to the new master",
		"+failover-end":                      "Failover complete",
		"+failover-end-for-timeout":          "Failover complete; some replicas timed out",
		"+switch-master":                     "New master announced to clients",
		"+config-update-from":                "New master learned from another sentinel",
		"-failover-refused":                  "Failover not started",
		"-failover-not-coordinated":          "Could not coordinate with the old master",
		"+failover-paused":                   "Automatic failovers paused",
		"-failover-paused":                   "Automatic failovers resumed",

		"+slave":              "Replica discovered",
		"+sentinel":           "Sentinel discovered",
		"+convert-to-slave":   "Former master demoted to replica",
		"+restore-master":     "Master restored after being made a replica",
		"+fix-slave-config":   "Replica repointed to the correct master",
		"+role-change":        "Changed to the expected role",
		"-role-change":        "Changed to an unexpected role",
		"+monitor":            "Monitoring started",
		"-monitor":            "Monitoring stopped",
		"+set":                "Setting changed",
		"+reset-master":       "Discovered state was reset",
		"+redirect-to-master": "The configured address belongs to a replica",

		"+trouble":       "Fault detected",
		"-trouble":       "Fault cleared",
		"+tilt":          "This sentinel stalled and entered TILT mode",
		"-tilt":          "This sentinel left TILT mode",
		"+standby":       "Another sentinel cluster supervises these servers",
		"-standby":       "No other sentinel cluster supervises these servers any more",
		"+no-quorum":     "This sentinel cannot reach a majority",
		"-no-quorum":     "This sentinel can reach a majority again",
		"+store-trouble": "This sentinel cannot write to its disk",
		"-store-trouble": "This sentinel can write to its disk again",
		"-script-error":  "A script failed",

		"+certificate-expires":       "A TLS certificate expires soon",
		"+data-accepted":             "An operator chose the master's data over newer data",
		"+decisions-lost":            "The sentinels had diverged, and some of their decisions were discarded",
		"+writes-lost":               "Writes that only the old master had are lost",
		"-setting-ignored":           "Directive in sentinel.conf ignored: the replicated setting takes precedence",
		"-address-ignored":           "Address in sentinel.conf ignored: the replicated address takes precedence",
		"+no-loss":                   "No-loss mode is active",
		"-no-loss":                   "No-loss mode is off",
		"-no-loss-impossible":        "No-loss mode cannot be enabled",
		"+no-loss-degraded":          "One more failure will block writes",
		"-no-loss-degraded":          "Enough replicas are in sync again",
		"+no-loss-blocked":           "Writes blocked: too few in-sync replicas",
		"-no-loss-blocked":           "Writes resumed",
		"+no-loss-gave-up":           "Acknowledged writes were lost, or have reduced redundancy",
		"+copy-in":                   "Server joined the in-sync set",
		"-copy-out":                  "Server left the in-sync set",
		"+sentinel-address-switch":   "Sentinel address changed",
		"+sentinel-address-update":   "Sentinel address changed",
		"+sentinel-invalid-addr":     "A sentinel's address now belongs to another sentinel",
		"-slave-reconf-sent-timeout": "Replica reconfiguration timed out",
		"+slave-reconf-sent-be":      "REPLICAOF sent to the replica",
		"+script-child":              "Script started",
		"-script-child":              "Script exited",
		"-script-timeout":            "Script timed out",
	}[event]
}

// DescribeStep returns a short description of a failover step, or "" if the step's name is
// self-explanatory.
func DescribeStep(step string) string {
	return map[string]string{
		"claimed":       "Failover authorized and assigned to a sentinel",
		"selected":      "Replica selected for promotion",
		"target failed": "Promotion of the selected replica failed",
		"switched":      "Replica promoted and announced to clients",
		"resumed":       "Failover resumed by the same sentinel",
		"taken over":    "Failover taken over by another sentinel",
		"done":          "Other replicas reconfigured",
	}[step]
}

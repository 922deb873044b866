package diagnosis

import "strings"

// Event says in plain words what an event of a sentinel is, empty for one that is not known.
func Event(event string) string {
	if strings.HasPrefix(event, "-failover-abort-") {
		return "The failover was given up"
	}
	return map[string]string{
		"+sdown":  "Does not answer this sentinel",
		"-sdown":  "Answers again",
		"+odown":  "The quorum agrees that the master is down",
		"-odown":  "The master is not down any more",
		"+reboot": "Has restarted",

		"+try-failover":                      "A failover begins",
		"+new-epoch":                         "A new round of decisions",
		"+vote-for-leader":                   "Who carries the failover out",
		"+elected-leader":                    "This sentinel carries it out",
		"+failover-state-select-slave":       "Choosing the new master",
		"+selected-slave":                    "The replica that becomes the master",
		"+failover-state-send-slaveof-noone": "Making it the master",
		"+failover-state-wait-promotion":     "Waiting until it is the master",
		"+promoted-slave":                    "It is the master",
		"+failover-state-reconf-slaves":      "Telling the other replicas",
		"+slave-reconf-sent":                 "The replica is told to follow the new master",
		"+slave-reconf-inprog":               "The replica connects to the new master",
		"+slave-reconf-done":                 "The replica follows the new master",
		"+failover-end":                      "The failover is over",
		"+failover-end-for-timeout":          "The failover is over; some replicas were too slow",
		"+switch-master":                     "Clients are told the new address",
		"+config-update-from":                "The new address came from another sentinel",
		"-failover-refused":                  "No failover was started",
		"-failover-not-coordinated":          "The old master could not take part",
		"+failover-paused":                   "Automatic failovers are paused",
		"-failover-paused":                   "Automatic failovers are allowed again",

		"+slave":              "A replica was found",
		"+sentinel":           "A sentinel was found",
		"+convert-to-slave":   "A former master becomes a replica",
		"+restore-master":     "The master followed a replica, and is a master again",
		"+fix-slave-config":   "A replica followed somebody else",
		"+role-change":        "It has the role that it should have",
		"-role-change":        "It has another role than it should",
		"+monitor":            "Watching this master",
		"-monitor":            "Not watching it any more",
		"+set":                "A setting was changed",
		"+reset-master":       "What was found out is forgotten",
		"+redirect-to-master": "The configured address was a replica's",

		"+trouble":       "Something is wrong with it",
		"-trouble":       "That is over",
		"+tilt":          "This sentinel was held up and does not trust itself",
		"-tilt":          "This sentinel trusts itself again",
		"+standby":       "Another sentinel cluster supervises these servers",
		"-standby":       "No other sentinel cluster supervises these servers any more",
		"+no-quorum":     "This sentinel reaches no majority",
		"-no-quorum":     "This sentinel reaches a majority again",
		"+store-trouble": "This sentinel cannot write to its disk",
		"-store-trouble": "This sentinel can write to its disk again",
		"-script-error":  "A script failed",

		"+certificate-expires":       "A TLS certificate expires soon",
		"+data-accepted":             "An operator chose the master's data over newer data",
		"+decisions-lost":            "The sentinels had diverged, and some of their decisions were discarded",
		"+writes-lost":               "Writes that only the old master had are lost",
		"-setting-ignored":           "A line of sentinel.conf does not count: the sentinels agreed on something else",
		"-address-ignored":           "sentinel.conf names an address that the sentinels did not agree on",
		"+no-loss":                   "No-loss operation is in force",
		"-no-loss":                   "No-loss operation is over",
		"-no-loss-impossible":        "No-loss operation cannot be",
		"+no-loss-degraded":          "One more failure stops writes",
		"-no-loss-degraded":          "Enough copies have all writes again",
		"+no-loss-blocked":           "Writes have stopped: there are too few copies",
		"-no-loss-blocked":           "Writes go on",
		"+no-loss-gave-up":           "Answered writes are lost, or fewer copies have them",
		"+copy-in":                   "A copy has every answered write",
		"-copy-out":                  "A copy is not waited for any more",
		"+sentinel-address-switch":   "A sentinel has another address",
		"+sentinel-address-update":   "A sentinel has another address",
		"+sentinel-invalid-addr":     "The address of a sentinel is somebody else's",
		"-slave-reconf-sent-timeout": "A replica did not follow the new master in time",
		"+slave-reconf-sent-be":      "The replica is told to follow the new master",
		"+script-child":              "A script runs",
		"-script-child":              "A script has ended",
		"-script-timeout":            "A script ran too long",
	}[event]
}

// Step says what happened in a step of a failover, empty for one that says it itself.
func Step(what string) string {
	return map[string]string{
		"claimed":       "The sentinels agreed, and one carries it out",
		"selected":      "The new master was chosen",
		"target failed": "The chosen replica did not become the master",
		"switched":      "It is the master, and clients are told",
		"resumed":       "The sentinel went on with it",
		"taken over":    "Another sentinel went on with it",
		"done":          "The other replicas follow",
	}[what]
}

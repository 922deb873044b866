package diagnosis

import (
	"fmt"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/text/human"
	"github.com/vedette-ha/vedette/internal/topology"
)

const maxLossesListed = 3 // data loss events listed in one finding

// RescueAdvice says where lost writes may still be found.
func RescueAdvice(overRedis bool) string {
	if overRedis {
		return "Redis servers keep no copy of the writes that they discard: only a backup or the application can restore them."
	}
	return "Vedette servers save a rescue file before discarding writes: look for dump.rdb.alone-* in the data directory of every server, including the replicas, and read it with vedette rdb json FILE."
}

// RecordLoss formats the data loss of any history record. A restore discards the later writes on
// purpose, so its record counts none as lost, which does not mean that they still exist.
func RecordLoss(outcome string, bytes int64) string {
	if outcome == topology.Unparked {
		return "which voids the no-loss guarantee"
	}
	if outcome == topology.Restored && bytes == 0 {
		return "any later writes discarded"
	}
	return Loss(bytes)
}

// Loss formats [topology.Attempt.Lost] of a failover. For a record that may be none, use [RecordLoss].
func Loss(bytes int64) string {
	switch {
	case bytes < 0:
		return "loss unknown"
	case bytes == 0:
		return "nothing lost"
	}
	return "at least " + human.Size(bytes) + " lost"
}

// Rollback describes a history record in which writes may have been lost without a failover (see
// [topology.KeepsMaster]), as a sentence without the final period.
func Rollback(outcome, server string) string {
	switch outcome {
	case topology.Restored:
		return "An operator restored or imported data on " + server
	case topology.Unparked:
		return "The server " + server + " started without being parked"
	case topology.Discarded:
		return "The server " + server + " discarded data that the master lacks"
	}
	return "The master " + server + " restarted"
}

// checkLosses adds one finding for the measured losses and one for those of unknown size.
func (ck *checker) checkLosses() {
	var measured, unknown []string
	for i := range ck.f.Losses {
		if r := &ck.f.Losses[i]; r.Lost > 0 {
			measured = append(measured, "at least "+human.Size(r.Lost)+" "+lossContext(r))
		} else {
			unknown = append(unknown, lossContext(r))
		}
	}
	if len(measured) > 0 {
		ck.report(KindWritesLost, "", "Writes were lost: "+listLosses(measured)+".").
			advise(RescueAdvice(ck.f.OverRedis)+" Details", reads(ck.toolCommand("history")))
	}
	if len(unknown) > 0 {
		ck.report(KindLossUnknown, "", "Writes may have been lost "+listLosses(unknown)+".").impact("The amount is unknown.").
			advise(ck.unknownLossAdvice()+" Details", reads(ck.toolCommand("history")))
	}
}

func (ck *checker) unknownLossAdvice() string {
	const compare = "If a server is still down, start it, so that the sentinels can compare its data. "
	onlyRestarts := !slices.ContainsFunc(ck.f.Losses, func(r topology.Attempt) bool { return r.Outcome != topology.Restarted })
	if ck.f.OverRedis && ck.f.Master.Info.Forgetful && onlyRestarts {
		return "A graceful restart with persistence loses nothing, but the sentinels cannot verify that: with an AOF, and before version 7, Redis forgets its offset. Its log file shows how it stopped."
	}
	return compare + RescueAdvice(ck.f.OverRedis)
}

// lossContext returns the "when ..." clause that follows "Writes were lost".
func lossContext(r *topology.Attempt) string {
	what := "when " + r.New + " replaced " + r.Old
	if topology.KeepsMaster(r.Outcome) {
		text := Rollback(r.Outcome, r.Old)
		what = "when " + strings.ToLower(text[:1]) + text[1:]
	}
	return fmt.Sprintf("%s (history record %d, %s)", what, r.ID, human.Time(r.SwitchedAt))
}

func listLosses(items []string) string {
	text := strings.Join(items[:min(len(items), maxLossesListed)], "; ")
	if more := len(items) - maxLossesListed; more > 0 {
		text += fmt.Sprintf("; and %d more", more)
	}
	return text
}

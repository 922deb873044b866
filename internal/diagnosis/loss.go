package diagnosis

import (
	"fmt"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/text/human"
)

// LossWindow is how long lost writes are reported after the loss was recorded or measured.
const LossWindow = time.Hour

// Outcomes of history records in which the master kept its role. They are not failovers.
const (
	Restarted = "restarted" // the master restarted, and lost writes or may have
	Restored  = "restored"  // an operator chose older data
	Discarded = "discarded" // another server discarded writes that the master lacks
)

const maxLossesListed = 3 // data loss events listed in one finding

// RescueAdvice says where lost writes may still be found.
const RescueAdvice = "Vedette servers save a rescue file before discarding writes: look for dump.rdb.alone-* in the data directory of every server, including the replicas, and read it with vedette rdb json FILE."

// KeepsMaster reports whether outcome belongs to a history record that is not a failover.
func KeepsMaster(outcome string) bool {
	return outcome == Restarted || outcome == Restored || outcome == Discarded
}

// RecordLoss formats the data loss of any history record. A restore discards the later writes on
// purpose, so its record counts none as lost, which does not mean that they still exist.
func RecordLoss(outcome string, bytes int64) string {
	if outcome == Restored && bytes == 0 {
		return "any later writes discarded"
	}
	return Loss(bytes)
}

// Loss formats [Attempt.Lost] of a failover. For a record that may be none, use [RecordLoss].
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
// [KeepsMaster]), as a sentence without the final period.
func Rollback(outcome, server string) string {
	switch outcome {
	case Restored:
		return "An operator restored older data on " + server
	case Discarded:
		return "The server " + server + " discarded data that the master lacks"
	}
	return "The master " + server + " restarted"
}

// LossTotal sums up the data loss of failovers and other history records that are not proven lossless.
type LossTotal struct {
	Bytes   int64 `json:"bytes"`   // lower bound, in bytes of the replication stream
	Unknown int   `json:"unknown"` // number of records whose loss is unknown
}

// Label returns the note shown next to the health status, or "" if nothing was lost.
func (t LossTotal) Label() string {
	switch {
	case t.Bytes > 0:
		return "writes lost"
	case t.Unknown > 0:
		return "writes possibly lost"
	}
	return ""
}

// RecentLoss sums up f.Losses.
func (f *Facts) RecentLoss() (total LossTotal) {
	for i := range f.Losses {
		if lost := f.Losses[i].Lost; lost < 0 {
			total.Unknown++
		} else {
			total.Bytes += lost
		}
	}
	return total
}

// checkLosses adds one finding for the measured losses and one for those of unknown size.
func (ck *checker) checkLosses() {
	var measured, unknown []string
	for i := range ck.f.Losses {
		if r := &ck.f.Losses[i]; r.Lost > 0 {
			measured = append(measured, "at least "+human.Size(r.Lost)+" "+r.lossContext())
		} else {
			unknown = append(unknown, r.lossContext())
		}
	}
	if len(measured) > 0 {
		ck.report(KindWritesLost, "", "Writes were lost: "+listLosses(measured)+".").
			advise(RescueAdvice+" Details", ck.toolCommand("history"))
	}
	if len(unknown) > 0 {
		ck.report(KindLossUnknown, "", "Writes may have been lost "+listLosses(unknown)+".").impact("The amount is unknown.").
			advise("If a server is still down, start it, so that the sentinels can compare its data. "+RescueAdvice+" Details", ck.toolCommand("history"))
	}
}

// lossContext returns the "when ..." clause that follows "Writes were lost".
func (r *Attempt) lossContext() string {
	what := "when " + r.New + " replaced " + r.Old
	if KeepsMaster(r.Outcome) {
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

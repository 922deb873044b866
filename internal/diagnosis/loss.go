package diagnosis

import (
	"fmt"
	"strings"
	"time"
)

// LossWindow is how long a loss is reported after it was recorded or measured.
const LossWindow = time.Hour

// Outcomes of history records in which the master kept its role. They are not failovers.
const (
	Restarted = "restarted" // the master restarted, and lost writes or may have
	Restored  = "restored"  // an operator chose older data
	Discarded = "discarded" // another server gave up writes that the master lacks
)

// Kinds of findings about past losses. Their grade is Healthy, because the grade describes how the set
// serves now and scripts wait for it. Unlike hints, they are shown next to the verdict.
const (
	kindWritesLost  = "writes-lost"
	kindLossUnknown = "loss-unknown"
)

const maxLossesListed = 3 // in one finding

// RescueAdvice says where lost writes may still be found.
const RescueAdvice = "A Vedette server saves its data before it discards writes: look for dump.rdb.alone-* in its dir, and read it with vedette rdb json FILE."

// KeepsMaster reports whether an outcome is one of those, and not that of a failover.
func KeepsMaster(outcome string) bool {
	return outcome == Restarted || outcome == Restored || outcome == Discarded
}

// IsLoss reports whether f is about writes that were lost or may have been.
func (f *Finding) IsLoss() bool { return f.Kind == kindWritesLost || f.Kind == kindLossUnknown }

// Loss describes the lost bytes of a record that has switched; see [Attempt.Lost].
func Loss(bytes int64) string {
	switch {
	case bytes < 0:
		return "loss unknown"
	case bytes == 0:
		return "nothing lost"
	}
	return "at least " + Size(bytes) + " lost"
}

// Rollback describes a record for which [KeepsMaster] holds: a sentence without its period.
func Rollback(outcome, server string) string {
	switch outcome {
	case Restored:
		return "An operator restored older data on " + server
	case Discarded:
		return "The server " + server + " discarded data that the master lacks"
	}
	return "The master " + server + " restarted"
}

// LossTotal sums up history records that are not proven lossless.
type LossTotal struct {
	Bytes   int64 `json:"bytes"`   // of the replication stream, at least
	Unknown int   `json:"unknown"` // number of records whose loss is unknown
}

// Label returns the words that accompany a verdict; empty if there is no loss.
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

// losses adds one finding for the measured losses and one for those of unknown size.
func (j *judge) losses() {
	var measured, unknown []string
	for i := range j.f.Losses {
		if r := &j.f.Losses[i]; r.Lost > 0 {
			measured = append(measured, "at least "+Size(r.Lost)+" "+r.occasion())
		} else {
			unknown = append(unknown, r.occasion())
		}
	}
	if len(measured) > 0 {
		j.say(kindWritesLost, "", "Writes were lost: "+listLosses(measured)+".").
			help(RescueAdvice+" Details", j.tool("history"))
	}
	if len(unknown) > 0 {
		j.say(kindLossUnknown, "", "Writes may have been lost "+listLosses(unknown)+".").so("The amount is unknown.").
			help("If a server is still down, start it, so that the sentinels can compare its data. "+RescueAdvice+" Details", j.tool("history"))
	}
}

// occasion completes the sentence "Writes were lost".
func (r *Attempt) occasion() string {
	what := "when " + r.New + " replaced " + r.Old
	if KeepsMaster(r.Outcome) {
		text := Rollback(r.Outcome, r.Old)
		what = "when " + strings.ToLower(text[:1]) + text[1:]
	}
	return fmt.Sprintf("%s (no. %d, %s)", what, r.ID, stamp(r.SwitchedAt))
}

func listLosses(items []string) string {
	text := strings.Join(items[:min(len(items), maxLossesListed)], "; ")
	if more := len(items) - maxLossesListed; more > 0 {
		text += fmt.Sprintf("; and %d more", more)
	}
	return text
}

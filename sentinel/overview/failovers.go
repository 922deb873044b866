package overview

import (
	"strings"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/topology"
)

// Failovers returns up to count failovers: those in progress, then finished ones, newest first. An
// empty name matches all masters.
func (v View) Failovers(name string, count int) []Failover {
	agreed := v.Machine.Agreed()
	out := []Failover{}
	for i := range agreed.Masters {
		m := &agreed.Masters[i]
		if m.Claim != nil && (name == "" || m.Name == name) && len(out) < count {
			r := m.Running()
			out = append(out, v.failover(&r))
		}
	}
	for i := len(agreed.History) - 1; i >= 0 && len(out) < count; i-- {
		if r := &agreed.History[i]; name == "" || r.Name == name {
			out = append(out, v.failover(r))
		}
	}
	return out
}

func (v View) failover(r *failover.Record) Failover {
	f := Failover{
		ID: r.ID, Master: r.Name, Kind: KindOf(r), Outcome: r.Outcome, Running: r.Ended.IsZero(),
		Old: v.addr(r.Old), New: v.addr(r.Target), Claimant: v.sentinelName(r.Claimant), Epoch: r.Epoch,
		Trouble: string(r.Evidence.Trouble), Verdict: r.Evidence.Verdict, Lost: LostBytes(r), Repeats: r.Repeats,
		DownSince: r.Evidence.DownSince, Started: r.Started, Selected: r.Selected, Switched: r.Switched, Ended: r.Ended,
		Steps: []Step{}, Witnesses: []Witness{}, Candidates: []Candidate{},
	}
	if f.Lost > 0 {
		facts := v.Machine.Facts(v.Now, r.Name)
		f.OverRedis = facts != nil && facts.OverRedis
	}
	for _, m := range r.Moments {
		f.Steps = append(f.Steps, Step{At: m.At, What: m.What, By: v.sentinelName(m.By), Detail: m.Detail})
	}
	for _, s := range r.Evidence.Seen {
		f.Witnesses = append(f.Witnesses, Witness{Sentinel: v.sentinelName(s.Sentinel), Down: s.Down, At: s.At})
	}
	for _, c := range r.Candidates {
		f.Candidates = append(f.Candidates, Candidate{Addr: v.addr(c.Addr), Chosen: c.Addr == r.Target,
			Priority: c.Priority, Offset: c.Offset, LagBytes: c.Lag, Excluded: c.Why})
	}
	return f
}

func (v View) addr(a failover.Addr) string {
	if a.IsZero() {
		return ""
	}
	return v.Machine.Shown(a).String()
}

func (v View) sentinelName(id string) string {
	if id == "" {
		return ""
	}
	return v.Name(id)
}

// KindOf classifies a history record as automatic, manual, adopted, refused, removed, restarted,
// restored, discarded or unparked.
func KindOf(r *failover.Record) string {
	for _, kind := range []string{"adopted", "refused", "removed", topology.Restarted, topology.Restored, topology.Discarded, topology.Unparked} {
		if strings.HasPrefix(r.Outcome, kind) {
			return kind
		}
	}
	if r.Manual {
		return "manual"
	}
	return "automatic"
}

// LostBytes is [failover.Record.LostBytes].
func LostBytes(r *failover.Record) int64 { return r.LostBytes() }

// Outcomes returns the possible outcomes of a finished failover, without their ": detail" suffixes.
func Outcomes() []string {
	return []string{"done", "timeout", "superseded", "aborted", "adopted", "refused", "removed"}
}

// Finished summarizes a finished failover for metrics.
type Finished struct {
	ID      uint64
	Times   int // number of attempts merged into this record, at least 1
	Master  string
	Outcome string // one of [Outcomes]
	// Steps maps each completed phase to its duration.
	Steps map[string]time.Duration
}

// StepNames are the steps of a failover that [Finished] reports, in their order.
func StepNames() []string { return []string{"agree", "choose", "promote", "repoint"} }

// Finished returns the failovers that ended after the given time.
func (v View) Finished(after time.Time) (out []Finished) {
	history := v.Machine.Agreed().History
	for i := len(history) - 1; i >= 0 && history[i].Ended.After(after); i-- {
		r := &history[i]
		if topology.KeepsMaster(r.Outcome) {
			continue
		}
		outcome, _, _ := strings.Cut(r.Outcome, ":")
		f := Finished{ID: r.ID, Times: r.Repeats + 1, Master: r.Name, Outcome: outcome, Steps: map[string]time.Duration{}}
		at := []time.Time{r.Evidence.DownSince, r.Started, r.Selected, r.Switched, r.Ended}
		for i, name := range StepNames() {
			if from, to := at[i], at[i+1]; !from.IsZero() && !to.IsZero() && !r.Switched.IsZero() {
				f.Steps[name] = max(0, to.Sub(from))
			}
		}
		out = append(out, f)
	}
	return out
}

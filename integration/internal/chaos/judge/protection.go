package judge

import (
	"fmt"
	"maps"
	"slices"
	"time"
)

const (
	// KnownAfter is how long a server must hold a write before the Raft log is expected to record that
	// offset.
	KnownAfter = 4 * time.Second
	// reconnectTime extends every outage: the sentinels need time to notice its end.
	reconnectTime = 2 * time.Second
	// confirmTime is how long the sentinels must have accepted a master before its writes can be
	// required to survive.
	confirmTime = time.Second
)

// survivalReason explains why w should have survived despite asynchronous replication, or returns "" if
// its loss is acceptable.
//
// The instant at which the sentinels chose a new master is not visible from outside. If w was on the
// newest lineage when a server was first seen with it, that instant lies between then and the time at
// which the server discarded w, so the conditions must hold for the whole interval.
func (r *Round) survivalReason(w Write) string {
	for _, server := range slices.Sorted(maps.Keys(r.Samples)) {
		from, to, ok := r.discarded(server, w.Key)
		if !ok || !r.onNewestLineage(w, from) {
			continue
		}
		held := fmt.Sprintf("%s held it at %s and had discarded it by %s", server, from.Format(TimeFormat), to.Format(TimeFormat))
		back := r.lastReturn(server, from, to)
		if back.IsZero() {
			return held + ", and was reachable throughout"
		}
		// The sentinels cannot have started waiting for this server before the first fault.
		if r.knownToLog(w, server, from) && back.Sub(r.FirstFault) <= r.FailoverTimeout*2/3 {
			return held + ", and had returned with its data at " + back.Format(TimeFormat)
		}
	}
	return ""
}

// discarded returns when server was first seen with key and when it was next seen without it.
// ok is false if it never held key, or if a fault may have destroyed its copy.
func (r *Round) discarded(server string, key int) (from, to time.Time, ok bool) {
	samples := r.Samples[server]
	first := slices.IndexFunc(samples, func(s Sample) bool { return s.Keys.Has(key) })
	if first < 0 {
		return from, to, false
	}
	samples = samples[first:]
	gone := slices.IndexFunc(samples, func(s Sample) bool { return !s.Keys.Has(key) })
	if gone < 0 {
		return from, to, false
	}
	from, to = samples[0].At, samples[gone].At
	return from, to, !slices.ContainsFunc(r.Restarts, func(x Restart) bool {
		if x.Server != server || x.At.Before(samples[0].Asked) || x.At.After(to) {
			return false
		}
		seenAfterwards := samples[gone-1].Asked.After(x.At)
		return x.Replaced || !seenAfterwards && x.Durable.Before(from)
	})
}

// onNewestLineage reports whether a confirmed master acknowledged w and was not yet deposed at seen.
func (r *Round) onNewestLineage(w Write, seen time.Time) bool {
	if w.Inherited {
		return true
	}
	since := w.Sent.Add(-confirmTime)
	agree := 0
	for sentinel, views := range r.Views {
		if r.reachable(sentinel, since, seen) && reportedThroughout(views, w.RunID, since, seen) {
			agree++
		}
	}
	return agree > len(r.Views)/2 && r.reachable(w.Server, since, w.Sent)
}

// reportedThroughout reports whether all views spanning [from, to] have runID as the master.
func reportedThroughout(views []View, runID string, from, to time.Time) bool {
	first := slices.IndexFunc(views, func(v View) bool { return v.At.After(from) })
	// Include the last view before from. If there is none, the interval begins before this round of
	// faults, when the replica set was healthy.
	if first > 0 {
		first--
	}
	last := slices.IndexFunc(views, func(v View) bool { return !v.At.Before(to) })
	return first >= 0 && last >= first && !slices.ContainsFunc(views[first:last+1], func(v View) bool { return v.RunID != runID })
}

// knownToLog reports whether the sentinels had an undisturbed period in which to record that holder has w.
func (r *Round) knownToLog(w Write, holder string, seen time.Time) bool {
	nodes := slices.AppendSeq([]string{holder, w.Server}, maps.Keys(r.Views))
	return !slices.ContainsFunc(nodes, func(n string) bool { return !r.reachable(n, seen, seen.Add(KnownAfter)) })
}

func (r *Round) reachable(node string, from, to time.Time) bool {
	return r.lastReturn(node, from, to).IsZero()
}

// lastReturn is the end of node's last outage that affects the interval, or zero if none does.
func (r *Round) lastReturn(node string, from, to time.Time) (end time.Time) {
	for _, o := range r.Outages {
		if o.Node == node && !o.From.After(to) && o.To.Add(reconnectTime).After(from) && o.To.After(end) {
			end = o.To
		}
	}
	return end
}

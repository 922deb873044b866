package proxy

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/discovery"
	"github.com/vedette-ha/vedette/internal/proxymsg"
	"github.com/vedette-ha/vedette/internal/slot"
	"github.com/vedette-ha/vedette/proxy/internal/session"
)

const (
	// minSilence is the time without a reply that shows a problem. Sentinels ping at least once a second.
	minSilence = 2 * time.Second
	// failoverTime is how long a failover may take once the master is down.
	failoverTime = 10 * time.Second
)

// report is the result of one poll of a sentinel.
type report struct {
	problem string // why the poll failed; the other fields are then unset
	discovery.Report
	busy   bool   // the master is stuck in a script
	noLoss string // no-loss-state
	// silence is the time since the sentinel had a valid reply from the master.
	silence time.Duration
	// downAfter is the silence after which it replaces the master, or 0 if it has no replica or is paused.
	downAfter time.Duration
	order     proxymsg.DrainOrder
	at        time.Time // when it was received

	slots      *slot.Map // of a shard's cluster
	otherShard int       // see unknownShardError
}

// topology derives the routes from the sentinels' reports. It does no I/O.
type topology struct {
	tracker *discovery.Tracker
	// reports has the last successful poll of each sentinel, by address. A failed poll updates only the
	// problem field.
	reports map[string]report

	markers markerRoute
	// confirmed is the last master whose process the sentinels have named.
	confirmed struct {
		master discovery.Config
		runIDs []string
	}

	drainedFrom   discovery.Config // the master when the current planned failover began
	lossless      bool             // the latest report ended a planned failover that provably lost no write
	drainTimedOut bool             // the latest report ended one that did not wait for all proxies
}

func newTopology(seeds []string) *topology {
	return &topology{tracker: discovery.NewTracker(seeds), reports: map[string]report{}}
}

func (t *topology) master() discovery.Config { return t.tracker.Master() }

// observe applies a report from the sentinel at addr.
func (t *topology) observe(now time.Time, addr string, r report) {
	wasDraining, previous := t.draining(), t.reports[addr]
	if !wasDraining {
		t.drainedFrom = t.master()
	}
	if r.problem == "" {
		r.Sentinel, r.at = addr, now
		t.reports[addr] = r
		t.tracker.Observe(now, addr, &r.Report)
	} else {
		previous.problem = r.problem
		t.reports[addr] = previous
		t.tracker.Observe(now, addr, nil)
	}
	known := t.tracker.Sentinels()
	maps.DeleteFunc(t.reports, func(addr string, _ report) bool { return !slices.Contains(known, addr) })
	_, count := t.tracker.Count()
	t.markers = t.markers.next(t.current(), count)
	if ids := t.runIDs(); len(ids) > 0 {
		t.confirmed.master, t.confirmed.runIDs = t.master(), ids
	}
	o := r.order
	t.lossless = wasDraining && !t.draining() && o.Lossless && o.ID == previous.order.ID &&
		o.FromEpoch == t.drainedFrom.Epoch && o.ToEpoch == t.master().Epoch
	t.drainTimedOut = wasDraining && !t.draining() && t.master().Addr != t.drainedFrom.Addr && (o.TimedOut || o.ID != previous.order.ID)
}

// problem returns why the sentinel at addr is not used, or "".
func (t *topology) problem(addr string) string {
	if err := t.tracker.Rejection(addr); err != nil {
		return err.Error()
	}
	return t.reports[addr].problem
}

// draining reports whether a responsive sentinel asks the proxy to hold new requests for a planned
// failover.
func (t *topology) draining() bool {
	return slices.ContainsFunc(t.tracker.Members(), func(r *discovery.Report) bool { return t.reports[r.Sentinel].order.Active })
}

// replicas returns the addresses at which the sentinels last knew replicas.
func (t *topology) replicas() (addrs []string) {
	master := t.master()
	for _, sentinel := range t.tracker.Sentinels() {
		r := t.reports[sentinel]
		for _, addr := range r.Replicas {
			if r.Master == master && addr != master.Addr && !slices.Contains(addrs, addr) && len(addrs) < maxReplicas {
				addrs = append(addrs, addr)
			}
		}
	}
	return addrs
}

// current returns the responsive sentinels that report the proxy's master, each once.
func (t *topology) current() []report {
	members := t.tracker.Members()
	list := make([]report, 0, len(members))
	for _, r := range members {
		if r.Master == t.master() && !slices.ContainsFunc(list, func(o report) bool { return r.ID != "" && o.ID == r.ID }) {
			list = append(list, t.reports[r.Sentinel])
		}
	}
	return list
}

// masterSilentSince returns the time since which a majority of sentinels has had no reply from the master,
// and has not replaced it. It is zero if there is no such majority.
func (t *topology) masterSilentSince() time.Time {
	var since []time.Time
	for _, s := range t.current() {
		if s.silence >= minSilence {
			since = append(since, s.at.Add(-s.silence))
		}
	}
	if _, known := t.tracker.Count(); len(since) <= known/2 {
		return time.Time{}
	}
	return slices.MaxFunc(since, time.Time.Compare)
}

// runIDs returns the processes that the responsive sentinels have confirmed as master.
func (t *topology) runIDs() (ids []string) {
	master := t.master()
	for _, r := range t.current() {
		if r.order.RunID == "" || r.order.RunEpoch != master.Epoch {
			continue
		}
		confirmed := []string{r.order.RunID}
		// A sentinel reports the address of the replica that it has promoted before the new config epoch.
		for i, server := range r.Servers {
			if i > 0 && server.Addr == master.Addr && server.ID != "" {
				confirmed = append(confirmed, server.ID)
			}
		}
		for _, id := range confirmed {
			if !slices.Contains(ids, id) {
				ids = append(ids, id)
			}
		}
	}
	return ids
}

// identity returns what the sentinels report about the master's process. While none responds, their last
// no-loss state still applies, but their run IDs do not: they could not confirm a restart. In no-loss mode over
// Redis they do, because a restarted master cannot serve without the sentinels anyway.
func (t *topology) identity() session.Master {
	master, current := t.master(), t.current()
	m := session.Master{Addr: master.Addr, RunIDs: t.runIDs()}
	if t.markers.on {
		if t.confirmed.master == master {
			m.RunIDs = t.confirmed.runIDs
		}
		return m
	}
	if len(current) == 0 {
		for _, r := range t.reports {
			if r.Master == master && (len(current) == 0 || r.at.After(current[0].at)) {
				current = []report{r}
			}
		}
	}
	for _, r := range current {
		if !r.marks() {
			m.NoLoss, m.Safe = m.NoLoss || r.noLoss != "" && r.noLoss != "starting", m.Safe || r.noLoss == "safe"
		}
	}
	return m
}

// route returns the route of the main port.
func (t *topology) route() route {
	if master := t.master(); master.Addr != "" {
		r := route{master: master.Addr, servers: []string{master.Addr}, draining: t.draining(), lossless: t.lossless,
			drainTimedOut: t.drainTimedOut, identity: t.identity(), markers: t.markers}
		for _, s := range t.current() {
			r.busy, r.planned = r.busy || s.busy, r.planned || s.order.PlannedEpoch != 0 && s.order.PlannedEpoch == master.Epoch
			r.downAfter = max(r.downAfter, milliseconds(s.Fields, "down-after-milliseconds"))
			// A master that has been failing for longer evidently cannot be replaced.
			if limit := s.downAfter + failoverTime; s.downAfter > 0 && s.silence < limit {
				r.replacedWithin, r.failing = max(r.replacedWithin, limit), r.failing || s.silence >= min(minSilence, s.downAfter/2)
			}
		}
		return r
	}
	var problems []string
	for _, addr := range t.tracker.Sentinels() {
		if problem := t.problem(addr); problem != "" {
			problems = append(problems, "sentinel "+addr+": "+problem)
		}
	}
	return route{problem: strings.Join(problems, "; ")}
}

package proxy

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

const (
	// maxSentinels limits how many sentinels the proxy learns from other sentinels.
	maxSentinels = 32
	// forgetAfter is how long a learned sentinel is kept after the others have stopped listing it.
	forgetAfter = 30 * time.Second
	// epochResetDelay is how long a majority of sentinels must disagree with the proxy's master
	// configuration before the proxy accepts a lower config epoch. Redis Sentinel takes two seconds to
	// propagate a configuration.
	epochResetDelay = 5 * time.Second
	// minSilence is the time without a reply that shows a problem. Sentinels ping at least once a second.
	minSilence = 2 * time.Second
	// failoverTime is how long a failover may take once the master is down.
	failoverTime = 10 * time.Second
)

// masterConfig is a master's address together with its config epoch.
type masterConfig struct {
	addr  string
	epoch uint64
}

// report is the result of one poll of a sentinel.
type report struct {
	problem string // why the poll failed; the other fields are then unset
	id      string // identifies a sentinel that is known under several addresses; may be empty
	master  masterConfig
	busy    bool // the master is stuck in a script
	// silence is the time since the sentinel had a valid reply from the master.
	silence time.Duration
	// downAfter is the silence after which it replaces the master, or 0 if it has no replica or is paused.
	downAfter time.Duration
	peers     []string
	// replica addresses; requested only if the proxy has a read-only port
	replicas []string
	order    DrainOrder
}

// source is what the proxy knows about one sentinel address.
type source struct {
	// The result of the last successful poll. Only its problem field is updated by a failed poll.
	report
	addr       string
	seed       bool // configured by the operator, and therefore never forgotten
	listedAt   time.Time
	reportedAt time.Time // of the last successful poll
}

func (s *source) responsive() bool { return s.problem == "" && s.master.addr != "" }

// topology decides which master to use, given the sentinels' reports. It does no I/O.
type topology struct {
	sources []*source
	master  masterConfig
	// when a majority of sentinels began to disagree with the proxy's choice of master, or zero
	contradictedAt time.Time

	drainedFrom masterConfig // the master when the current planned failover began
	lossless    bool         // the latest report ended a planned failover that provably lost no write
}

func newTopology(seeds []string) *topology {
	t := &topology{}
	for _, addr := range seeds {
		if t.source(addr) == nil {
			t.sources = append(t.sources, &source{addr: addr, seed: true})
		}
	}
	return t
}

func (t *topology) source(addr string) *source {
	if i := slices.IndexFunc(t.sources, func(s *source) bool { return s.addr == addr }); i >= 0 {
		return t.sources[i]
	}
	return nil
}

// observe applies a report from the sentinel at addr. A master with a higher config epoch is adopted
// immediately. With an equal epoch, a new address is adopted only if that sentinel last reported the
// current master, which shows that it is not stale.
func (t *topology) observe(now time.Time, addr string, r report) {
	s := t.source(addr)
	if s == nil {
		return
	}
	wasDraining, previous := t.draining(), s.order
	if !wasDraining {
		t.drainedFrom = t.master
	}
	if s.problem = r.problem; r.problem == "" {
		if t.master.addr == "" || r.master.epoch > t.master.epoch || r.master.epoch == t.master.epoch && s.master == t.master {
			t.master = r.master
		}
		s.report, s.reportedAt = r, now
	}
	t.updateSources(now)
	t.resetEpoch(now)
	o := r.order
	t.lossless = wasDraining && !t.draining() && o.Lossless && o.ID == previous.ID &&
		o.FromEpoch == t.drainedFrom.epoch && o.ToEpoch == t.master.epoch
}

// draining reports whether a responsive sentinel asks the proxy to hold new requests for a planned
// failover.
func (t *topology) draining() bool {
	return slices.ContainsFunc(t.sources, func(s *source) bool { return s.responsive() && s.order.Active })
}

// replicas returns the addresses at which the sentinels last knew replicas.
func (t *topology) replicas() (addrs []string) {
	for _, s := range t.sources {
		for _, addr := range s.replicas {
			if s.master == t.master && addr != t.master.addr && !slices.Contains(addrs, addr) && len(addrs) < maxReplicas {
				addrs = append(addrs, addr)
			}
		}
	}
	return addrs
}

// resetEpoch adopts the sentinels' master, even with a lower config epoch, once a majority has
// responded for epochResetDelay and none has confirmed the current one. That happens when the sentinels
// have lost their state.
func (t *topology) resetEpoch(now time.Time) {
	var best masterConfig
	confirmed := false
	for _, s := range t.sources {
		if !s.responsive() {
			continue
		}
		confirmed = confirmed || s.master == t.master
		if best.addr == "" || s.master.epoch > best.epoch {
			best = s.master
		}
	}
	switch responsive, known := t.count(); {
	case confirmed || responsive <= known/2:
		t.contradictedAt = time.Time{}
	case t.contradictedAt.IsZero():
		t.contradictedAt = now
	case now.Sub(t.contradictedAt) >= epochResetDelay:
		t.master, t.contradictedAt = best, time.Time{}
	}
}

// count returns how many distinct sentinels are responsive, and how many are known.
func (t *topology) count() (responsive, known int) {
	up, all := map[string]bool{}, map[string]bool{}
	for _, s := range t.sources {
		id := cmp.Or(s.id, s.addr)
		if all[id] = true; s.responsive() {
			up[id] = true
		}
	}
	return len(up), len(all)
}

// updateSources adds the peers of responsive sentinels, and forgets sentinels that they no longer list.
func (t *topology) updateSources(now time.Time) {
	responsive := slices.DeleteFunc(slices.Clone(t.sources), func(s *source) bool { return !s.responsive() })
	for _, s := range responsive {
		for _, addr := range s.peers {
			if peer := t.source(addr); peer != nil {
				peer.listedAt = now
			} else if len(t.sources) < maxSentinels {
				t.sources = append(t.sources, &source{addr: addr, listedAt: now})
			}
		}
	}
	t.sources = slices.DeleteFunc(t.sources, func(s *source) bool {
		if len(responsive) == 0 || s.responsive() && s.master == t.master {
			s.listedAt = now
		}
		return !s.seed && now.Sub(s.listedAt) >= forgetAfter
	})
}

// current returns the responsive sentinels that report the proxy's master, each once.
func (t *topology) current() (list []*source) {
	for _, s := range t.sources {
		if s.responsive() && s.master == t.master && !slices.ContainsFunc(list, func(o *source) bool { return s.id != "" && o.id == s.id }) {
			list = append(list, s)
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
			since = append(since, s.reportedAt.Add(-s.silence))
		}
	}
	if _, known := t.count(); len(since) <= known/2 {
		return time.Time{}
	}
	return slices.MaxFunc(since, time.Time.Compare)
}

// route returns the route of the main port.
func (t *topology) route() route {
	if t.master.addr != "" {
		r := route{master: t.master.addr, servers: []string{t.master.addr}, draining: t.draining(), lossless: t.lossless}
		for _, s := range t.current() {
			r.busy, r.planned = r.busy || s.busy, r.planned || s.order.PlannedEpoch != 0 && s.order.PlannedEpoch == t.master.epoch
			// A master that has been failing for longer evidently cannot be replaced.
			if limit := s.downAfter + failoverTime; s.downAfter > 0 && s.silence < limit {
				r.replacedWithin, r.failing = max(r.replacedWithin, limit), r.failing || s.silence >= min(minSilence, s.downAfter/2)
			}
		}
		return r
	}
	var problems []string
	for _, s := range t.sources {
		if s.problem != "" {
			problems = append(problems, "sentinel "+s.addr+": "+s.problem)
		}
	}
	return route{problem: strings.Join(problems, "; ")}
}

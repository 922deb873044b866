package discovery

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"
)

const (
	// forgetAfter is how long a learned sentinel is kept after the others have stopped listing it.
	forgetAfter = 30 * time.Second
	// resetDelay is how long a majority of sentinels must contradict the current master before a lower
	// config epoch or another deployment is accepted. Redis Sentinel takes two seconds to propagate a
	// configuration.
	resetDelay = 5 * time.Second
)

// ErrForeign means that a sentinel monitors another replica set under the same name.
var ErrForeign = errors.New("it belongs to another deployment, which uses the same master name")

// Tracker follows one deployment's master over time, given the sentinels' reports. It is not safe for
// concurrent use.
type Tracker struct {
	seeds   []string
	sources []*source
	// anchor is the latest report of the current master. It identifies the deployment. It is nil until
	// the seeds have chosen one.
	anchor *Report
	// established is set once a majority of the seeds has belonged to the deployment.
	established    bool
	contradictedAt time.Time // when a majority began to contradict the anchor, or zero
	tie            error
}

// source is what is known about one sentinel address.
type source struct {
	addr     string
	last     *Report // from the last successful poll, or nil
	failed   bool    // the latest poll failed
	memberID string  // ID of the sentinel that last reported our deployment here
	listedAt time.Time
}

// NewTracker returns a Tracker that knows only the configured sentinels.
func NewTracker(seeds []string) *Tracker {
	t := &Tracker{}
	t.SetSeeds(seeds)
	return t
}

// SetSeeds replaces the configured sentinels. Once there is a master, a former seed is kept like a learned
// sentinel, so that a wrong list does not disconnect the Tracker from its deployment.
func (t *Tracker) SetSeeds(seeds []string) {
	t.seeds = nil
	for _, addr := range seeds {
		if !slices.Contains(t.seeds, addr) {
			t.seeds = append(t.seeds, addr)
		}
		if t.source(addr) == nil {
			t.sources = append(t.sources, &source{addr: addr})
		}
	}
	if t.anchor == nil {
		t.sources = slices.DeleteFunc(t.sources, func(s *source) bool { return !slices.Contains(seeds, s.addr) })
	}
}

// Learn adds sentinels that another Tracker of the deployment knows. The configured ones may all be down.
func (t *Tracker) Learn(now time.Time, addrs []string) {
	for _, addr := range addrs {
		if t.source(addr) == nil {
			t.sources = append(t.sources, &source{addr: addr, listedAt: now})
		}
	}
}

func (t *Tracker) source(addr string) *source {
	if i := slices.IndexFunc(t.sources, func(s *source) bool { return s.addr == addr }); i >= 0 {
		return t.sources[i]
	}
	return nil
}

// Sentinels returns the addresses to poll: the seeds, and the peers of the deployment's sentinels.
func (t *Tracker) Sentinels() (addrs []string) {
	for _, s := range t.sources {
		addrs = append(addrs, s.addr)
	}
	return addrs
}

// Master returns the current master. It is zero until a majority of the seeds agree on the deployment,
// or all seeds have been polled.
func (t *Tracker) Master() Config {
	if t.anchor == nil {
		return Config{}
	}
	return t.anchor.Master
}

// Rejection returns why the latest report from addr is not used: [ErrForeign] or a [TieError]. It is nil
// if there is no such report.
func (t *Tracker) Rejection(addr string) error {
	switch s := t.source(addr); {
	case s == nil || s.last == nil || s.failed || t.ours(s):
		return nil
	case t.anchor == nil:
		return t.tie
	}
	return ErrForeign
}

// Members returns the latest reports of the deployment's responsive sentinels.
func (t *Tracker) Members() Group { return t.responsive(t.ours) }

// Count returns how many distinct sentinels are responsive members, and how many are known.
func (t *Tracker) Count() (members, known int) {
	all := map[string]bool{}
	for _, s := range t.sources {
		all[cmp.Or(s.memberID, s.addr)] = true
	}
	return t.Members().size(), len(all)
}

func (t *Tracker) ours(s *source) bool {
	return t.anchor != nil && s.last != nil && sameDeployment(t.anchor, s.last)
}

func (t *Tracker) responsive(match func(*source) bool) (g Group) {
	for _, s := range t.sources {
		if s.last != nil && !s.failed && match(s) {
			g = append(g, s.last)
		}
	}
	return g
}

// Observe applies the result of polling the sentinel at addr. r is nil if the poll failed.
func (t *Tracker) Observe(now time.Time, addr string, r *Report) {
	s := t.source(addr)
	if s == nil {
		return
	}
	if s.failed = r == nil; r != nil {
		if t.advances(s, r) {
			t.anchor = r
		}
		s.last = r
	}
	if t.anchor == nil {
		t.start()
	} else {
		t.reconsider(now)
	}
	t.established = t.established || t.seedMajority(t.Members())
	t.updateSources(now)
}

// advances reports whether r, the next report from s, becomes the anchor. One sentinel of the deployment
// is enough for a higher epoch, so a failover is not delayed. With an equal epoch, a new address is
// adopted only if that sentinel last reported the current master, which shows that it is not stale.
func (t *Tracker) advances(s *source, r *Report) bool {
	if t.anchor == nil {
		return false
	}
	current := t.anchor.Master
	if r.Master == current {
		// A sentinel that has just started may not know the replicas yet.
		return s.addr == t.anchor.Sentinel || len(r.Replicas) >= len(t.anchor.Replicas)
	}
	return sameDeployment(t.anchor, r) &&
		(r.Master.Epoch > current.Epoch || r.Master.Epoch == current.Epoch && s.last != nil && s.last.Master == current)
}

func (t *Tracker) seedMajority(g Group) bool { return 2*g.votes(t.seeds) > len(t.seeds) }

// start chooses the deployment, once the outstanding replies cannot change the result.
func (t *Tracker) start() {
	var g Group
	g, t.tie = Choose(t.seeds, t.responsive(func(*source) bool { return true }))
	if t.seedMajority(g) || !slices.ContainsFunc(t.sources, func(s *source) bool { return s.last == nil && !s.failed }) {
		t.anchor = g.Newest()
	}
}

// reconsider replaces the anchor with a report that does not follow from it, if the sentinels as a whole
// justify that.
func (t *Tracker) reconsider(now time.Time) {
	ours := t.Members()
	others, _ := Choose(t.seeds, t.responsive(func(s *source) bool { return !t.ours(s) }))
	successor := t.successor(ours, others)
	switch {
	case t.relocated(ours, others), !t.established && t.seedMajority(others):
		t.anchor, t.contradictedAt = others.Newest(), time.Time{}
	case successor == nil:
		t.contradictedAt = time.Time{}
	case t.contradictedAt.IsZero():
		t.contradictedAt = now
	case now.Sub(t.contradictedAt) >= resetDelay:
		t.anchor, t.contradictedAt = successor, time.Time{}
	}
}

// relocated reports whether the deployment's own sentinels, recognized by ID, have moved on to servers
// that the anchor does not list.
func (t *Tracker) relocated(ours, others Group) bool {
	moved := others.count(func(r *Report) bool {
		return r.ID != "" && (t.anchor.lists(r) || slices.ContainsFunc(t.sources, func(s *source) bool { return s.memberID == r.ID }))
	})
	if moved <= ours.size() {
		return false
	}
	_, known := t.Count()
	epoch, current := others.Newest().Master.Epoch, t.anchor.Master.Epoch
	return epoch > current || epoch == current && 2*moved > known
}

// successor returns the report that replaces the anchor if the current state lasts for resetDelay, or nil.
func (t *Tracker) successor(ours, others Group) *Report {
	members, known := t.Count()
	confirmed := slices.ContainsFunc(ours, func(r *Report) bool { return r.Master == t.anchor.Master })
	serving := slices.ContainsFunc(ours, func(r *Report) bool { return !strings.Contains(r.Field("flags"), "s_down") })
	switch {
	case !confirmed && 2*members > known: // the sentinels have lost their state
		return ours.Newest()
	case !serving && 2*others.size() > known, // the deployment was rebuilt; a leftover sentinel has no live master
		members == 0 && t.seedMajority(others): // it was rebuilt, and only the seeds have kept their addresses
		return others.Newest()
	}
	return nil
}

// updateSources adds the peers of the members, and forgets sentinels that they no longer list.
func (t *Tracker) updateSources(now time.Time) {
	members := t.Members()
	for _, r := range members {
		t.source(r.Sentinel).memberID = r.ID
		for _, p := range r.Peers {
			if peer := t.source(p.Addr); peer != nil {
				peer.listedAt = now
			} else if p.Addr != "" && len(t.sources) < maxSentinels {
				t.sources = append(t.sources, &source{addr: p.Addr, listedAt: now})
			}
		}
	}
	t.sources = slices.DeleteFunc(t.sources, func(s *source) bool {
		if len(members) == 0 || slices.Contains(members, s.last) && s.last.Master == t.anchor.Master {
			s.listedAt = now
		}
		return !slices.Contains(t.seeds, s.addr) && now.Sub(s.listedAt) >= forgetAfter
	})
}

package migration

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
)

// suspect is a key that differed between the two datasets during the scan, and awaits a recheck.
type suspect struct {
	states  [2][]fingerprint // the latest distinct states of each side, newest last
	changed time.Time        // when a new state was last seen
}

const (
	maxStates = 64
	// maxSettlePeriods limits how long a changing key is rechecked, in multiples of
	// VerifyOptions.Settle.
	maxSettlePeriods = 5
	// pollsPerSettle is how often an unchanged key is reread within the duration VerifyOptions.Settle.
	pollsPerSettle = 4
	// burst is how many times a key that keeps changing is reread without a pause.
	burst = 16
)

func (v *verifier) suspect(db int, key string) {
	if v.suspects[db] == nil {
		v.suspects[db] = map[string]*suspect{}
	}
	if v.suspects[db][key] == nil {
		v.suspects[db][key] = &suspect{}
		v.numSuspects++
	}
}

// recheck reads the suspects again until each is decided:
//
//   - equal, if one side shows a state that the other side has shown, since one may lag;
//   - different, if neither side has changed for Settle and replication between them has caught up;
//   - otherwise unverified.
func (v *verifier) recheck(ctx context.Context) error {
	deadline := recheckDeadline{start: time.Now(), allowed: maxSettlePeriods * v.Settle}
	var written map[string]int64 // the replication offsets after a round, by replication id
	var writtenRound time.Time   // when that round began
	for v.numSuspects > 0 {
		if v.CatchUp != nil {
			if err := v.CatchUp(ctx); err != nil {
				return err
			}
		}
		if err := v.refresh(ctx); err != nil {
			return err
		}
		began := time.Now()
		lagging := v.lags(written)
		last := deadline.passed(began, lagging)
		covered := began
		if !v.Static && slices.ContainsFunc(v.servers(), isConnectedReplica) {
			covered = writtenRound
		}
		for _, db := range slices.Sorted(maps.Keys(v.suspects)) {
			for keys := range slices.Chunk(slices.Sorted(maps.Keys(v.suspects[db])), v.limit.batch()) {
				if err := v.poll(ctx, db, keys); err != nil {
					return err
				}
				for _, key := range keys {
					v.decide(db, key, began, covered, lagging, last)
				}
			}
		}
		if v.numSuspects == 0 {
			break
		}
		if !lagging {
			if err := v.refresh(ctx); err != nil {
				return err
			}
			written, writtenRound = v.offsets(), began
		}
		if err := sleep(ctx, v.Settle/pollsPerSettle); err != nil {
			return err
		}
	}
	return nil
}

// recheckDeadline limits the duration of a recheck, but allows a minimum number of rounds however slow
// they are. A replica must reach two successive offsets before a key counts as different, so both
// limits start again when a lagging replica first catches up.
type recheckDeadline struct {
	start             time.Time
	allowed           time.Duration
	rounds            int // completed since start
	lagged, restarted bool
}

// passed records a round that began at now, and reports whether the time is up.
func (d *recheckDeadline) passed(now time.Time, lagging bool) bool {
	if d.lagged && !lagging && !d.restarted {
		d.start, d.rounds, d.restarted = now, 0, true
	}
	passed := now.Sub(d.start) > d.allowed && d.rounds > pollsPerSettle
	d.lagged = lagging
	d.rounds++
	return passed
}

// servers returns the servers of both sides.
func (v *verifier) servers() []*server {
	return slices.Concat(v.sides[0].servers, v.sides[1].servers)
}

func isConnectedReplica(s *server) bool {
	return s.info["master_link_status"] == "up"
}

// offsets returns the highest offset for each replication ID.
func (v *verifier) offsets() map[string]int64 {
	highest := map[string]int64{}
	for _, s := range v.servers() {
		id := s.info["master_replid"]
		highest[id] = max(highest[id], info.Int(s.info["master_repl_offset"], 0))
	}
	return highest
}

// lags reports whether a connected replica is behind the offsets in written, which is keyed by
// replication ID.
func (v *verifier) lags(written map[string]int64) bool {
	return slices.ContainsFunc(v.servers(), func(s *server) bool {
		return isConnectedReplica(s) && info.Int(s.info["master_repl_offset"], 0) < written[s.info["master_replid"]]
	})
}

// poll rereads keys that differed between the two datasets, and drops those that now match from
// v.suspects.
func (v *verifier) poll(ctx context.Context, db int, keys []string) error {
	for i := 0; i < burst && len(keys) > 0; i++ {
		if err := v.limit.wait(ctx, len(keys)); err != nil {
			return err
		}
		var now [2][]fingerprint
		for j := range v.sides {
			// Alternate which dataset is read first, since either may lag behind the other.
			side := (i + j) % 2
			var err error
			if now[side], err = v.sides[side].read(ctx, db, keys, true, v.limit); err != nil {
				return err
			}
		}
		var changing []string
		for j, key := range keys {
			s, a, b := v.suspects[db][key], now[0][j], now[1][j]
			changed := s.observe(a, b)
			if v.matches(s, a, b) {
				v.clear(db, key)
			} else if changed {
				changing = append(changing, key)
			}
		}
		keys = changing
	}
	return nil
}

// observe records the states of both sides, and reports whether one has changed.
func (s *suspect) observe(a, b fingerprint) (changed bool) {
	for side, f := range []fingerprint{a, b} {
		states := s.states[side]
		if n := len(states); n == 0 || !sameState(states[n-1], f) {
			changed = changed || n > 0
			s.states[side], s.changed = append(states[max(n+1-maxStates, 0):], f), time.Now()
		}
	}
	return changed
}

// sameState reports whether two fingerprints of a key are equal, tolerating the jitter of an expiry
// time computed from PTTL.
func sameState(a, b fingerprint) bool {
	const jitterMs = 50
	if max(a.expires-b.expires, b.expires-a.expires) <= jitterMs {
		a.expires = b.expires
	}
	return a == b
}

// matches reports whether a key counts as equal in both datasets: its current fingerprints a and b
// match, or both sides pass through the same states with a lag. A side that has not changed may be
// stuck, so it must match the other side's current state.
func (v *verifier) matches(s *suspect, a, b fingerprint) bool {
	if v.difference(a, b) == "" {
		return true
	}
	equals := func(f fingerprint) func(fingerprint) bool {
		return func(other fingerprint) bool { return v.difference(f, other) == "" }
	}
	return len(s.states[1]) > 1 && slices.ContainsFunc(s.states[0], equals(b)) ||
		len(s.states[0]) > 1 && slices.ContainsFunc(s.states[1], equals(a))
}

func (v *verifier) clear(db int, key string) {
	delete(v.suspects[db], key)
	v.numSuspects--
}

// decide records a mismatched key as different or unverified, once it has been unchanged for Settle
// with no replica lagging, or in the last recheck round.
//
// The check for lag covers the changes seen before covered. A replica's lag is measured against the
// offsets after an earlier round, so the key must have been unchanged in that round too. Otherwise a
// key that is created and deleted between two reads of the master, and that the replica still has,
// would count as different.
func (v *verifier) decide(db int, key string, began, covered time.Time, lagging, last bool) {
	s := v.suspects[db][key]
	if s == nil {
		return
	}
	a, b := s.states[0][len(s.states[0])-1], s.states[1][len(s.states[1])-1]
	reason, settled := v.difference(a, b), began.Sub(s.changed) >= v.Settle
	// A key that was always missing on one side counts as different, even if it keeps changing on the
	// other.
	absent := func(side int) bool {
		return len(s.states[side]) == 1 && s.states[side][0].kind == missing
	}
	count, list := &v.result.Unverified, &v.result.UnverifiedKeys
	switch {
	case v.Static && len(s.states[0]) > 1 && a.failure+b.failure == "" && (last || settled || len(s.states[0]) > burst):
		reason, count, list = "a client is still writing it", &v.result.Different, &v.result.Differences
	case !last && (!settled || lagging || s.changed.After(covered)):
		return
	case a.failure != "" || b.failure != "":
		v.result.Unreadable++
		switch code, _, _ := strings.Cut(cmp.Or(a.failure, b.failure), " "); code {
		case "CLUSTERDOWN", "MOVED", "ASK", "TRYAGAIN", "LOADING", "MASTERDOWN", "BUSY":
			v.result.Outage = reason
		}
	case lagging:
		reason += ", but the replica is lagging"
	case !settled && !absent(0) && !absent(1):
		reason = "kept changing, and never matched between A and B"
	case reason == differentValue && a.opaque:
		reason = "type " + a.kind + " is compared by its DUMP payloads, which differ"
	default:
		count, list = &v.result.Different, &v.result.Differences
	}
	v.note(count, list, db, key, reason)
	v.clear(db, key)
}

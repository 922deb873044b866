package judge

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
)

// The names of violations by a point-in-time restore.
const (
	FutureWrite    = "restore-future-write"
	MissingWrite   = "restore-missing-write"
	Hole           = "restore-hole"
	DiscardedWrite = "restore-discarded-write"
	EarlyTime      = "restore-early-time"
	WrongValue     = "restore-wrong-value"
)

const (
	// RecoveryPoint is how far a restore may trail the time that it reports.
	RecoveryPoint = 2 * time.Second
	// maxPause is how far the reported time may precede the requested one. A longer interruption of the
	// stream must be listed as a gap.
	maxPause = 15 * time.Second
)

// ValueParts returns the two parts of a key's value. A transaction appends them one by one, so the value
// shows whether it was applied in part, or twice.
func ValueParts(key int) []string { return []string{strconv.Itoa(key), ";"} }

// Value returns the value of a key that was written exactly once.
func Value(key int) string { return strings.Join(ValueParts(key), "") }

// An Attempt is the write of a unique key, acknowledged or not.
type Attempt struct {
	Sent, Acked time.Time // Acked is zero without an acknowledgment
	Server      string
	Connection  int64 // identifies the connection that acknowledged it; 0 if unknown
}

func (a Attempt) ackedBefore(t time.Time) bool { return !a.Acked.IsZero() && a.Acked.Before(t) }

// A Checkpoint holds the masters' keys after a round, when all servers agreed and no client was writing.
type Checkpoint struct {
	FirstFault time.Time // of the round; zero if unknown
	At         time.Time
	Keys       Set
}

// A Timeline is the history of a whole run.
type Timeline struct {
	NoLoss, Sharded bool
	Attempts        map[int]Attempt // by key
	Checkpoints     []Checkpoint    // oldest first; not empty
}

// A Restore is the outcome of `vedette restore --at`.
type Restore struct {
	At        time.Time // as requested
	AsOf      time.Time // as reported
	Abandoned bool      // as reported
	Values    map[int]string
}

// restoreCheck is a restore with the checkpoints on either side of it.
type restoreCheck struct {
	*Timeline
	Restore
	previous, next Checkpoint
	keys           []int // of all attempts, ascending
}

// CheckRestore returns the violations of a restore, at most one for each invariant.
func (t *Timeline) CheckRestore(r Restore) (violations []Violation) {
	c := restoreCheck{Timeline: t, Restore: r, keys: slices.Sorted(maps.Keys(t.Attempts))}
	for _, c.next = range t.Checkpoints {
		if c.next.At.After(r.At) {
			break
		}
		c.previous = c.next
	}
	for _, v := range []Violation{
		{FutureWrite, c.futureWrite()},
		{EarlyTime, c.earlyTime()},
		{MissingWrite, c.missingWrite()},
		{Hole, c.hole()},
		{DiscardedWrite, c.discardedWrite()},
		{WrongValue, c.wrongValue()},
	} {
		if v.Detail != "" {
			v.Detail = fmt.Sprintf("restore to %s (as of %s, abandoned: %t): %s", r.At.Format(TimeFormat), r.AsOf.Format(TimeFormat), r.Abandoned, v.Detail)
			violations = append(violations, v)
		}
	}
	return violations
}

func (c *restoreCheck) has(key int) bool {
	_, ok := c.Values[key]
	return ok
}

// survives reports whether the round in which the restore lies has kept key.
func (c *restoreCheck) survives(key int) bool { return c.next.Keys.Has(key) }

// describe returns "" if no attempt matches.
func (c *restoreCheck) describe(what string, match func(key int, a Attempt) bool) string {
	keys := slices.DeleteFunc(slices.Clone(c.keys), func(key int) bool { return !match(key, c.Attempts[key]) })
	if len(keys) == 0 {
		return ""
	}
	a := c.Attempts[keys[0]]
	return fmt.Sprintf("%d writes %s, first key %d (sent to %s at %s, %.3fs before the reported time)",
		len(keys), what, keys[0], a.Server, a.Sent.Format(TimeFormat), c.AsOf.Sub(a.Sent).Seconds())
}

func (c *restoreCheck) futureWrite() string {
	if c.AsOf.After(c.At) {
		return "the reported time is after the requested one"
	}
	return c.describe("are from after the requested time", func(key int, a Attempt) bool { return c.has(key) && a.Sent.After(c.At) })
}

func (c *restoreCheck) earlyTime() string {
	if c.At.Sub(c.AsOf) > maxPause {
		return fmt.Sprintf("the reported time is more than %v before the requested one", maxPause)
	}
	return ""
}

func (c *restoreCheck) missingWrite() string {
	deposed := c.deposedMasters()
	return c.describe("are missing", func(key int, a Attempt) bool {
		switch {
		case c.has(key) || !a.ackedBefore(c.AsOf.Add(-RecoveryPoint)):
			return false
		case len(deposed) > 0 && !deposed[a.Server] && a.Acked.After(c.next.FirstFault):
			return false // another master acknowledged it while the restored branch continued
		case c.NoLoss || c.survives(key):
			return true
		}
		// The write was lost, but not before the first fault of the round that lost it.
		return c.At.Before(c.next.FirstFault) && (c.previous.Keys.Has(key) || a.Sent.After(c.previous.At))
	})
}

// deposedMasters returns the servers whose discarded writes the restore holds and reports as abandoned.
func (c *restoreCheck) deposedMasters() map[string]bool {
	servers := map[string]bool{}
	for key := range c.Values {
		if a, ok := c.Attempts[key]; ok && c.Abandoned && !c.survives(key) && a.Sent.After(c.previous.At) {
			servers[a.Server] = true
		}
	}
	return servers
}

// hole finds writes that are missing although they precede a restored one in the same replication stream.
// That order is known for the writes of one connection, and for the surviving writes of one shard.
func (c *restoreCheck) hole() string {
	shard := func(a Attempt) string {
		if c.Sharded {
			return a.Server
		}
		return ""
	}
	lastOfConnection, lastOfShard := map[int64]time.Time{}, map[string]time.Time{}
	for key := range c.Values {
		a := c.Attempts[key]
		if a.Connection != 0 && a.Sent.After(lastOfConnection[a.Connection]) {
			lastOfConnection[a.Connection] = a.Sent
		}
		if c.survives(key) && a.Sent.After(lastOfShard[shard(a)]) {
			lastOfShard[shard(a)] = a.Sent
		}
	}
	return c.describe("are missing before a restored one", func(key int, a Attempt) bool {
		// In a cluster, a key may have been migrated to a shard that then lost it.
		return !c.has(key) && (c.survives(key) && a.ackedBefore(lastOfShard[shard(a)]) ||
			(c.survives(key) || !c.Sharded) && a.ackedBefore(lastOfConnection[a.Connection]))
	})
}

func (c *restoreCheck) discardedWrite() string {
	if !c.previous.At.Before(c.AsOf.Add(-RecoveryPoint)) {
		return ""
	}
	return c.describe("had been discarded in an earlier round", func(key int, a Attempt) bool {
		// A rolled-back disk can bring a key back to a master, whose branch is then abandoned.
		return c.has(key) && a.ackedBefore(c.previous.At) && !c.previous.Keys.Has(key) && !c.survives(key) && !c.Abandoned
	})
}

func (c *restoreCheck) wrongValue() string {
	for _, key := range slices.Sorted(maps.Keys(c.Values)) {
		if _, ok := c.Attempts[key]; !ok {
			return fmt.Sprintf("no client wrote key %d", key)
		}
		if c.Values[key] != Value(key) {
			return fmt.Sprintf("key %d is %q, want %q", key, c.Values[key], Value(key))
		}
	}
	return ""
}

// Package hotkeys implements HOTKEYS: it finds the keys whose commands use the most CPU time or
// network bytes, in bounded memory. Nothing here is safe for concurrent use.
//
// Source: https://redis.io/docs/latest/commands/hotkeys/
package hotkeys

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/slot"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/process"
)

const (
	maxCounters = 4096 // keys tracked per metric
	maxKeyBytes = 1024 // longer keys are truncated
)

// counters sums a metric by key. When full, it evicts the half with the smallest sums, so each sum is a
// lower bound, exact if the key was never evicted. A nil map ignores additions.
type counters map[string]int64

func (m counters) add(key []byte, n int64) {
	if m == nil {
		return
	}
	name := resp.Shorten(key, maxKeyBytes)
	if _, known := m[name]; !known && len(m) == maxCounters {
		for _, cold := range m.ranked()[maxCounters/2:] {
			delete(m, cold)
		}
	}
	m[name] += n
}

// ranked returns the keys in descending order of their sums.
func (m counters) ranked() []string {
	return slices.SortedFunc(maps.Keys(m), func(a, b string) int {
		if m[a] != m[b] {
			return cmp.Compare(m[b], m[a])
		}
		return cmp.Compare(a, b)
	})
}

// totals accumulates CPU time and network bytes across commands.
type totals struct {
	cpu   time.Duration
	bytes int64
}

func (t *totals) add(took time.Duration, bytes int64) { t.cpu, t.bytes = t.cpu+took, t.bytes+bytes }

// session is one period of hot key tracking, begun by HOTKEYS START.
type session struct {
	options
	began, ended           int64 // Unix ms; ended is 0 while the session is active
	usage                  process.Usage
	all, selected, sampled totals
}

// Tracker holds the current or last HOTKEYS tracking session. The zero value has no session.
type Tracker struct{ s *session }

// Active reports whether commands are being tracked.
func (t *Tracker) Active() bool { return t.s != nil && t.s.ended == 0 }

// Expire stops the session if its duration has passed at now, in Unix ms.
func (t *Tracker) Expire(now int64) {
	if t.Active() && t.s.seconds > 0 && now >= t.s.began+1000*t.s.seconds {
		t.stop(t.s.began + 1000*t.s.seconds)
	}
}

func (t *Tracker) stop(now int64) {
	usage := process.Own()
	t.s.ended = now
	t.s.usage = process.Usage{System: usage.System - t.s.usage.System, User: usage.User - t.s.usage.User}
}

// Record accounts for a command in the active session, splitting its cost equally among its keys.
// Scripts and EXEC are skipped because their nested commands are recorded.
func (t *Tracker) Record(now int64, cmd *command.Command, args [][]byte, took time.Duration, bytes int64) {
	if t.Expire(now); !t.Active() || cmd.Script || cmd.Name == "EXEC" {
		return
	}
	s := t.s
	s.all.add(took, bytes)
	keys, _ := cmd.Keys(args)
	if len(keys) == 0 || s.slots != nil && !s.slots[slot.Of(args[keys[0].Pos])] {
		return
	}
	if s.selected.add(took, bytes); rand.Int64N(s.sample) != 0 {
		return
	}
	s.sampled.add(took, bytes)
	for _, key := range keys {
		s.byCPU.add(args[key.Pos], int64(took)/int64(len(keys)))
		s.byBytes.add(args[key.Pos], bytes/int64(len(keys)))
	}
}

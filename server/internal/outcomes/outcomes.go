// Package outcomes notices from the results of commands that applications have stopped working, although the
// server refuses nothing: most calls of a command fail, or lookups have begun to miss.
package outcomes

import (
	"fmt"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/signals"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/internal/traffic"
)

// Failures finds the commands of which most calls get an application error, such as WRONGTYPE, or fail without an
// error reply. It has an entry from a command's first error until a period in which it mostly succeeds. The zero
// value is ready for use.
type Failures struct {
	failing     map[*command.Command]*failingCommand
	scriptLoads uint64
}

// Error counts an error that the arguments or the data of a command caused. client describes its sender.
func (t *Failures) Error(cmd *command.Command, client func() info.Example, err *resp.Error, fromScript bool) {
	if f := t.count(cmd, client); f != nil {
		f.noScript = !fromScript && err.Prefix() == "NOSCRIPT"
		f.example.Text, f.undefined = signals.DescribeApplicationError(cmd.Full, err, fromScript)
	}
}

// Silent counts a call that has failed without an error reply.
func (t *Failures) Silent(cmd *command.Command, client func() info.Example, text string) {
	if f := t.count(cmd, client); f != nil {
		f.example.Text = text
	}
}

// count counts a failed call. For the first of a period, it returns the entry, whose example needs a text.
func (t *Failures) count(cmd *command.Command, client func() info.Example) *failingCommand {
	f := t.failing[cmd]
	if f == nil {
		if t.failing == nil {
			t.failing = map[*command.Command]*failingCommand{}
		}
		f = &failingCommand{}
		t.failing[cmd] = f
	}
	if f.failed++; f.failed > 1 {
		return nil
	}
	f.example = client()
	f.example.Command = cmd.Full
	return f
}

type failingCommand struct {
	judged      bool   // false in the first period, whose earlier calls were not counted
	callsBefore uint64 // when this period began
	failed      uint64 // in this period
	example     info.Example
	noScript    bool // the example is NOSCRIPT
	undefined   bool // the example names a script, function, index or consumer group that does not exist
}

// Rotate ends a period. A failing command is only a hint, unless it needs something that an operator
// may have removed.
func (t *Failures) Rotate(to *signals.Recorder, table *command.Table, afterRemoval bool) {
	if len(t.failing) == 0 {
		return
	}
	reloading := t.loadedScripts(table)
	for cmd, f := range t.failing {
		calls := cmd.Stats.Calls - min(f.callsBefore, cmd.Stats.Calls) // CONFIG RESETSTAT clears them
		switch {
		case !f.judged || calls == 0 || f.noScript && reloading:
		case 2*f.failed <= calls, f.example.Text == info.WatchConflict && 10*f.failed < 9*calls: // retries are normal with WATCH
			delete(t.failing, cmd)
		case f.undefined && afterRemoval:
			to.Record(info.SignalFailingCommand, info.SignalRefusal, f.example)
		case f.example.Text != "":
			to.Record(info.SignalFailingCommand, info.SignalProbe, f.example)
		}
		f.judged, f.callsBefore, f.failed = true, cmd.Stats.Calls, 0
	}
}

// loadedScripts reports whether a client has sent a script's source since the last call.
func (t *Failures) loadedScripts(table *command.Table) bool {
	before := t.scriptLoads
	t.scriptLoads = 0
	table.Each(func(cmd *command.Command) {
		if cmd.Name == "EVAL" || cmd.Name == "EVAL_RO" || cmd.Name == "SCRIPT LOAD" {
			t.scriptLoads += cmd.Stats.Calls
		}
	})
	return t.scriptLoads != before
}

// Misses watches the miss rate after flushes and evictions. The zero value is ready for use.
type Misses struct {
	rate    traffic.MissRate
	removal info.Example // the sender of the latest flush; empty after an eviction
	// The totals at the end of the last period.
	evicted uint64
	lookups command.Lookups
}

// Flushed records that a client has removed keys in bulk.
func (t *Misses) Flushed(by info.Example) {
	t.removal = by
	t.rate.NoteRemoval()
}

// Rotate ends a period. Eviction is the normal work of a cache, unless most lookups miss or the miss rate jumps.
func (t *Misses) Rotate(to *signals.Recorder, lookups command.Lookups, evicted uint64) {
	if lookups.Hits < t.lookups.Hits || lookups.Misses < t.lookups.Misses { // CONFIG RESETSTAT
		t.lookups = command.Lookups{}
	}
	hits, misses := lookups.Hits-t.lookups.Hits, lookups.Misses-t.lookups.Misses
	if evicted > t.evicted {
		t.removal = info.Example{}
		if t.rate.NoteRemoval(); misses > hits {
			to.Record(info.SignalEviction, info.SignalProbe, info.Example{Text: fmt.Sprintf("%d of %d lookups missed", misses, hits+misses)})
		}
	}
	if usual, jumped := t.rate.Rotate(float64(hits), float64(misses)); jumped {
		e := t.removal
		e.Text = fmt.Sprintf("%d %% of lookups miss, up from %.0f %%", 100*misses/(hits+misses), 100*usual)
		to.Record(info.SignalMissRate, info.SignalProbe, e)
	}
	t.evicted, t.lookups = evicted, lookups
}

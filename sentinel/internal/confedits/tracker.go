// Package confedits finds an operator's edits to sentinel.conf at startup, and proposes them to the cluster. It
// neither reads nor writes the file; package config does.
package confedits

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/sentinel/internal/raftnode"
	"github.com/vedette-ha/vedette/sentinel/internal/raftstore"
)

// Config configures a Tracker.
type Config struct {
	File       *failover.Agreed // the state parsed from sentinel.conf
	Acquainted bool             // a sentinel has run with this file before
	Local      *raftstore.Local
	// StartupGrace is how long peers may take to announce their feature levels.
	StartupGrace time.Duration
	RetryDelay   time.Duration
	EditsDone    func() // if non-nil, called when edits have been committed
	RandomHex    func(bytes int) string
	Log          zerolog.Logger
}

// Cluster is what a Tracker needs to replicate its edits.
type Cluster struct {
	Propose func(context.Context, failover.Command) (failover.Result, error)
	State   func() *raftnode.State // nil while Raft is not running
	// DroppedByMajority reports whether a majority of the voters list name in [Tracker.Dropped].
	DroppedByMajority func(name string) bool
	// SupportsReasons reports whether all members know the field failover.Remove.Why.
	SupportsReasons func() bool
	// ServersContradict reports whether the server at agreed is still a master, and the one at inFile is not.
	ServersContradict func(ctx context.Context, name string, agreed, inFile failover.Addr) bool
}

// Tracker holds the edits that were found at startup until they are committed. It is safe for concurrent use.
type Tracker struct {
	cfg             Config
	log             zerolog.Logger
	started         time.Time
	lastReadAtStart [][]string // sentinel.conf directives recorded before this start
	asked           map[string]failover.Asked
	cluster         Cluster // belongs to Run

	mu      sync.Mutex // guards the fields below, which only Run changes; not held during I/O
	edits   []failover.Command
	omitted []omission
}

// New compares the file with the record in the store.
func New(cfg Config) *Tracker {
	t := &Tracker{cfg: cfg, log: cfg.Log, started: time.Now(), lastReadAtStart: cfg.Local.Meta().LastRead}
	t.edits = t.findEdits()
	return t
}

// ReadBefore returns the sentinel.conf directives as last read or written before this start, in the
// format of [DirectivesOf]. It returns nil on the first start.
func (t *Tracker) ReadBefore() [][]string { return t.lastReadAtStart }

// findEdits returns the operator's changes to sentinel.conf since it was last read or written. A file
// that suddenly has no masters is ignored. It was more likely truncated or swapped by accident, and
// must not wipe the state of every sentinel.
func (t *Tracker) findEdits() []failover.Command {
	m, now, at := t.cfg.Local.Meta(), DirectivesOf(t.cfg.File), time.Now()
	if len(now) == 0 && len(m.LastRead) > 0 {
		t.log.Error().Msg("sentinel.conf no longer lists any master: nothing is removed. Use SENTINEL REMOVE to stop monitoring a master")
		return nil
	}
	var edits []failover.Command
	t.asked = requestedSettings(now, m.LastRead == nil)
	if m.LastRead != nil && !sameLines(m.LastRead, now) && !sameLines(m.ReadBefore, now) {
		edits = fileEdits(m.LastRead, now, t.cfg.File, at)
		if !t.cfg.Acquainted && m.Template != nil {
			edits, t.omitted = extractOmissions(changedInTemplate(edits, m.Template, now), now)
		}
		edits = extractNoLossEdits(edits, t.asked)
	}
	edits = append(edits, newerInFile(t.cfg.File, t.cfg.Local.State(), at)...)
	for i := range edits {
		edits[i].ID = t.cfg.RandomHex(12)
	}
	for i := range t.omitted {
		t.omitted[i].reset.ID = t.cfg.RandomHex(12)
	}
	return edits
}

// Asked returns, by master name, the sentinel.conf settings that the failover state machine applies
// instead of this package, such as those of no-loss mode. See [failover.Asked].
func (t *Tracker) Asked() map[string]failover.Asked { return t.asked }

// requestedSettings returns the sentinel.conf settings for the failover state machine to apply.
// Normally these are the settings of no-loss mode. On the first read of a file they are all replicated
// settings, because the cluster may already have other values.
func requestedSettings(lines [][]string, first bool) map[string]failover.Asked {
	asked := map[string]failover.Asked{}
	set := byMaster(lines)
	for _, name := range set.names {
		var a failover.Asked
		for _, d := range set.byName[name] {
			if failover.ConcernsNoLoss(d[0]) || first && !failover.IsScript(d[0]) {
				a.Edits = append(a.Edits, failover.Edit{Option: d[0], Values: d[2:]})
			}
		}
		if len(a.Edits) > 0 {
			asked[name] = a
		}
	}
	return asked
}

// extractNoLossEdits moves the edits of no-loss settings from edits to asked.
func extractNoLossEdits(edits []failover.Command, asked map[string]failover.Asked) []failover.Command {
	return slices.DeleteFunc(edits, func(c failover.Command) bool {
		b, ok := c.Body.(failover.Set)
		if !ok || !failover.ConcernsNoLoss(b.Edits[0].Option) {
			return false
		}
		a, e := asked[b.Name], b.Edits[0]
		a.Edited = append(a.Edited, e.Option)
		if !slices.ContainsFunc(a.Edits, func(x failover.Edit) bool { return x.Option == e.Option }) {
			a.Edits = append(a.Edits, e) // the line was removed: reset to the default
		}
		asked[b.Name] = a
		return true
	})
}

// Edits returns the operator's uncommitted sentinel.conf changes. Config rewrites must preserve them
// until they are committed.
func (t *Tracker) Edits() []failover.Command {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(t.edits)
}

// Run replicates the operator's sentinel.conf changes. Removing a master waits until a
// majority of the sentinels' files omit it. Call Run once. It returns when no edit is left, or ctx is done.
func (t *Tracker) Run(ctx context.Context, cluster Cluster) {
	t.cluster = cluster
	now := DirectivesOf(t.cfg.File)
	edits := t.Edits()
	for i := 0; i < len(edits); i++ {
		c := edits[i]
		if removedMaster(c) != "" {
			continue
		}
		if b, adopts := c.Body.(failover.Adopt); !(adopts && t.cluster.ServersContradict(ctx, b.Name, b.Old, b.Addr)) && !t.proposeEdit(ctx, c) {
			return
		}
		more := t.followUpEdits(c)
		edits = append(edits, more...)
		t.mu.Lock()
		t.edits = append(slices.DeleteFunc(t.edits, func(e failover.Command) bool { return e.ID == c.ID }), more...)
		t.mu.Unlock()
	}
	defer t.awaitRemovals(ctx)
	for _, d := range t.lastReadAtStart { // keep the lines of masters whose removal is still pending
		if len(d) > 1 && slices.ContainsFunc(t.Edits(), func(e failover.Command) bool { return removedMaster(e) == d[1] }) {
			now = append(now, d)
		}
	}
	if len(now) == 0 && len(t.lastReadAtStart) > 0 {
		return
	}
	if err := t.markFileApplied(now); err != nil && ctx.Err() == nil {
		t.log.Error().Err(err).Msg("cannot save the sentinel.conf directives in the Raft store")
	}
	if len(edits) > 0 {
		t.editsDone()
	}
}

// followUpEdits returns the setting edits for a master that was added to the file but that the cluster
// already monitors. Its monitor line has no effect then, but its other lines still apply.
func (t *Tracker) followUpEdits(c failover.Command) []failover.Command {
	b, ok := c.Body.(failover.Monitor)
	if !ok {
		return nil
	}
	state := t.cluster.State()
	if state == nil {
		return nil
	}
	known := state.Clone().Master(b.Name)
	if known == nil {
		return nil
	}
	edits := differingSettings(known, failover.Master{Name: b.Name, Settings: b.Settings}, c.At)
	for i := range edits {
		edits[i].ID = t.cfg.RandomHex(12)
	}
	return edits
}

func (t *Tracker) editsDone() {
	if t.cfg.EditsDone != nil {
		t.cfg.EditsDone()
	}
}

// markFileApplied records that the edits in the file read at startup have been applied.
func (t *Tracker) markFileApplied(now [][]string) error {
	return t.updateDirectives(func(m *raftstore.Meta) {
		if !t.cfg.Acquainted {
			m.Template = now
		} else if m.Template == nil {
			// Template should hold the file as the operator wrote it, but a sentinel has already
			// rewritten this file. Keep only the monitor lines, because any setting may come from
			// SENTINEL SET.
			m.Template = slices.DeleteFunc(slices.Clone(now), func(d []string) bool { return d[0] != "monitor" })
		}
		switch {
		case sameLines(m.LastRead, t.lastReadAtStart):
			m.LastRead, m.ReadBefore = now, nil
		case m.ReadBefore != nil: // no rewrite has succeeded since startup
			m.ReadBefore = now
		}
	})
}

// SaveDirectives records the directives about to be written to sentinel.conf, as returned by
// [DirectivesOf]. Call it before a rewrite, and FileWritten after a successful one.
func (t *Tracker) SaveDirectives(lines [][]string) error {
	return t.updateDirectives(func(m *raftstore.Meta) {
		if sameLines(m.LastRead, lines) {
			return
		}
		// ReadBefore holds the file's directives from before a rewrite. If it is already set, the
		// previous rewrite failed and the file still has those directives.
		if m.ReadBefore == nil {
			if m.ReadBefore = m.LastRead; m.ReadBefore == nil {
				m.ReadBefore = DirectivesOf(t.cfg.File)
			}
		}
		m.LastRead = lines
	})
}

// FileWritten records that sentinel.conf was rewritten. From now on, restoring its previous contents
// counts as an edit.
func (t *Tracker) FileWritten() error {
	return t.updateDirectives(func(m *raftstore.Meta) { m.ReadBefore = nil })
}

// updateDirectives applies edit to the store's records of sentinel.conf (LastRead, ReadBefore and
// Template), and persists them if they changed.
func (t *Tracker) updateDirectives(edit func(m *raftstore.Meta)) error {
	if !t.cfg.Local.Lock() {
		return raftstore.ErrStopping
	}
	defer t.cfg.Local.Unlock()
	old := t.cfg.Local.Meta()
	next := *old
	if edit(&next); sameLines(old.LastRead, next.LastRead) && sameLines(old.ReadBefore, next.ReadBefore) &&
		sameLines(old.Template, next.Template) {
		return nil
	}
	return t.cfg.Local.Update(func(m *raftstore.Meta) error {
		m.LastRead, m.ReadBefore, m.Template = next.LastRead, next.ReadBefore, next.Template
		return nil
	})
}

func sameLines(a, b [][]string) bool {
	return slices.EqualFunc(a, b, func(x, y []string) bool { return slices.Equal(x, y) })
}

// proposeEdit retries the proposal until it gets a result. It returns false if ctx is done or the
// sentinel is stopping.
func (t *Tracker) proposeEdit(ctx context.Context, c failover.Command) bool {
	for {
		r, err := t.cluster.Propose(ctx, c)
		switch {
		case err == nil && r.OK():
			t.log.Info().Str("change", c.Kind()).Str("master", c.Master()).Str("line", configLine(c)).Msg("sentinel.conf was edited: the change applies to all sentinels")
			return true
		case err == nil && r.Reason == failover.TooNew && t.justStarted():
		case err == nil:
			t.log.Warn().Str("change", c.Kind()).Str("master", c.Master()).Str("line", configLine(c)).Str("reason", strings.TrimSpace(string(r.Reason)+" "+r.Text)).
				Msg("sentinel.conf was edited, but the change cannot be applied")
			return true
		case ctx.Err() != nil || errors.Is(err, raftstore.ErrStopping):
			return false
		}
		select {
		case <-time.After(t.cfg.RetryDelay):
		case <-ctx.Done():
			return false
		}
	}
}

// justStarted reports whether peers may have had no time to announce which Raft log format they support.
func (t *Tracker) justStarted() bool { return time.Since(t.started) < t.cfg.StartupGrace }

// configLine returns the sentinel.conf line that corresponds to an edit, with passwords masked, or ""
// if there is none.
func configLine(c failover.Command) string {
	if b, ok := c.Body.(failover.Monitor); ok {
		return fmt.Sprintf("sentinel monitor %s %s %d %d", b.Name, b.Addr.Host, b.Addr.Port, b.Settings.Quorum)
	}
	b, ok := c.Body.(failover.Set)
	if !ok {
		return ""
	}
	e := b.Edits[0]
	if e.Option == "auth-pass" {
		return "sentinel auth-pass " + b.Name + " ******"
	}
	return "sentinel " + e.Option + " " + b.Name + " " + strings.Join(e.Values, " ")
}

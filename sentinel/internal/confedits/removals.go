package confedits

import (
	"context"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/failover"
)

// A monitor line may be missing from one sentinel.conf by accident. The sentinel therefore keeps
// monitoring the master and only reports the missing line in its handshakes. The master is removed once
// a majority of the files omit it.

// maxDropped limits how many masters and settings a handshake reports as removed from sentinel.conf.
const maxDropped = 256

// removedMaster returns the name of the master that c removes, or "".
func removedMaster(c failover.Command) string {
	if b, ok := c.Body.(failover.Remove); ok {
		return b.Name
	}
	return ""
}

// Dropped returns the masters and settings that were removed from the local sentinel.conf.
func (t *Tracker) Dropped() (names []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, c := range t.edits {
		if name := removedMaster(c); name != "" && len(names) < maxDropped {
			names = append(names, name)
		}
	}
	for _, o := range t.omitted[:min(len(t.omitted), maxDropped-len(names))] {
		names = append(names, o.key())
	}
	return names
}

// Removals reports whether every edit is the removal of a master.
func Removals(edits []failover.Command) bool {
	return !slices.ContainsFunc(edits, func(c failover.Command) bool { return removedMaster(c) == "" })
}

// monitored reports whether the master is in the replicated state. While the Raft log is being
// replayed, that state is incomplete, so it returns true.
func (t *Tracker) monitored(name string) bool {
	state := t.cluster.State()
	if state == nil {
		return t.cfg.Local.State().Master(name) != nil
	}
	return !state.Released() || state.HasMaster(name)
}

// awaitRemovals removes each master missing from the local sentinel.conf once a majority of the files
// omit it. It also stops waiting for a master that is removed by other means.
func (t *Tracker) awaitRemovals(ctx context.Context) {
	for _, c := range t.Edits() {
		t.log.Warn().Str("master", removedMaster(c)).Msg("sentinel.conf no longer has a monitor line for this master: it is " +
			"monitored until a majority of the sentinels' files omit the line, or SENTINEL REMOVE removes it")
	}
	for _, o := range t.omitted {
		t.log.Warn().Str("master", o.line[1]).Str("setting", o.line[0]).Msg("a setting was removed from sentinel.conf: " +
			"it stays in effect until a majority of the sentinels start without it, or SENTINEL SET changes it")
	}
	for {
		for _, c := range t.Edits() {
			name := removedMaster(c)
			if t.monitored(name) {
				if !t.cluster.DroppedByMajority(name) || t.justStarted() && !t.cluster.SupportsReasons() {
					continue
				}
				remove := failover.Remove{Name: name, Now: true}
				if t.cluster.SupportsReasons() {
					remove.Why = "no monitor line in most sentinels' files"
				}
				c.Body = remove
				if !t.proposeEdit(ctx, c) {
					return
				}
			}
			t.mu.Lock()
			t.edits = slices.DeleteFunc(t.edits, func(e failover.Command) bool { return removedMaster(e) == name })
			t.mu.Unlock()
			t.editsDone()
		}
		if !t.resetOmitted(ctx) && len(t.Edits()) == 0 {
			return
		}
		select {
		case <-time.After(t.cfg.RetryDelay):
		case <-ctx.Done():
			return
		}
	}
}

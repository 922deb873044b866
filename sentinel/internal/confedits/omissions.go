package confedits

import (
	"context"
	"slices"

	"github.com/vedette-ha/vedette/failover"
)

// A truncated sentinel.conf looks like one from which the operator removed settings. A missing setting
// therefore returns to its default only when the files of a majority of the sentinels lack it. The same
// rule applies to a missing monitor line.

// omission is a setting whose line has disappeared from the sentinel.conf that the operator deploys.
type omission struct {
	line  []string // the removed directive, in the format of DirectivesOf
	reset failover.Command
}

// key identifies the setting in handshake.Dropped. It cannot collide with a master name, which never
// contains a space.
func (o omission) key() string { return o.line[1] + " " + o.line[0] }

// extractOmissions separates the edits caused by a missing directive from the rest.
func extractOmissions(edits []failover.Command, directives [][]string) (rest []failover.Command, omitted []omission) {
	file := byMaster(directives)
	for _, c := range edits {
		if b, ok := c.Body.(failover.Set); ok {
			line := append([]string{b.Edits[0].Option, b.Name}, b.Edits[0].Values...)
			if !slices.ContainsFunc(file.byName[b.Name], sameOption(line)) {
				omitted = append(omitted, omission{line, c})
				continue
			}
		}
		rest = append(rest, c)
	}
	return rest, omitted
}

// resetOmitted resets the settings that a majority of the config files omit, and reports whether any
// are still pending. It runs on the Run goroutine.
func (t *Tracker) resetOmitted(ctx context.Context) (waiting bool) {
	state := t.cluster.State()
	if len(t.omitted) == 0 || state != nil && !state.Released() {
		return len(t.omitted) > 0
	}
	current := t.cfg.Local.State()
	if state != nil {
		current = state.Clone()
	}
	agreed := byMaster(DirectivesOf(current))
	rest := slices.DeleteFunc(slices.Clone(t.omitted), func(o omission) bool {
		return !slices.ContainsFunc(agreed.byName[o.line[1]], sameOption(o.line)) || t.cluster.DroppedByMajority(o.key()) && t.proposeEdit(ctx, o.reset)
	})
	t.mu.Lock()
	defer t.mu.Unlock()
	t.omitted = rest
	return len(rest) > 0
}

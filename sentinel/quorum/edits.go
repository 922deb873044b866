package quorum

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/failover"
)

// findEdits is what an operator changed in the file since we read or wrote it last. A
// file that is empty all of a sudden was truncated or mixed up more likely than emptied:
// one such file must not make all sentinels forget everything.
func (q *Quorum) findEdits() []failover.Command {
	m, now, at := q.readMeta(), DirectivesOf(q.cfg.Initial), time.Now()
	if len(now) == 0 && len(m.LastRead) > 0 {
		q.log.Error().Msg("sentinel.conf names no master any more: nothing is removed, SENTINEL REMOVE does that")
		return nil
	}
	var edits []failover.Command
	q.asked = askedOf(now, m.LastRead == nil)
	if m.LastRead != nil && !sameLines(m.LastRead, now) && !sameLines(m.ReadBefore, now) {
		edits = fileEdits(m.LastRead, now, q.cfg.Initial, at)
		if !q.cfg.Acquainted && m.Template != nil {
			edits, q.omitted = takeOmissions(changedInTemplate(edits, m.Template, now), now)
		}
		edits = takeNoLoss(edits, q.asked)
	}
	edits = append(edits, newerInFile(q.cfg.Initial, q.localState(), at)...)
	for i := range edits {
		edits[i].ID = q.random(12)
	}
	for i := range q.omitted {
		q.omitted[i].reset.ID = q.random(12)
	}
	return edits
}

// Asked is what sentinel.conf says of each master that the failover machine has to look after:
// see [failover.Asked].
func (q *Quorum) Asked() map[string]failover.Asked { return q.asked }

// askedOf is what a file says of no-loss operation. Of a file that is read for the first time it
// is all that the others may have decided otherwise.
func askedOf(lines [][]string, first bool) map[string]failover.Asked {
	asked := map[string]failover.Asked{}
	set := byMaster(lines)
	for _, name := range set.names {
		var a failover.Asked
		for _, d := range set.of[name] {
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

// takeNoLoss moves the edits about no-loss operation from edits to asked.
func takeNoLoss(edits []failover.Command, asked map[string]failover.Asked) []failover.Command {
	return slices.DeleteFunc(edits, func(c failover.Command) bool {
		b, ok := c.Body.(failover.Set)
		if !ok || !failover.ConcernsNoLoss(b.Edits[0].Option) {
			return false
		}
		a, e := asked[b.Name], b.Edits[0]
		a.Edited = append(a.Edited, e.Option)
		if !slices.ContainsFunc(a.Edits, func(x failover.Edit) bool { return x.Option == e.Option }) {
			a.Edits = append(a.Edits, e) // back at its default
		}
		asked[b.Name] = a
		return true
	})
}

// Edits returns the operator's changes that are not agreed on yet. Until there is a majority to
// agree on them, the file must keep them.
func (q *Quorum) Edits() []failover.Command {
	q.mu.Lock()
	defer q.mu.Unlock()
	return slices.Clone(q.edits)
}

// proposeEdits makes the operator's changes a change for all. Masters to be removed
// wait for the other files.
func (q *Quorum) proposeEdits(ctx context.Context) {
	now := DirectivesOf(q.cfg.Initial)
	edits := q.Edits()
	for i := 0; i < len(edits); i++ {
		c := edits[i]
		if removal(c) != "" {
			continue
		}
		if b, adopts := c.Body.(failover.Adopt); !(adopts && q.refuted(ctx, b.Name, b.Old, b.Addr)) && !q.proposeEdit(ctx, c) {
			return
		}
		more := q.furtherEdits(c)
		edits = append(edits, more...)
		q.mu.Lock()
		q.edits = append(slices.DeleteFunc(q.edits, func(e failover.Command) bool { return e.ID == c.ID }), more...)
		q.mu.Unlock()
	}
	defer q.awaitRemovals(ctx)
	for _, d := range q.foundRead { // those are not followed yet
		if len(d) > 1 && slices.ContainsFunc(q.Edits(), func(e failover.Command) bool { return removal(e) == d[1] }) {
			now = append(now, d)
		}
	}
	if len(now) == 0 && len(q.foundRead) > 0 {
		return
	}
	if err := q.fileFollowed(now); err != nil && ctx.Err() == nil {
		q.log.Error().Err(err).Msg("the directives of sentinel.conf cannot be stored")
	}
	if len(edits) > 0 {
		q.editsDone()
	}
}

// furtherEdits are the settings in the file of a master that the others knew before it was added
// here: its line of monitor changes nothing then, and the other lines count all the same.
func (q *Quorum) furtherEdits(c failover.Command) []failover.Command {
	b, ok := c.Body.(failover.Monitor)
	if !ok {
		return nil
	}
	_, state := q.cluster()
	if state == nil {
		return nil
	}
	known := state.clone().Master(b.Name)
	if known == nil {
		return nil
	}
	edits := settingsBeside(known, failover.Master{Name: b.Name, Settings: b.Settings}, c.At)
	for i := range edits {
		edits[i].ID = q.random(12)
	}
	return edits
}

func (q *Quorum) editsDone() {
	if q.cfg.EditsDone != nil {
		q.cfg.EditsDone()
	}
}

// fileFollowed remembers that the file we started from has nothing new any more.
func (q *Quorum) fileFollowed(now [][]string) error {
	return q.changeDirectives(func(m *storeMeta) {
		if !q.cfg.Acquainted {
			m.Template = now
		} else if m.Template == nil { // any setting in a rewritten file may come from SENTINEL SET
			m.Template = slices.DeleteFunc(slices.Clone(now), func(d []string) bool { return d[0] != "monitor" })
		}
		switch {
		case sameLines(m.LastRead, q.foundRead):
			m.LastRead, m.ReadBefore = now, nil
		case m.ReadBefore != nil: // it could not be written since
			m.ReadBefore = now
		}
	})
}

// SaveDirectives must be called before sentinel.conf is rewritten, with the
// [DirectivesOf] of what is agreed, and FileWritten when that is done. It also stores new addresses of
// masters: a sentinel starts from its store, and must then name the master that its file names.
func (q *Quorum) SaveDirectives(lines [][]string) error {
	q.keepSwitches()
	return q.changeDirectives(func(m *storeMeta) {
		if sameLines(m.LastRead, lines) {
			return
		}
		if m.ReadBefore == nil { // else no rewrite has succeeded since
			if m.ReadBefore = m.LastRead; m.ReadBefore == nil {
				m.ReadBefore = DirectivesOf(q.cfg.Initial)
			}
		}
		m.LastRead = lines
	})
}

// FileWritten says that sentinel.conf was rewritten: what it was before is an edit again.
func (q *Quorum) FileWritten() error {
	return q.changeDirectives(func(m *storeMeta) { m.ReadBefore = nil })
}

// changeDirectives stores what edit makes of LastRead, ReadBefore and Template, if that is anything.
func (q *Quorum) changeDirectives(edit func(m *storeMeta)) error {
	if !q.lock() {
		return ErrStopping
	}
	defer q.unlock()
	was := q.readMeta()
	next := *was
	if edit(&next); sameLines(was.LastRead, next.LastRead) && sameLines(was.ReadBefore, next.ReadBefore) &&
		sameLines(was.Template, next.Template) {
		return nil
	}
	return q.change(func(m *storeMeta) error {
		m.LastRead, m.ReadBefore, m.Template = next.LastRead, next.ReadBefore, next.Template
		return nil
	})
}

func sameLines(a, b [][]string) bool {
	return slices.EqualFunc(a, b, func(x, y []string) bool { return slices.Equal(x, y) })
}

// proposeEdit proposes until there is a result; false: ctx has ended.
func (q *Quorum) proposeEdit(ctx context.Context, c failover.Command) bool {
	for {
		r, err := q.Propose(ctx, c)
		switch {
		case err == nil && r.OK():
			q.log.Info().Str("change", c.Kind()).Str("master", c.Master()).Str("line", lineOf(c)).Msg("sentinel.conf was edited: all sentinels follow")
			return true
		case err == nil:
			q.log.Warn().Str("change", c.Kind()).Str("master", c.Master()).Str("line", lineOf(c)).Str("reason", strings.TrimSpace(string(r.Reason)+" "+r.Text)).
				Msg("sentinel.conf was edited, but the change cannot be applied")
			return true
		case ctx.Err() != nil || errors.Is(err, ErrStopping):
			return false
		}
		select {
		case <-time.After(q.cfg.HelloPeriod):
		case <-ctx.Done():
			return false
		}
	}
}

// lineOf is the line of sentinel.conf that an edit follows, empty if there is none. It does not
// show passwords.
func lineOf(c failover.Command) string {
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

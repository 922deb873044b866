package apply

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/cli/internal/apply/plan"
	"github.com/vedette-ha/vedette/internal/reference/bundle"
)

// This file stores the record, and stamps the members so that an outdated copy of the directory is recognized.

const (
	// RecordFile is in the directory once a file has been applied. On a member, it holds only the stamp.
	RecordFile   = "applied.json"
	recordFormat = 1
	// teamFormat is that of a record with operators. An older version would change the directory, but not its copies.
	teamFormat = 2
)

func readRecord(d *bundle.Directory) (r plan.Record, err error) {
	text, err := d.OptionalFile(RecordFile)
	if text == nil {
		return r, err
	}
	if err := json.Unmarshal(text, &r); err != nil {
		return r, fmt.Errorf("%s: %w", d.File(RecordFile), err)
	}
	if r.Format > teamFormat {
		return r, fmt.Errorf("a newer version of Vedette has written %s; use that version", d.Path)
	}
	return r, nil
}

func writeRecord(d *bundle.Directory, r plan.Record) error {
	r.Format = recordFormat
	if len(r.Operators) > 0 {
		r.Format = teamFormat
	}
	text, err := json.MarshalIndent(r, "", "  ")
	if old, _ := d.OptionalFile(RecordFile); err != nil || bytes.Equal(old, text) || d.IsNew() {
		return err
	}
	return d.WriteFile(RecordFile, text)
}

// WasApplied reports whether a file has been applied from the directory.
func WasApplied(d *bundle.Directory) bool {
	r, err := readRecord(d)
	return err != nil || r.Stamp.Generation > 0 || slices.ContainsFunc(r.Placed, func(on plan.Placement) bool { return on.Role != plan.Member })
}

// RequireBundles makes the next run install the bundles that another command has just written.
func RequireBundles(d *bundle.Directory) error {
	r, err := readRecord(d)
	if err != nil {
		return err
	}
	r.Required = d.Spec.Serial
	return writeRecord(d, r)
}

// begin precedes each step. The directory and its copies get a run's stamp before any host does.
func (e *executor) begin(ctx context.Context, step plan.Step) error {
	if !e.result.Changed {
		e.publishRosters(ctx, false)
	}
	defer e.touch(step.Host)
	r := &e.state.Record
	if *r = e.state.Known(e.File); !e.result.Changed {
		e.result.Changed, r.Stamp = true, plan.Stamp{Generation: r.Stamp.Generation + 1, By: e.locks.holder}
	}
	r.Begin(step, e.dir.Spec.Serial)
	if err := e.persist(ctx); err != nil {
		return err
	}
	return e.stampHosts(ctx)
}

func (e *executor) complete(ctx context.Context, step plan.Step) error {
	if !e.Goal.Uninstall { // the hosts keep their data, so the record must keep them
		e.state.Record.Complete(step)
	}
	return e.persist(ctx)
}

// persist writes the record, and lets the other operators continue from it.
func (e *executor) persist(ctx context.Context) error {
	if err := writeRecord(e.dir, e.state.Record); err != nil {
		return err
	}
	return e.shareWithMembers(ctx)
}

func (e *executor) stampHosts(ctx context.Context) error {
	stamp := e.state.Record.Stamp
	text, _ := json.Marshal(stamp) // a number and a string
	for _, member := range e.File.Hosts {
		if h := e.state.Hosts[member.Name]; h.Bundles[plan.Member].Name != "" && h.Stamp != stamp && !e.Goal.Uninstall {
			if err := e.host(member).WriteFile(ctx, bundle.ConfigDir+"/"+RecordFile, text); err != nil {
				return fmt.Errorf("%s: %w", member.Name, err)
			}
			h.Stamp = stamp
			e.state.Hosts[member.Name] = h
		}
	}
	return nil
}

// finishRecord follows the last step, or an empty plan.
func (e *executor) finishRecord(ctx context.Context) error {
	hosts, record := e.dir.Spec.Hosts, e.state.Known(e.File)
	switch {
	case !e.result.Changed:
		return writeRecord(e.dir, record)
	case e.state.Live != nil && e.state.Live.Formed && slices.ContainsFunc(hosts, func(h bundle.Host) bool { return !h.Join }):
		e.dir.Spec.MarkRunning()
		if err := e.dir.Save(time.Now(), false); err != nil {
			return err
		}
	}
	return cmp.Or(writeRecord(e.dir, record), e.stampHosts(ctx))
}

// catchUp makes an outdated directory the current one, which takes new bundles.
func (e *executor) catchUp() {
	s := &e.state
	if serial, _ := s.NewestBundle(); serial > s.Spec.Serial {
		e.dir.Spec.Serial, s.Spec.Serial, s.Record.Unsaved = serial, serial, true
	}
	for _, h := range s.Hosts {
		if h.Stamp.Supersedes(s.Record.Stamp) {
			s.Record.Stamp.Generation, s.Record.Unsaved = h.Stamp.Generation+1, true
		}
	}
	for _, h := range s.Hosts {
		e.copies.Number = max(e.copies.Number, h.Copy)
	}
	s.Copy.Number = e.copies.Number
	e.AcceptOutdated = false // but not a run that comes after this observation
}

package apply

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/cli/internal/apply/plan"
	"github.com/vedette-ha/vedette/cli/internal/manage"
	"github.com/vedette-ha/vedette/cli/internal/ssh"
	"github.com/vedette-ha/vedette/internal/platform/fscheck"
	"github.com/vedette-ha/vedette/internal/reference/bundle"
)

// This file stores the record, and keeps two runs or two copies of the directory apart.

const (
	recordFile   = "applied.json" // in the directory; on a member, it holds only the stamp
	recordFormat = 1
	lockFile     = "/run/vedette-apply.lock"
)

func readRecord(d *bundle.Directory) (r plan.Record, err error) {
	text, err := d.OptionalFile(recordFile)
	if text == nil {
		return r, err
	}
	if err := json.Unmarshal(text, &r); err != nil {
		return r, fmt.Errorf("%s: %w", d.File(recordFile), err)
	}
	if r.Format > recordFormat {
		return r, fmt.Errorf("a newer version of Vedette has written %s; use that version", d.Path)
	}
	return r, nil
}

func writeRecord(d *bundle.Directory, r plan.Record) error {
	r.Format = recordFormat
	text, err := json.MarshalIndent(r, "", "  ")
	if old, _ := d.OptionalFile(recordFile); err != nil || bytes.Equal(old, text) || d.IsNew() {
		return err
	}
	return d.WriteFile(recordFile, text)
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

// beginRecord precedes each step. The directory gets a run's stamp before any host does.
func (e *executor) beginRecord(ctx context.Context, step plan.Step) error {
	r := &e.state.Record
	if *r = e.state.Known(e.File); !e.result.Changed {
		e.result.Changed, r.Stamp = true, plan.Stamp{Generation: r.Stamp.Generation + 1, By: e.locks.holder}
	}
	r.Begin(step, e.dir.Spec.Serial)
	if err := writeRecord(e.dir, *r); err != nil {
		return err
	}
	return e.stampHosts(ctx)
}

func (e *executor) stampHosts(ctx context.Context) error {
	stamp := e.state.Record.Stamp
	text, _ := json.Marshal(stamp) // a number and a string
	for _, member := range e.File.Hosts {
		if h := e.state.Hosts[member.Name]; h.Bundles[plan.Member].Name != "" && h.Stamp != stamp && !e.Uninstall {
			if err := e.script(ctx, member, bytes.NewReader(text), `cat >"$1.new"; mv "$1.new" "$1"`, bundle.ConfigDir+"/"+recordFile); err != nil {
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

// clear makes the next installation a first one.
func (e *executor) clear() error {
	for i := range e.dir.Spec.Hosts {
		e.dir.Spec.Hosts[i].Join = false
	}
	e.dir.Spec.Leaving, e.dir.Spec.Restored = nil, nil
	e.state.Record = plan.Record{Stamp: e.state.Record.Stamp}
	return e.dir.Save(time.Now(), false)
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
	e.AcceptOutdated = false // but not a run that comes after this observation
}

// locks are held on the members, where every operator's run meets them.
type locks struct {
	holder  string
	lost    map[string]chan error // by host; receives why the lock has ended
	cancels []context.CancelFunc
	running sync.WaitGroup
}

func (l *locks) release() {
	for _, cancel := range l.cancels {
		cancel()
	}
	l.running.Wait()
}

// lock locks every member that ssh reaches, and reports whether one was not locked before. All runs use the same
// order, so one of two succeeds.
func (e *executor) lock(ctx context.Context) (acquired bool, err error) {
	l, placed := &e.locks, e.state.Known(e.File).Placed
	if l.lost == nil {
		l.lost = map[string]chan error{}
		l.holder = fmt.Sprintf("%s at %s, from %s (PID %d)", manage.Operator(), time.Now().UTC().Format(time.RFC3339), fscheck.Abs(e.dir.Path), os.Getpid())
	}
	slices.SortFunc(placed, func(a, b plan.Placement) int { return cmp.Compare(a.Name, b.Name) })
	for _, on := range placed {
		if lost, held := l.lost[on.Name]; on.Role != plan.Member || e.state.Hosts[on.Name].Machine == "" || held && len(lost) == 0 {
			continue
		}
		holdCtx, cancel := context.WithCancel(ctx)
		locked, lost := make(chan struct{}), make(chan error, 1)
		l.cancels, l.lost[on.Name], acquired = append(l.cancels, cancel), lost, true
		host := e.sshTo(on.Host)
		l.running.Go(func() { lost <- host.Hold(holdCtx, lockFile, l.holder, sync.OnceFunc(func() { close(locked) })) })
		select {
		case <-locked:
			e.touch(on.Name)
			continue
		case err = <-lost:
		case <-time.After(scriptTimeout):
		}
		if other, ok := errors.AsType[ssh.LockedError](err); ok {
			return false, fmt.Errorf("another vedette apply is changing %s: that of %s. Its lock ends with it", on.Name, other.Holder)
		}
		return false, fmt.Errorf("lock %s: %w", on.Name, cmp.Or(err, errors.New("no reply")))
	}
	return acquired, nil
}

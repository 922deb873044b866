package importer

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/cutover"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/platform/atomicfile"
)

// A forced rollback reopens the source without the target, from a local copy of the record. If it cannot be recorded,
// it leaves a key on the source, so that any later driver closes the target instead of fencing the source again.

// localRecord is the file that keeps the source's original settings outside the target. It contains no secret.
type localRecord struct {
	Master    string   `json:"target_master_name"`
	Sentinels []string `json:"target_sentinels"`
	State     *State   `json:"state"`
}

func (d *Driver) recordPath(id string) string {
	return filepath.Join(d.StateDir, "migration-"+filepath.Base(id)+".json")
}

func readRecord(path string) (r localRecord, err error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return r, err
	}
	if json.Unmarshal(text, &r) != nil || r.State == nil || r.State.Fence == nil || !r.State.Fence.has(r.State.Fence.Master) {
		return r, fmt.Errorf("%s is not the record of a cutover", path)
	}
	return r, nil
}

// Remember saves the fence of s locally, if it has changed. A failure does not stop the migration: containers may have
// no writable directory.
func (d *Driver) Remember(s *State) {
	if s == nil || s.Fence == nil || s.Phase == cutover.RolledBack && !s.Forced {
		return
	}
	path := d.recordPath(s.ID)
	old, err := readRecord(path)
	sentinels := slices.Compact(slices.Sorted(slices.Values(slices.Concat(old.Sentinels, d.Target.Access().Sentinels)))) // commands may name different ones
	if err == nil && (old.State.Forced || !s.Forced && slices.Equal(sentinels, old.Sentinels) && fmt.Sprint(*old.State.Fence) == fmt.Sprint(*s.Fence)) {
		return
	}
	text, err := json.Marshal(localRecord{d.Name, sentinels, &State{ID: s.ID, Phase: cutover.Fencing, Plan: s.Plan,
		Request: Request{Ignore: s.Ignore}, SourceOptions: s.SourceOptions, Fence: s.Fence, Forced: s.Forced}})
	if err = cmp.Or(err, os.MkdirAll(d.StateDir, 0o700)); err == nil {
		err = atomicfile.WriteBytes(path, atomicfile.Options{Perm: 0o600}, text)
	}
	if err == nil {
		d.Log("The source's original settings are saved in %s.", path)
	} else if !d.printedRecord.Swap(true) {
		d.Alert("Warning: cannot save the source's original settings (%v). Keep the next line for vedette migrate rollback --force --record FILE.", err)
		d.Alert("%s", text)
	}
}

// forget deletes the local record of a fence that is no longer needed.
func (d *Driver) forget(id string) { _ = os.Remove(d.recordPath(id)) } // there may be none

// Saved returns the newest local record of a cutover to the target, or nil. Its phase may be out of date.
func (d *Driver) Saved() (s *State) {
	entries, _ := os.ReadDir(d.StateDir) // there may be none
	var newest time.Time
	for _, e := range entries {
		stat, err := e.Info()
		if err != nil || !strings.HasPrefix(e.Name(), "migration-") || stat.ModTime().Before(newest) {
			continue
		}
		r, err := readRecord(filepath.Join(d.StateDir, e.Name()))
		if err == nil && (d.Name == "" || d.Name == r.Master || r.State.TargetShards > 0 && d.Name == clusterOf(r.Master)) &&
			slices.ContainsFunc(r.Sentinels, func(addr string) bool { return slices.Contains(d.Target.Access().Sentinels, addr) }) {
			s, newest = r.State, stat.ModTime()
		}
	}
	return s
}

// forcedKey is the key that tells of a forced rollback.
func (s *State) forcedKey() string { return namePrefix + s.ID + "-rolled-back" }

func hasForcedKey(c *conn, s *State) bool {
	v, _ := c.do("EXISTS", s.forcedKey()) // in a cluster, all shards but one refuse
	return v.Int > 0
}

// wasForced reports whether there is evidence of a forced rollback that s lacks.
func (d *Driver) wasForced(ctx context.Context, s *State) bool {
	if s.Fence == nil || s.Forced {
		return false
	} else if d.forcedHere(s) {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, slowVisit)
	defer cancel()
	var found atomic.Bool
	_ = d.eachServer(ctx, s, nil, func(c *conn) error { found.CompareAndSwap(false, hasForcedKey(c, s)); return nil }) // fenceAgain checks again
	return found.Load()
}

func (d *Driver) forcedHere(s *State) bool {
	r, err := readRecord(d.recordPath(s.ID))
	return err == nil && r.State.Forced
}

// NoteForced adds to s a rollback that was forced from this host while the target was down. s may be nil.
func (d *Driver) NoteForced(s *State) {
	if s != nil && s.Fence != nil && !s.Forced && d.forcedHere(s) {
		_ = markForced(s)
	}
}

// markForced is the transition of a forced rollback.
func markForced(s *State) error {
	if s.Goal != "" && s.Goal != Rollback {
		s.Refusal = "a rollback has been forced"
	}
	s.Phase, s.Goal, s.Forced, s.Diverged, s.PauseMS, s.Due = cutover.RolledBack, Rollback, true, false, 0, time.Time{}
	return nil
}

// Forced is the result of a forced rollback.
type Forced struct {
	Source        string `json:"source"`
	SourceOptions string `json:"source_options,omitempty"`
	// Loss describes what the source may lack.
	Loss         string `json:"loss"`
	TargetClosed bool   `json:"target_closed"`
	Recorded     bool   `json:"recorded"`      // by the target's sentinels
	Key          string `json:"key,omitempty"` // left on the source until it is recorded
	Problem      string `json:"problem,omitempty"`
}

// rejectsLogin reports whether the target has responded, and the credentials or TLS options do not suit it.
func rejectsLogin(err error) bool {
	unreachable, _ := errors.AsType[admin.UnreachableError](err)
	return hasPrefix(err, "NOPERM") || isAccessError(err) || isAccessError(unreachable.Last)
}

// findRecord returns the state for a forced rollback. file may be empty.
func (d *Driver) findRecord(ctx context.Context, file string) (*State, error) {
	s, err := d.loadOrAbsent(ctx)
	if file != "" {
		r, err := readRecord(file)
		if err == nil && s != nil && s.ID != r.State.ID {
			return nil, fmt.Errorf("%s is the record of another migration than the target's", file)
		}
		return r.State, err
	}
	login := err
	if s != nil {
		probing, cancel := context.WithTimeout(ctx, dialTimeout)
		defer cancel()
		_, login = d.TargetClosed(probing)
	}
	switch saved := d.Saved(); {
	case rejectsLogin(login):
		d.Remember(s)
		return nil, fmt.Errorf("the target is running, and would stay writable, because it rejects this command's options: %w. "+
			"Correct them, or pass --record with the migration's file in %s to reopen the source anyway", login, d.StateDir)
	case err != nil && saved == nil:
		return nil, fmt.Errorf("%w. %s has no record of a cutover either. If there was one, use the host that ran it, or pass --record", err, d.StateDir)
	case err != nil:
		return saved, nil
	case s == nil && saved != nil:
		return nil, fmt.Errorf("the target records no migration. If it has lost its state, pass --record %s", d.recordPath(saved.ID))
	case s == nil:
		return nil, ErrNoMigration
	case s.Fence == nil && saved != nil && saved.ID == s.ID: // a sentinel may lag
		return saved, nil
	case s.Fence == nil:
		return nil, errors.New("the source is not fenced, so there is nothing to force")
	}
	return s, nil
}

// describeLoss checks that the source's master can be reopened, and says what it may lack.
func (d *Driver) describeLoss(ctx context.Context, s *State) (loss string, err error) {
	loss = "The source lacks any write that the target acknowledged after the source last followed it."
	if s.NoWayBack != "" {
		loss = "The source lacks any write that the target acknowledged since the cutover."
	}
	master, _ := d.currentMaster(ctx, s)
	err = d.visit(ctx, s, cmp.Or(master, s.Fence.Master), d.Source, func(c *conn) error {
		if f, err := c.census(); f["loading"] == "1" {
			return fmt.Errorf("%s is loading its data: try again", c.addr)
		} else if err == nil {
			loss += fmt.Sprintf(" %s has %d keys.", c.addr, f.keys())
			if seconds := info.Int(f["master_link_down_since_seconds"], -1); seconds >= 0 {
				loss += fmt.Sprintf(" Its replication link has been down for %d s.", seconds)
			}
		}
		return c.all([]any{"CONFIG", "SET", "min-replicas-max-lag", cmp.Or(currentLag(c), fenceLag)})
	})
	return loss, err
}

func currentLag(c *conn) string { value, _ := c.setting("min-replicas-max-lag"); return value }

// ForceRollback reopens the source with the data that it has. It closes the target first, if it can.
func (d *Driver) ForceRollback(ctx context.Context, file string, r Request) (*Forced, error) {
	s, err := d.findRecord(ctx, file)
	if err != nil {
		return nil, err
	} else if _, err := d.CheckIgnored(ctx, s, Request{Ignore: r.Ignore}); err != nil {
		return nil, err
	}
	s.Ignore, d.id, d.target = append(s.Ignore, r.Ignore...), rand.Text(), d.Target.Access().Node
	result := &Forced{Source: s.Source, SourceOptions: s.SourceOptions}
	if result.Loss, err = d.describeLoss(ctx, s); err != nil {
		return nil, cmp.Or(d.CheckAccess(ctx, s, Rollback), err)
	} else if s.MasterName == "" && !s.Cluster() && slices.Contains(s.Ignore, s.Fence.Master) {
		return nil, errNoMaster
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx)) // a signal must not leave both sides closed
	defer cancel()
	s.Forced = true
	d.Remember(s)
	record := func(change func(*State)) bool {
		_, err := d.Update(ctx, func(now *State) error {
			if now.ID != s.ID {
				return ErrNoMigration
			}
			change(now)
			return nil
		})
		return err == nil
	}
	result.Recorded = record(func(now *State) {
		now.Fence, now.Ignore, now.Driver, now.Beat, now.SourceClosed = cmp.Or(now.Fence, s.Fence), s.Ignore, d.id, time.Now(), true
		_ = markForced(now)
	})
	result.TargetClosed = d.closeAnyTarget(ctx, s)
	open, left := d.forceOpen(ctx, s, result)
	if left != nil {
		result.Problem = left.Error()
	}
	complete := open && left == nil && result.TargetClosed
	if result.Recorded && record(func(now *State) {
		if now.Driver, now.SourceClosed = "", !open; complete {
			now.Goal = ""
		}
	}) && complete {
		d.forget(s.ID)
	}
	if !open {
		return nil, cmp.Or(left, errNoMaster)
	}
	return result, nil
}

// forceOpen lifts the fence without the Raft log.
func (d *Driver) forceOpen(ctx context.Context, s *State, result *Forced) (open bool, left error) {
	evict := func(_ context.Context, c *conn) error { _ = c.evictDrivers(""); return nil } // the next command shows a failure
	command := []any{"DEL", s.forcedKey()}
	if !result.Recorded {
		result.Key, command = s.forcedKey(), []any{"SET", s.forcedKey(), "see vedette migrate rollback"}
	}
	for end := time.Now().Add(replyTimeout); ; sleep(ctx, beatInterval) { // a failover may be needed
		open, left = d.reopenServers(ctx, s, evict)
		_ = d.eachServer(ctx, s, nil, func(c *conn) error { return c.all(command) }) // only one master accepts it
		if left = cmp.Or(left, d.reopenSentinels(ctx, s, evict)); open || time.Now().After(end) {
			return open, left
		}
	}
}

// closeAnyTarget closes the target even if its sentinels are down, and reports whether its masters have acknowledged that.
func (d *Driver) closeAnyTarget(ctx context.Context, s *State) bool {
	addrs := s.Fence.TargetServers
	if addr, err := d.Target.MasterAddr(ctx, d.Name); err == nil && s.TargetShards == 0 {
		addrs = []string{addr}
	}
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	var closed atomic.Int64
	_ = concurrently(addrs, func(addr string) error { // replicas refuse
		c, err := dial(ctx, addr, d.target)
		if err != nil {
			return err
		}
		marker, err := c.do("DATASET", "IMPORT")
		if err == nil && (marker.Text() == "" || strings.Contains(marker.Text(), s.ID)) {
			_, err = c.do("DATASET", "IMPORT", marker.Text(), s.ID+" closed")
		}
		if err == nil {
			closed.Add(1)
		}
		return err
	})
	return closed.Load() >= int64(max(s.TargetShards, 1))
}

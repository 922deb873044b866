// Package importer moves a running Redis or Valkey into a deployment, and back. It implements `vedette
// migrate run` and the commands that steer it.
//
// The record in the sentinels' Raft log has a phase and a goal. Commands set the goal, and one process, the
// driver, executes the step of the current phase until the goal is reached. Every step can be repeated. Package cutover
// has the transition table.
//
// Invariants:
//
//   - At most one side takes writes. A side opens only after the other is closed and drained, and after the
//     Raft log has recorded that.
//   - A side is overwritten only while it is closed.
//   - A replaced driver changes nothing: see [Driver.claim].
//   - Neither side is closed for long while the other is: see deadline.go. Undoing needs less than doing: see fence.go.
//   - The exceptions to the first invariant are a source that cannot be fenced (evidence.go) and a forced rollback (force.go).
//
// Reading order: state.go, plan.go, users.go, guards.go, driver.go, follow.go, copy.go and stream.go (source to target),
// cluster.go, merge.go, target.go and route.go (several shards),
// source.go and cutover.go, relay.go, roles.go and rollback.go (target to source).
package importer

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/cutover"
	"github.com/vedette-ha/vedette/internal/resp"
)

// Goal is what an operator has asked for.
type Goal = cutover.Goal

// The goals.
const Cutover, Rollback, Abort, Finish = cutover.Cutover, cutover.Rollback, cutover.Abort, cutover.Finish

// State is the record of a migration.
type State struct {
	ID    string        `json:"id"`
	Phase cutover.Phase `json:"phase"`
	Plan
	Request
	// SourceOptions are the --source-* options that began the migration, for hints. They contain no passwords.
	SourceOptions string `json:"source_options,omitempty"`
	// Imported lists the --import-* options that have been applied.
	Imported []string     `json:"imported,omitempty"`
	Users    UserBaseline `json:"user_baseline,omitzero"`
	// UserWarnings describe the logins that differed before the last cutover or rollback.
	UserWarnings []string `json:"user_warnings,omitempty"`
	// MemoryWarning says how much the side that was opened last had to evict.
	MemoryWarning string `json:"memory_warning,omitempty"`

	Driver  string    `json:"driver,omitempty"` // empty if the last one has exited
	Beat    time.Time `json:"driver_seen,omitzero"`
	Problem string    `json:"problem,omitempty"` // why the current step is being retried
	Refusal string    `json:"refusal,omitempty"` // why the last goal was given up
	Progress
	Verified *Verified `json:"verified,omitempty"` // of the current copy
	Fence    *Fence    `json:"fence,omitempty"`
	// Diverged is set if the source was found without its fence after the cutover, and so may have writes
	// that the target lacks.
	Diverged bool  `json:"source_diverged,omitempty"`
	PauseMS  int64 `json:"pause_ms,omitempty"` // of the last cutover or rollback
	// SourceErrors is the source's [fields.replayErrors] before its last full sync from the target.
	SourceErrors string `json:"source_errors,omitempty"`
	// Requests counts the calls of [State.Ask].
	Requests int `json:"requests,omitempty"`
	// Due and SourceClosed are described in [cutover.Status].
	Due          time.Time `json:"due,omitzero"`
	SourceClosed bool      `json:"source_closed,omitempty"`
	Forced       bool      `json:"forced,omitempty"` // the rollback did not wait for the target
	Warnings     []string  `json:"warnings,omitempty"`

	version string
}

// Request is a goal with its options.
type Request struct {
	Goal            Goal     `json:"goal,omitempty"`
	Ignore          []string `json:"ignore,omitempty"` // source processes that are permanently gone
	SkipVerify      bool     `json:"skip_verify,omitempty"`
	NoRollback      bool     `json:"no_rollback,omitempty"`
	WritesStopped   bool     `json:"writes_stopped,omitempty"`
	OverwriteSource bool     `json:"overwrite_source,omitempty"`
	DeadlineMS      int64    `json:"deadline_ms,omitempty"` // replaces those of the table
	// RequestID lets a command recognize its own request after a proposal with an unknown outcome. It may be empty.
	RequestID string `json:"request_id,omitempty"`
}

// Progress is what the driver last reported.
type Progress struct {
	CopiedBytes int64 `json:"copied_bytes"`
	LagBytes    int64 `json:"lag_bytes"` // of the side that follows; -1 if unknown
}

// Verified is the result of comparing both sides.
type Verified struct {
	Keys       int64    `json:"keys"`
	Different  int64    `json:"different"`
	Unverified int64    `json:"unverified"`
	Unreadable int64    `json:"unreadable,omitempty"` // the unverified keys that a side refused to read
	Example    string   `json:"example,omitempty"`
	Unchecked  []string `json:"unchecked,omitempty"`
	Incomplete string   `json:"incomplete,omitempty"` // what a scan may have missed, and could not be compared
}

// Failure returns why the result forbids a cutover or rollback, or "". Keys that never stopped changing do not: they
// are normal while a stream carries the writes. Nor do keys whose type has no canonical form to compare.
func (v *Verified) Failure() string {
	switch {
	case v.Different > 0:
		return fmt.Sprintf("%d keys differ, such as %s", v.Different, v.Example)
	case v.Unreadable > 0:
		return fmt.Sprintf("%d keys cannot be read to compare them: allow all read commands on all keys, or pass --skip-verify", v.Unreadable)
	case v.Incomplete != "":
		return "the comparison is incomplete (" + v.Incomplete + "): fix that, or pass --skip-verify"
	}
	return ""
}

// HasDriver reports whether a process is driving the migration.
func (s *State) HasDriver() bool { return s.Status().HasDriver(time.Now()) }

// Status returns what the sentinels read of s.
func (s *State) Status() *cutover.Status {
	return &cutover.Status{Phase: s.Phase, Source: s.Source, SourceOptions: s.SourceOptions, Driver: s.Driver, Beat: s.Beat, Due: s.Due, SourceClosed: s.SourceClosed}
}

func (s *State) deadline() time.Duration {
	return cmp.Or(time.Duration(s.DeadlineMS)*time.Millisecond, s.Phase.Rule().Deadline)
}

// withdrawRefused withdraws a cutover or rollback that was given up, once it is undone. Other goals stay in effect.
func (s *State) withdrawRefused() {
	if s.Refusal != "" && (s.Goal == Cutover && !s.Phase.Pauses() || s.Goal == Rollback && s.Phase == cutover.Open) {
		s.Goal, s.SkipVerify = "", false
	}
}

// Ready reports whether the target is complete and verified.
func (s *State) Ready() bool {
	return s.Phase == cutover.Following && s.Verified != nil && s.Verified.Failure() == ""
}

// Reached reports whether a goal is reached. s is nil if there is no migration.
func (s *State) Reached(g Goal) bool {
	if s == nil {
		return g == Abort || g == Finish
	}
	return s.Goal == "" && (g == Cutover && s.Phase == cutover.Open || g == Rollback && s.Phase == cutover.RolledBack)
}

// Ask sets a goal, or returns why it is not possible now.
func (s *State) Ask(r Request) error {
	advice := map[Goal]string{
		Cutover:  "a cutover needs a complete copy that has not been rolled back; vedette migrate status shows what a copy waits for",
		Abort:    "the target has been opened; use rollback or finish, or cutover to cancel a rollback",
		Rollback: "the cutover is not complete; use abort before it",
		Finish:   "complete the cutover or rollback first, or use abort",
	}
	switch {
	case s.Reached(r.Goal):
		return nil
	case r.RequestID != "" && r.RequestID == s.RequestID: // a driver may have given it up since
		return nil
	case s.Goal == r.Goal:
	case r.Goal == Finish && s.Phase == cutover.Reopening && slices.Contains(r.Ignore, s.Fence.Master):
	case !slices.Contains(s.Phase.Rule().Goals, r.Goal):
		return fmt.Errorf("cannot %s in the phase %s: %s", r.Goal, s.Phase, advice[r.Goal])
	case s.Goal == Abort || s.Goal == Finish || s.Goal == Rollback && s.Phase == cutover.RolledBack && s.Refusal == "":
		return fmt.Errorf("vedette migrate %s is in progress: run it again", s.Goal)
	}
	switch fresh := r.Goal == Cutover && s.Phase == cutover.Following; {
	case fresh && s.NoFence != "" && !r.WritesStopped:
		return fmt.Errorf("the source cannot be fenced durably: %s. Stop all its writers permanently, and pass --writes-stopped", s.NoFence)
	case fresh && s.NoWayBack != "" && !r.NoRollback:
		return fmt.Errorf("a rollback will be impossible: %s. Pass --no-rollback to accept that", s.NoWayBack)
	case r.Goal == Rollback && s.NoWayBack != "" && !s.Forced:
		return fmt.Errorf("a rollback is impossible: %s. With --force, a fenced source is reopened without the target's writes", s.NoWayBack)
	case r.Goal == Rollback && s.Diverged && !r.OverwriteSource:
		return errors.New("the source lost its fence, and may have writes that the target lacks. Pass --overwrite-source to discard them")
	}
	for _, addr := range s.Ignore {
		if !slices.Contains(r.Ignore, addr) {
			r.Ignore = append(r.Ignore, addr)
		}
	}
	if r.Goal != s.Goal {
		s.UserWarnings = nil
	} else if s.Phase.Pauses() { // the way out must not need options
		r.NoRollback, r.WritesStopped = r.NoRollback || s.NoRollback, r.WritesStopped || s.WritesStopped
	}
	s.Requests++
	s.Request, s.Refusal, s.Diverged = r, "", s.Diverged && !r.OverwriteSource
	return nil
}

// Store reads and writes the record in the target's sentinels.
type Store struct {
	Target *admin.Deployment
	Name   string // of the master
	// ElectionWait limits how long a command repeats its first change without a majority. 0 selects the default.
	ElectionWait time.Duration
}

// ErrNoMigration means that there is no record.
var ErrNoMigration = errors.New("there is no migration into this deployment: start one with vedette migrate run SOURCE")

func (st Store) do(ctx context.Context, args ...any) (v resp.Value, err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*admin.ElectionTimeout)
	defer cancel()
	v, err = st.Target.Any(ctx, append([]any{"SENTINEL", "MIGRATION", st.Name}, args...)...)
	if admin.IsUnknownCommand(err) {
		err = refusef("the target's sentinels cannot record a migration: upgrade them to this version of Vedette")
	}
	return v, err
}

// Load returns the state, or nil if there is none. It may be stale.
func (st Store) Load(ctx context.Context) (*State, error) {
	v, err := st.do(ctx, "GET")
	if err != nil || len(v.Str) == 0 {
		return nil, err
	}
	r, err := cutover.Parse(v.Str)
	if err != nil {
		return nil, err
	}
	s := &State{version: r.Version}
	if json.Unmarshal(r.Detail, s) != nil || !s.Phase.Known() {
		return nil, refusef("the migration was recorded by another version of Vedette")
	}
	return s, nil
}

// loadOrAbsent is [Store.Load], but returns nil only if the Raft log confirms it. A sentinel that has just restarted
// knows no record yet.
func (st Store) loadOrAbsent(ctx context.Context) (*State, error) {
	s, err := st.Load(ctx)
	if err == nil && s == nil {
		_, err = st.do(ctx, "DELETE", "") // conflicts with any record
	}
	return s, err
}

// Save replaces the state from which s was loaded. For a new s, there must be none.
func (st Store) Save(ctx context.Context, s *State) error {
	detail, err := json.Marshal(s)
	if err != nil {
		return err
	}
	r := cutover.Record{Version: rand.Text(), Phase: s.Phase, Source: s.Source, Detail: detail}
	text, err := json.Marshal(r)
	if err == nil {
		_, err = st.do(ctx, "SET", s.version, text)
	}
	if err == nil {
		s.version = r.Version
	}
	return err
}

// Begin records a new migration, and waits until Load returns it.
func (st Store) Begin(ctx context.Context, s *State) error {
	err := st.acrossElection(ctx, func() error {
		err := st.Save(ctx, s)
		if hasPrefix(err, "CONFLICT") { // an earlier attempt may have been committed
			if now, unknown := st.Update(ctx, unchanged); unknown != nil || now.ID == s.ID {
				return unknown
			}
		}
		return err
	})
	if err != nil {
		return err
	}
	return await(ctx, 5*time.Millisecond, func() (bool, error) { now, _ := st.Load(ctx); return now != nil, nil })
}

// DiscardVerification makes the driver compare both sides again, if the target is following.
func (st Store) DiscardVerification(ctx context.Context) error {
	return st.Submit(ctx, func(s *State) error {
		if s.Phase == cutover.Following && s.Goal == "" {
			s.Verified, s.SkipVerify = nil, false
		}
		return nil
	})
}

// Submit is [Store.Update] for a command that is not yet the driver, and so has no other retry loop. It outlasts a Raft
// election. change must be idempotent, because a proposal that failed with NOQUORUM may have been committed.
func (st Store) Submit(ctx context.Context, change func(*State) error) error {
	return st.acrossElection(ctx, func() error { _, err := st.Update(ctx, change); return err })
}

// acrossElection repeats propose while it fails with NOQUORUM, for a limited time.
func (st Store) acrossElection(ctx context.Context, propose func() error) error {
	for end := time.Now().Add(cmp.Or(st.ElectionWait, cutover.PauseDeadline)); ; {
		if err := propose(); !hasPrefix(err, "NOQUORUM") || time.Now().After(end) {
			return err
		} else if !sleep(ctx, pollInterval) {
			return ctx.Err()
		}
	}
}

// MayBePending reports whether a driver may still execute a request whose command has failed. asked is the state
// that the command proposed.
func (st Store) MayBePending(ctx context.Context, asked *State) bool {
	ctx, cancel := context.WithTimeout(ctx, briefTimeout)
	defer cancel()
	s, err := st.Load(ctx)
	if err != nil || s == nil {
		return err != nil
	}
	return s.Requests < asked.Requests || (s.Goal == asked.Goal && s.Refusal == "") // a proposal can be committed late
}

// Update applies change to the current state and commits it. An error from change prevents that.
func (st Store) Update(ctx context.Context, change func(*State) error) (*State, error) {
	for {
		s, err := st.loadOrAbsent(ctx)
		if err == nil && s == nil {
			err = ErrNoMigration
		}
		if err == nil {
			err = change(s)
		}
		if err == nil {
			err = st.Save(ctx, s)
		}
		if !hasPrefix(err, "CONFLICT") || !sleep(ctx, 5*time.Millisecond) {
			return s, err
		}
	}
}

// refusal is an error that retrying cannot fix.
type refusal struct{ error }

func refusef(format string, args ...any) error { return refusal{fmt.Errorf(format, args...)} }

func isRefusal(err error) bool { return errors.As(err, new(refusal)) }

// isFatal reports whether err ends the process, because only the operator can fix it.
func isFatal(err error) bool {
	return isRefusal(err) || hasPrefix(err, "NOPERM", "NOAUTH", "WRONGPASS")
}

func isReply(err error) bool { return errors.As(err, new(*resp.Error)) }

func hasPrefix(err error, prefixes ...string) bool {
	var reply *resp.Error
	return errors.As(err, &reply) && slices.Contains(prefixes, reply.Prefix())
}

// sleep waits for d, and reports false if ctx is done first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

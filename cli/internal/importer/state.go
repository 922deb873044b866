// Package importer moves a running Redis or Valkey into a deployment, and back. It implements `vedette
// migrate run` and the commands that steer it.
//
// The record in the sentinels' Raft log has a phase and a goal. Commands set the goal, and one process, the
// driver, executes the step of the current phase until the goal is reached. Every step can be repeated.
//
// Invariants:
//
//   - At most one side takes writes. A side opens only after the other is closed and drained, and after the
//     Raft log has recorded that.
//   - A side is overwritten only while it is closed.
//   - A replaced driver changes nothing: see [Driver.claim].
//
// Reading order: state.go, plan.go, users.go, guards.go, driver.go, follow.go, copy.go and stream.go (source to target),
// cluster.go and merge.go (several shards), source.go and cutover.go, relay.go and rollback.go (target to source).
package importer

import (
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
type Goal string

// The goals. Without one, the driver keeps the closed side up to date.
const (
	Cutover  Goal = "cutover"
	Rollback Goal = "rollback"
	Abort    Goal = "abort"
	Finish   Goal = "finish"
)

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
	Refusal string    `json:"refusal,omitempty"` // why the last goal was withdrawn
	Progress
	Verified *Verified `json:"verified,omitempty"` // of the current copy
	Fence    *Fence    `json:"fence,omitempty"`
	// Diverged is set if the source was found without its fence after the cutover, and so may have writes
	// that the target lacks.
	Diverged bool  `json:"source_diverged,omitempty"`
	PauseMS  int64 `json:"pause_ms,omitempty"` // of the last cutover or rollback
	// SourceErrors is the source's [fields.replayErrors] before its last full sync from the target.
	SourceErrors string `json:"source_errors,omitempty"`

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
}

// Failure returns why the result forbids a cutover or rollback, or "". Keys that never stopped changing do not: they
// are normal while clients write. Nor do keys whose type has no canonical form to compare.
func (v *Verified) Failure() string {
	switch {
	case v.Different > 0:
		return fmt.Sprintf("%d keys differ, such as %s", v.Different, v.Example)
	case v.Unreadable > 0:
		return fmt.Sprintf("%d keys cannot be read to compare them: allow all read commands on all keys, or pass --skip-verify", v.Unreadable)
	}
	return ""
}

// HasDriver reports whether a process is driving the migration.
func (s *State) HasDriver() bool { return s.Driver != "" && time.Since(s.Beat) <= DriverTimeout }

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
	phases := map[Goal][]cutover.Phase{
		Cutover:  {cutover.Following, cutover.Fencing, cutover.Opening},
		Abort:    {cutover.Starting, cutover.Copying, cutover.Following, cutover.Fencing},
		Rollback: {cutover.Open, cutover.Closing, cutover.Reopening},
		Finish:   {cutover.Open, cutover.RolledBack},
	}
	advice := map[Goal]string{
		Cutover:  "a cutover needs a complete copy that has not been rolled back; vedette migrate status shows what a copy waits for",
		Abort:    "the target has been opened; use rollback or finish, or cutover to cancel a rollback",
		Rollback: "the cutover is not complete; use abort before it",
		Finish:   "complete the cutover or rollback first, or use abort",
	}
	switch {
	case s.Reached(r.Goal):
		return nil
	case s.Goal == r.Goal && s.Phase == cutover.Open, r.Goal == Cutover && s.Goal == Cutover && s.Phase == cutover.Copying:
	case r.Goal == Cutover && s.Goal != Finish && s.Phase.OnTarget(): // cancels a rollback that has not reopened the source
	case r.Goal == Finish && s.Phase == cutover.Reopening && slices.Contains(r.Ignore, s.Fence.Master):
	case !slices.Contains(phases[r.Goal], s.Phase):
		return fmt.Errorf("cannot %s in the phase %s: %s", r.Goal, s.Phase, advice[r.Goal])
	case s.Goal != r.Goal && (s.Goal == Abort || s.Goal == Finish):
		return fmt.Errorf("vedette migrate %s is in progress: run it again", s.Goal)
	}
	switch fresh := r.Goal == Cutover && s.Phase == cutover.Following; {
	case fresh && s.NoFence != "" && !r.WritesStopped:
		return fmt.Errorf("the source cannot be fenced durably: %s. Stop all its writers permanently, and pass --writes-stopped", s.NoFence)
	case fresh && s.NoWayBack != "" && !r.NoRollback:
		return fmt.Errorf("a rollback will be impossible: %s. Pass --no-rollback to accept that", s.NoWayBack)
	case r.Goal == Rollback && s.NoWayBack != "":
		return fmt.Errorf("a rollback is impossible: %s", s.NoWayBack)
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
	}
	s.Request, s.Refusal, s.Diverged = r, "", s.Diverged && !r.OverwriteSource
	return nil
}

// Store reads and writes the record in the target's sentinels.
type Store struct {
	Target *admin.Deployment
	Name   string // of the master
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
	if err := st.Save(ctx, s); err != nil {
		return err
	}
	return await(ctx, 5*time.Millisecond, func() (bool, error) { now, _ := st.Load(ctx); return now != nil, nil })
}

// Update applies change to the current state and commits it. An error from change prevents that.
func (st Store) Update(ctx context.Context, change func(*State) error) (*State, error) {
	for {
		s, err := st.Load(ctx)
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

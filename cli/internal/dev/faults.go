package dev

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/platform/child"
	"github.com/vedette-ha/vedette/internal/reference/loopback"
)

// fault is a process that is out of service until the next heal.
type fault struct {
	process *child.Process
	state   string
}

// Values of fault.state.
const (
	killed = "killed"
	frozen = "frozen"
	exited = "exited" // without a command of the session
)

// replaceTimeout is how long heal waits for the failover after a crash. None comes if the user has paused
// failovers.
const replaceTimeout = 15 * time.Second

// An operation injects or heals a fault, and returns what it did.
type operation func(s *session, ctx context.Context) (string, error)

var errBusy = errors.New("another command is in progress; WAIT for it")

// do runs op once the earlier operations have finished.
func (s *session) do(ctx context.Context, op operation) (string, error) {
	s.mu.Lock()
	s.operations++
	s.mu.Unlock()
	s.turn.Lock()
	defer s.turn.Unlock()
	text, err := s.run(ctx, op)
	s.finish(nil)
	return text, err
}

// doInBackground starts op unless another operation is in progress. [session.wait] reports its failure.
func (s *session) doInBackground(ctx context.Context, op operation) error {
	s.mu.Lock()
	if s.operations > 0 {
		s.mu.Unlock()
		return errBusy
	}
	s.operations++
	s.mu.Unlock()
	s.turn.Lock()
	s.background.Go(func() {
		defer s.turn.Unlock()
		_, err := s.run(ctx, op)
		s.finish(err)
	})
	return nil
}

func (s *session) run(ctx context.Context, op operation) (string, error) {
	if ctx.Err() != nil {
		return "", errStopping
	}
	s.noteExits()
	text, err := op(s, ctx)
	if err != nil && ctx.Err() != nil {
		return "", errStopping
	}
	return text, err
}

var errStopping = errors.New("vedette dev is stopping")

func (s *session) finish(failure error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.operations--
	s.failure = failure
}

// crash returns once the master's process has exited.
func (s *session) crash(ctx context.Context) (string, error) {
	return s.disableMaster(ctx, killed, "SIGKILL", func(p *child.Process) error { p.Kill(); return nil })
}

// freeze returns once the master's process has stopped.
func (s *session) freeze(ctx context.Context) (string, error) {
	return s.disableMaster(ctx, frozen, "SIGSTOP", (*child.Process).Freeze)
}

func (s *session) disableMaster(ctx context.Context, state, signal string, send func(*child.Process) error) (string, error) {
	master, err := s.prepareFault(ctx)
	if err != nil {
		return "", err
	}
	p := s.set.Servers[master]
	text := s.events.printf("%s the master %s (%s)", map[string]string{killed: "Killed", frozen: "Froze"}[state], s.name(p), signal)
	s.mu.Lock()
	s.faults, s.injectedAt = append(s.faults, fault{p, state}), time.Now()
	s.mu.Unlock()
	return text, send(p)
}

// failover returns once the old master is an in-sync replica of the new one.
func (s *session) failover(ctx context.Context) (string, error) {
	old, err := s.prepareFault(ctx)
	if err != nil {
		return "", err
	}
	s.events.printf("Requested a planned failover of the master %s", loopback.ServerName(old))
	s.mu.Lock()
	s.injectedAt = time.Now()
	s.mu.Unlock()
	switching, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	record, err := s.admin.Switch(switching, admin.SwitchRequest{Name: s.set.MasterName(0), Sentinel: s.set.Sentinels[0].Addr()}, nil)
	if err == nil && !record.Succeeded() {
		err = fmt.Errorf("the failover ended with the outcome %s", record.Outcome)
	}
	if err != nil {
		s.takeInjectedAt()
		s.events.printf("The planned failover failed: %v", err)
		return "", err
	}
	master, err := s.set.WaitReady(ctx)
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("Moved the master from %s to %s", loopback.ServerName(old), loopback.ServerName(master)), nil
}

// prepareFault waits until the deployment tolerates a fault, and returns the master.
func (s *session) prepareFault(ctx context.Context) (master int, err error) {
	if faults := s.activeFaults(); len(faults) > 0 {
		return 0, fmt.Errorf("a fault is active (%s); heal it first, because the deployment tolerates one at a time", s.describe(faults))
	}
	return s.set.WaitReady(ctx)
}

// heal resumes and restarts all processes, and returns once the deployment tolerates another fault. A
// killed master is replaced first, so that every crash causes a failover.
func (s *session) heal(ctx context.Context) (string, error) {
	faults := s.activeFaults()
	if len(faults) == 1 && faults[0].state == killed {
		replacing, cancel := context.WithTimeout(ctx, replaceTimeout)
		_, _ = s.set.WaitReplaced(replacing, s.downServer(faults)) // restart it regardless
		cancel()
	}
	for _, f := range faults {
		if err := s.revive(f); err != nil {
			return "", err
		}
	}
	master, err := s.set.WaitReady(ctx)
	if err != nil {
		s.events.printf("Healing failed: %v", err)
		return "", err
	}
	state := fmt.Sprintf("the master is %s, and both replicas are in sync", loopback.ServerName(master))
	if len(faults) == 0 {
		return "Nothing to heal: " + state, nil
	}
	s.takeInjectedAt()
	return s.events.printf("Healed: %s", state), nil
}

func (s *session) revive(f fault) (err error) {
	if f.state == frozen {
		err = f.process.Signal(syscall.SIGCONT)
	} else {
		err = f.process.Start()
	}
	if err != nil {
		return fmt.Errorf("heal %s: %w", s.name(f.process), err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.faults = slices.DeleteFunc(s.faults, func(other fault) bool { return other == f })
	return nil
}

// noteExits records the processes that the user or a bug has ended. The caller holds s.turn.
func (s *session) noteExits() {
	for _, p := range s.set.Processes() {
		faults := s.activeFaults()
		if p.Exited() == nil || slices.Contains(faults, fault{p, killed}) || slices.Contains(faults, fault{p, exited}) {
			continue
		}
		s.events.printf("%s exited (%v); its log file is in %s, and vedette dev heal restarts it", s.name(p), p.State(), p.Dir)
		s.mu.Lock()
		s.faults = append(slices.DeleteFunc(s.faults, func(f fault) bool { return f.process == p }), fault{p, exited})
		s.mu.Unlock()
	}
}

func (s *session) activeFaults() []fault {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.faults)
}

// takeInjectedAt returns and clears the time of the last fault.
func (s *session) takeInjectedAt() (at time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	at, s.injectedAt = s.injectedAt, time.Time{}
	return at
}

// downServer returns the index of a data server in faults, or [loopback.NoServer].
func (s *session) downServer(faults []fault) int {
	return slices.IndexFunc(s.set.Servers, func(p *child.Process) bool {
		return slices.ContainsFunc(faults, func(f fault) bool { return f.process == p })
	})
}

func (s *session) name(p *child.Process) string { return filepath.Base(p.Dir) }

// describe returns a text such as "data-1 killed".
func (s *session) describe(faults []fault) string {
	var list []string
	for _, f := range faults {
		list = append(list, s.name(f.process)+" "+f.state)
	}
	return strings.Join(list, ", ")
}

package harness

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
)

// AwaitSettled is the barrier between two steps of a test. It waits until:
//   - all sentinels agree on the master, report every instance healthy, and know each server's current process;
//   - Vedette sentinels have bootstrapped their Raft cluster, and enabled the servers' replica guards;
//   - no-loss mode, if requested, is safe on every sentinel;
//   - every replica has all that the master had when the wait began.
func (s *Set) AwaitSettled() {
	s.T.Helper()
	offsets := map[string]int64{} // the first one seen, by replication ID
	Eventually(s.T, func() error {
		for _, p := range s.Sentinels {
			if err := s.checkSentinelSettled(p); err != nil {
				return fmt.Errorf("%s: %w", p.Name, err)
			}
		}
		master, err := s.AgreedMaster()
		if err != nil || master == nil {
			return err
		}
		return s.checkServersSettled(master, offsets)
	})
}

func (p *Process) runsVedette() bool { return p.Program == Vedette || slices.Contains(p.Args, Vedette) }

func (s *Set) checkSentinelSettled(p *Process) error {
	m, err := QueryMap(p, "SENTINEL", "MASTER", MasterName)
	if err != nil {
		return err
	}
	want := map[string]string{"flags": "master", "num-slaves": strconv.Itoa(len(s.Servers) - 1),
		"num-other-sentinels": strconv.Itoa(len(s.Sentinels) - 1)}
	if s.noLoss && p.runsVedette() {
		want["no-loss-state"] = "safe"
	}
	for field, v := range want {
		if m[field] != v {
			return fmt.Errorf("%s is %q, not %q", field, m[field], v)
		}
	}
	if p.runsVedette() {
		if err := CheckBootstrapped(p, len(s.Sentinels)); err != nil {
			return err
		}
	}
	return errors.Join(CheckInstancesHealthy(p, "REPLICAS"), CheckInstancesHealthy(p, "SENTINELS"))
}

func (s *Set) checkServersSettled(master *Process, offsets map[string]int64) error {
	guarded := !slices.ContainsFunc(s.Sentinels, func(p *Process) bool { return !p.runsVedette() })
	var replID string
	var runIDs []string
	for i, p := range append([]*Process{master}, s.Servers...) {
		r, err := Query(p, "INFO")
		if strings.HasPrefix(r.Text, "NOAUTH") || strings.HasPrefix(r.Text, "ERR this port speaks TLS") {
			return nil // the test has its own credentials, so only the sentinels can tell
		} else if err != nil {
			return fmt.Errorf("%s: %w", p.Name, err)
		}
		state := info.ParseServer(r.Text, time.Now())
		if i == 0 {
			if replID = state.ReplID; offsets[replID] == 0 {
				offsets[replID] = state.MasterOffset
			}
		}
		switch {
		case (p == master) != (state.Role == info.RoleMaster):
			return fmt.Errorf("%s has the role %s", p.Name, state.Role)
		case p != master && (!state.MasterLinkUp || state.ReplID != replID || state.Offset < offsets[replID]):
			return fmt.Errorf("%s is at %s:%d, want %s:%d; link up: %v", p.Name, state.ReplID, state.Offset, replID, offsets[replID], state.MasterLinkUp)
		case guarded && p.runsVedette() && state.Guard != "on":
			return fmt.Errorf("the replica guard of %s is %q", p.Name, state.Guard)
		}
		runIDs = append(runIDs, state.RunID)
	}
	return s.checkRunIDsKnown(runIDs)
}

func (s *Set) checkRunIDsKnown(runIDs []string) error {
	for _, p := range s.Sentinels {
		master, masterErr := Query(p, "SENTINEL", "MASTER", MasterName)
		replicas, err := Query(p, "SENTINEL", "REPLICAS", MasterName)
		if id := missingText(master.Raw+replicas.Raw, runIDs...); id != "" {
			return errors.Join(fmt.Errorf("%s does not know the run ID %s", p.Name, id), masterErr, err)
		}
	}
	return nil
}

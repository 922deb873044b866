package sim

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/integration/internal/invariant"
	"github.com/vedette-ha/vedette/integration/internal/replay/recording"
	"github.com/vedette-ha/vedette/integration/internal/simruntime"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/text/shellquote"
)

var recordDir = flag.String("record", "", "directory in which to keep the trace of every run (default: only of failed runs, in bin/sim/failed)")

// trace records the steps of a run.
type trace struct {
	start time.Time

	mu       sync.Mutex // guards the fields below
	steps    []byte     // one per line
	machines []*machineInputs
}

// machineInputs are the events of one sentinel process, for integration/internal/replay.
type machineInputs struct {
	name   string
	config failover.Config
	events []failover.Event
	skews  []time.Duration // of the wall clock at each event
}

func (m *machineInputs) add(ev failover.Event) {
	if restored, ok := ev.(failover.Restored); ok {
		restored.State = restored.State.Clone()
		ev = restored
	}
	m.events, m.skews = append(m.events, ev), append(m.skews, time.Until(m.config.Wall(time.Now())))
}

func (m *machineInputs) save(path string) error {
	var file bytes.Buffer
	config, i := m.config, 0
	config.Wall = func(t time.Time) time.Time { return t.Add(m.skews[i]) }
	w := recording.NewWriter(&file, config)
	for i = range m.events {
		w.Add(m.events[i])
	}
	return errors.Join(w.Close(), os.WriteFile(path, file.Bytes(), 0o644))
}

func cloneConfig(config failover.Config) failover.Config {
	if config.Local != nil {
		config.Local = config.Local.Clone()
	}
	return config
}

func (tr *trace) step(process, format string, args ...any) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	tr.steps = fmt.Appendf(tr.steps, "%v %s ", time.Since(tr.start), process)
	tr.steps = append(fmt.Appendf(tr.steps, format, args...), '\n')
}

func (tr *trace) recordMachine(name string, config failover.Config) *machineInputs {
	m := &machineInputs{name: name, config: cloneConfig(config)}
	tr.mu.Lock()
	defer tr.mu.Unlock()
	tr.machines = append(tr.machines, m)
	return m
}

// finish logs the digest of a run that has ended, and keeps its trace if t has failed or -record is set.
func (tr *trace) finish(t *testing.T, faults []string) {
	digest := fmt.Sprintf("%.8x", sha256.Sum256(tr.steps))
	t.Logf("trace %s, %d steps", digest, bytes.Count(tr.steps, []byte("\n")))
	if !t.Failed() && *recordDir == "" {
		return
	}
	dir, err := filepath.Abs(cmp.Or(*recordDir, "../../bin/sim/failed"))
	prefix := filepath.Join(dir, fmt.Sprintf("%.150s.%s", regexp.MustCompile(`\W+`).ReplaceAllString(t.Name(), "-"), digest))
	err = errors.Join(err, os.MkdirAll(dir, 0o755), os.WriteFile(prefix+".steps", tr.steps, 0o644),
		os.WriteFile(prefix+".faults", []byte(strings.Join(faults, "\n")+"\n"), 0o644))
	for i, m := range tr.machines {
		err = errors.Join(err, m.save(fmt.Sprintf("%s.%s.%d.events", prefix, m.name, i)))
	}
	if err != nil {
		t.Errorf("keep the trace: %v", err)
	}
	command := "go test ./integration/sim -count=1 -v -run " + shellquote.Quote(simruntime.Pattern(t.Name())) + " -args"
	for _, arg := range simruntime.Flags() {
		command += " " + shellquote.Quote(arg)
	}
	t.Logf("The trace is in %s.*\nReplay the run: %s\nReplay a sentinel up to its event N: go run ./integration/internal/replay -show N FILE.events", prefix, command)
}

// traceMachine implements sentinel.Options.Trace. A Machine is deterministic, so a second one with the same
// inputs reveals the sentinel's state and actions before it executes them.
func (s *sentinelNode) traceMachine(config failover.Config) func(failover.Event) {
	inputs, checker := s.c.trace.recordMachine(s.name, config), s.c.invariants.Sentinel(s.name, config.ID)
	shadow := failover.New(cloneConfig(config))
	s.masters.Store(nil)
	return func(ev failover.Event) {
		inputs.add(ev)
		step := invariant.Step{At: time.Now(), Event: ev, Actions: shadow.Step(ev), State: shadow.Agreed()}
		_, step.Tilt = shadow.Tilt()
		var actions []byte
		for _, action := range step.Actions {
			switch action.(type) {
			case failover.Send, failover.Publish:
				actions = fmt.Appendf(actions, " %v", action)
			default:
				actions = fmt.Appendf(actions, " %T", action)
			}
		}
		s.c.trace.step(s.name, "event %d %T:%s", len(inputs.events), ev, actions)
		checker.Step(step)
		switch ev.(type) {
		case failover.Committed, failover.Restored, failover.ReplayDone:
			s.masters.Store(&step.State.Clone().Masters)
		}
	}
}

// traceServer returns server.Options.Trace for the node's next process.
func (n *node) traceServer(p *process) func(string) {
	addr, runID := n.addr(), fmt.Sprint(n.name, ".", n.log.startCount())
	var last string
	var state info.Server
	return func(text string) {
		if p.dead.Load() {
			return
		}
		if text != last {
			last, state = text, info.ParseServer(text, time.Now())
			state.RunID = runID
			n.c.trace.step(n.name, "%s at %.8s:%d, term %d, INFO %08x", state.Role, state.ReplID, state.MasterOffset, state.NoLoss.Term, crc32.ChecksumIEEE([]byte(text)))
		}
		n.c.invariants.ServerStep(addr, &state)
	}
}

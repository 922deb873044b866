// Package rolling implements `vedette restart`: it restarts sentinels, replicas and masters one at a
// time, and waits for a healthy deployment in between.
//
// A process counts as restarted when its run ID differs from the one recorded at the start. The next step
// follows from that record and the observed state alone, so a run can be resumed at any point. plan.go
// decides; the other files observe and act.
package rolling

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"syscall"

	"github.com/vedette-ha/vedette/cli/internal/service"
	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/reference/bundle"
	"github.com/vedette-ha/vedette/internal/resp"
)

// state is one observation of the whole deployment.
type state struct {
	*admin.Snapshot
	processes []process      // sentinels, then the servers of each master
	sets      map[string]set // by master name
}

// process is what a sentinel or a data server says about itself.
type process struct {
	service.Process
	set     string // name of its master; empty for a sentinel
	leads   bool   // it is the Raft leader or a master
	runID   string // empty if it does not respond
	failure string // why it does not respond
	refused bool   // nothing listens at its address
	version string
	pid     int
}

// set holds the conditions under which a master accepts writes.
type set struct {
	noLoss      string // no-loss-state; empty if the mode is off
	inSync      int    // replicas in the in-sync set, according to the master
	settled     bool   // the master proposes no change to that set
	minInSync   int    // min-ack-replicas
	minReplicas int    // min-replicas-to-write
}

func (s *state) process(p service.Process) *process {
	if i := slices.IndexFunc(s.processes, func(q process) bool { return q.Is(p) }); i >= 0 {
		return &s.processes[i]
	}
	return nil
}

func observe(ctx context.Context, d *admin.Deployment) *state {
	s := &state{Snapshot: d.Inspect(ctx), sets: map[string]set{}}
	add := func(p process, reply resp.Value, err error) {
		if err != nil {
			p.failure, p.refused = client.Reason(err), errors.Is(err, syscall.ECONNREFUSED)
		}
		fields := info.Map(reply.Text())
		p.runID, p.version = fields["run_id"], info.ParseServer(reply.Text(), s.At).Version
		p.pid, _ = strconv.Atoi(fields["process_id"])
		p.Instance = bundle.InstanceID(fields["config_file"])
		// One process may be known under two addresses, or be monitored under two names.
		if !slices.ContainsFunc(s.processes, func(q process) bool { return q.Is(p.Process) || p.runID != "" && q.runID == p.runID }) {
			s.processes = append(s.processes, p)
		}
	}
	for i := range s.Sentinels {
		n := &s.Sentinels[i]
		reply, err := d.Sentinel(ctx, n.Addr, "INFO", "server")
		add(process{Process: service.Process{Role: service.Sentinel, Addr: cmp.Or(n.Known, n.Addr)}, leads: n.Leader}, reply, err)
	}
	for i := range s.Masters {
		m := &s.Masters[i]
		for j := range m.Replicas {
			reply, err := d.Data(ctx, m.Replicas[j].Addr, "INFO", "server")
			add(process{Process: service.Process{Role: service.Server, Addr: m.Replicas[j].Addr}, set: m.Name}, reply, err)
		}
		reply, err := d.Data(ctx, m.Addr, "INFO")
		add(process{Process: service.Process{Role: service.Server, Addr: m.Addr}, set: m.Name, leads: true}, reply, err)
		s.sets[m.Name] = observeSet(ctx, d, m, info.ParseServer(reply.Text(), s.At).NoLoss)
	}
	return s
}

func observeSet(ctx context.Context, d *admin.Deployment, m *admin.Master, own info.Standing) (s set) {
	if own.On {
		s = set{noLoss: "unknown", inSync: len(own.Set) - 1, minInSync: own.MinCopies - 1, settled: own.Wish == nil && !own.Stuck}
		reply, _ := d.Sentinel(ctx, m.Source, "SENTINEL", "MASTER", m.Name)
		state, _ := reply.Lookup("no-loss-state")
		s.noLoss = cmp.Or(state.Text(), s.noLoss)
	}
	// A user without CONFIG GET cannot check this limit.
	reply, _ := d.Data(ctx, m.Addr, "CONFIG", "GET", "min-replicas-to-write")
	limit, _ := reply.Lookup("min-replicas-to-write")
	s.minReplicas, _ = strconv.Atoi(limit.Text())
	return s
}

package gate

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

// State is one observation of the whole deployment.
type State struct {
	*admin.Snapshot
	Processes []Process      // sentinels, then the servers of each master
	sets      map[string]set // by master name
}

// Process is what a sentinel or a data server says about itself.
type Process struct {
	service.Process
	Set     string // name of its master; empty for a sentinel
	leads   bool   // it is the Raft leader or a master
	RunID   string // empty if it does not respond
	failure string // why it does not respond
	Refused bool   // nothing listens at its address
	Version string
	PID     int
}

// set holds the conditions under which a master accepts writes.
type set struct {
	noLoss      string // no-loss-state; empty if the mode is off
	inSync      int    // replicas in the in-sync set, according to the master
	settled     bool   // the master proposes no change to that set
	minInSync   int    // min-ack-replicas
	minReplicas int    // min-replicas-to-write
}

// Find returns what p has reported, or nil if the sentinels do not list it.
func (s *State) Find(p service.Process) *Process {
	if i := slices.IndexFunc(s.Processes, func(q Process) bool { return q.Is(p) }); i >= 0 {
		return &s.Processes[i]
	}
	return nil
}

func observe(ctx context.Context, d *admin.Deployment) *State {
	s := &State{Snapshot: d.Inspect(ctx), sets: map[string]set{}}
	add := func(p Process, reply resp.Value, err error) {
		if err != nil {
			p.failure, p.Refused = client.Reason(err), errors.Is(err, syscall.ECONNREFUSED)
		}
		fields := info.Map(reply.Text())
		p.RunID, p.Version = fields["run_id"], info.ParseServer(reply.Text(), s.At).Version
		p.PID, _ = strconv.Atoi(fields["process_id"])
		p.Instance = bundle.InstanceID(fields["config_file"])
		// One process may be known under two addresses, or be monitored under two names.
		if !slices.ContainsFunc(s.Processes, func(q Process) bool { return q.Is(p.Process) || (p.RunID != "" && q.RunID == p.RunID) }) {
			s.Processes = append(s.Processes, p)
		}
	}
	for i := range s.Sentinels {
		n := &s.Sentinels[i]
		reply, err := d.Sentinel(ctx, n.Addr, "INFO", "server")
		add(Process{Process: service.Process{Role: service.Sentinel, Addr: cmp.Or(n.Known, n.Addr)}, leads: n.Leader}, reply, err)
	}
	for i := range s.Masters {
		m := &s.Masters[i]
		for j := range m.Replicas {
			reply, err := d.Data(ctx, m.Replicas[j].Addr, "INFO", "server")
			add(Process{Process: service.Process{Role: service.Server, Addr: m.Replicas[j].Addr}, Set: m.Name}, reply, err)
		}
		reply, err := d.Data(ctx, m.Addr, "INFO")
		add(Process{Process: service.Process{Role: service.Server, Addr: m.Addr}, Set: m.Name, leads: true}, reply, err)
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

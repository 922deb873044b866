package gate

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/cli/internal/service"
	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/internal/text/plural"
)

// Policy selects the processes to restart, and says which risks the operator accepts.
type Policy struct {
	Master string   // only the servers of this master or cluster; empty means all
	Only   string   // "sentinels", "replicas", "servers" or empty
	Hosts  []string // only the processes on these hosts; empty means all

	AllowDowntime bool     // proceed although writes stop during a restart
	Ignore        []string // kinds of findings that do not stop the restart
	Changing      []string // settings that change one server at a time, and so may differ between them
}

// Selects reports whether p is among the processes to restart.
func (o *Policy) Selects(p *Process) bool {
	if len(o.Hosts) > 0 && !slices.ContainsFunc(o.Hosts, func(h string) bool { return strings.EqualFold(h, p.Host()) }) {
		return false
	}
	if p.Role == service.Sentinel {
		return o.Only == "" || o.Only == "sentinels"
	}
	inSet := o.Master == "" || p.Set == o.Master || strings.HasPrefix(p.Set, o.Master+"/")
	return inSet && o.Only != "sentinels" && (o.Only != "replicas" || !p.leads)
}

// Pending returns the processes that still have their recorded run ID, in the order of their restart:
// sentinels before servers, and the Raft leader and the masters after their followers.
func (s *State) Pending(runIDs map[string]string) []Process {
	list := slices.DeleteFunc(slices.Clone(s.Processes), func(p Process) bool {
		recorded, selected := runIDs[p.String()]
		return !selected || p.RunID != recorded
	})
	rank := func(p Process) int { return 2*bit.Of(p.Role == service.Server) + bit.Of(p.leads) }
	slices.SortStableFunc(list, func(a, b Process) int { return cmp.Compare(rank(a), rank(b)) })
	return list
}

// NeedsFailover reports whether p is a master that can hand over to a replica.
func (s *State) NeedsFailover(p *Process) bool {
	return p.Role == service.Server && p.leads &&
		slices.ContainsFunc(s.Master(p.Set).Replicas, func(r admin.Replica) bool { return r.Priority != 0 && !r.Standby })
}

// localReplicas counts the replicas that can be in sync, which distant standbys cannot.
func localReplicas(m *admin.Master) (n int) {
	for i := range m.Replicas {
		n += bit.Of(!m.Replicas[i].Async)
	}
	return n
}

// isAsync reports whether the server p is a distant standby.
func (s *State) isAsync(p *Process) bool {
	return slices.ContainsFunc(s.Master(p.Set).Replicas, func(r admin.Replica) bool { return r.Async && r.Addr == p.Addr })
}

// needsNoSpare reports whether a set has a distant standby, and an active site whose servers are all in sync and
// keep running.
func (s *State) needsNoSpare(o *Policy, name string) bool {
	m, set := s.Master(name), s.sets[name]
	return m != nil && localReplicas(m) < len(m.Replicas) && set.noLoss == "degraded" && set.inSync >= max(localReplicas(m), set.minInSync) &&
		!slices.ContainsFunc(s.Processes, func(p Process) bool { return p.Set == m.Name && o.Selects(&p) && !s.isAsync(&p) })
}

// downtime returns why writes stop while p restarts, even if all other processes are healthy, or "".
func (s *State) downtime(p *Process) string {
	if p.Role == service.Sentinel {
		return ""
	}
	switch set, replicas := s.sets[p.Set], localReplicas(s.Master(p.Set)); {
	case p.leads && !s.NeedsFailover(p):
		return p.Set + " has no replica that can take over"
	case set.noLoss != "" && set.minInSync > 0 && replicas <= set.minInSync && !s.isAsync(p):
		return fmt.Sprintf("%s is in no-loss mode, and needs its %s in sync", p.Set, plural.Count(replicas, "replica"))
	case set.minReplicas > 0 && replicas+bit.Of(s.isAsync(p)) <= set.minReplicas:
		return fmt.Sprintf("%s has %s, and min-replicas-to-write is %d", p.Set, plural.Count(replicas, "replica"), set.minReplicas)
	}
	return ""
}

// Refusal returns why the processes cannot be restarted under the policy, however long one waits.
func (s *State) Refusal(o *Policy, list []Process) error {
	for i := range list {
		p := &list[i]
		if reason := s.downtime(p); reason != "" && !o.AllowDowntime {
			return fmt.Errorf("writes would stop while the %v restarts: %s. Add a replica, or accept the outage with --allow-downtime", p, reason)
		}
		if s.NeedsFailover(p) && slices.ContainsFunc(s.Sentinels, func(n admin.Sentinel) bool { return n.Answered && !n.Ours }) {
			return errors.New("the failover of a Redis Sentinel can lose writes, so masters are not restarted; use --only sentinels or --only replicas")
		}
	}
	return nil
}

// excludedOnPurpose reports whether w is about a replica with replica-priority 0, while another replica
// can be promoted.
func (s *State) excludedOnPurpose(w *admin.Warning) bool {
	m := s.Master(w.Master)
	return w.Is(diagnosis.KindIneligible) && w.Code == "" && m != nil &&
		slices.ContainsFunc(m.Replicas, func(r admin.Replica) bool { return r.Addr == w.About && r.Priority == 0 })
}

// ready returns nil if any one process can be restarted now, or else the reason. Findings that count
// recent events do not stop a restart, because rolling restarts also cause them.
func (s *State) ready(o *Policy) error {
	for i := range s.Warnings {
		w := &s.Warnings[i]
		accepted := o.AllowDowntime && w.Is(diagnosis.KindNoSpareInSync, diagnosis.KindNoReplica) || s.excludedOnPurpose(w) ||
			w.Is(diagnosis.KindNoSpareInSync) && s.needsNoSpare(o, w.Master)
		if w.IsDriftOf(o.Changing...) || w.RestsOnApplications() {
			continue
		}
		if w.Is(diagnosis.KindReplicaRejected) {
			continue // older sentinels reject the replica on their own host, and only an upgrade fixes that
		}
		if w.Health > admin.Healthy && !w.CountsRecentEvents() && !w.IsDeviation() && !accepted && !slices.Contains(o.Ignore, w.Kind) {
			return fmt.Errorf("%s (finding %q)", w.Line(), w.Kind)
		}
	}
	if len(s.Masters) == 0 {
		return errors.New("no sentinel reports a master")
	}
	// The findings can lag behind, and can be ignored. What follows can not.
	for i := range s.Processes {
		if p := &s.Processes[i]; p.RunID == "" {
			return fmt.Errorf("the %v cannot be queried: %s", p, p.failure)
		}
	}
	for i := range s.Sentinels {
		if n := &s.Sentinels[i]; n.Tilt || n.Joining || n.Ours && (n.State != "ok" || !n.Voter) {
			return fmt.Errorf("the sentinel %s has not joined the others as a voter", n.Addr)
		}
	}
	for i := range s.Masters {
		if err := s.setReady(o, &s.Masters[i]); err != nil {
			return err
		}
	}
	return nil
}

func (s *State) setReady(o *Policy, m *admin.Master) error {
	// current reports whether the sentinels' view is of the running process, and not of its predecessor.
	current := func(n *admin.Node) bool {
		p := s.Find(service.Process{Role: service.Server, Addr: n.Addr})
		return n.Up && n.Answered && !n.Loading && (p == nil || p.RunID == n.RunID)
	}
	if m.Failover != "" || !current(&m.Node) || m.Role != "master" {
		return fmt.Errorf("%s is not established as the master of %s", m.Addr, m.Name)
	}
	for i := range s.Sentinels {
		if view, ok := s.Sentinels[i].Masters[m.Name]; ok && (view.Addr != m.Addr || view.Down) {
			return fmt.Errorf("the sentinel %s does not see %s as the master of %s", s.Sentinels[i].Addr, m.Addr, m.Name)
		}
	}
	for i := range m.Replicas {
		if r := &m.Replicas[i]; !current(&r.Node) || r.Role != "slave" || !r.LinkUp || r.Syncing {
			return fmt.Errorf("the replica %s is not in sync", r.Addr)
		}
	}
	set := s.sets[m.Name]
	if set.noLoss == "" {
		return nil
	}
	// A master that may continue alone is left alone only if it has no second replica.
	spare := set.noLoss == "safe" && set.inSync > set.minInSync && set.inSync >= min(localReplicas(m), 2)
	accepted := o.AllowDowntime && (set.noLoss == "safe" || set.noLoss == "degraded") && set.inSync >= min(localReplicas(m), set.minInSync) ||
		s.needsNoSpare(o, m.Name)
	if set.settled && !spare && !accepted && set.noLoss == "degraded" && set.inSync == localReplicas(m) {
		return fmt.Errorf("%s has no in-sync replica to spare (no-loss-state degraded); --allow-downtime accepts that", m.Name)
	}
	if !set.settled || !spare && !accepted {
		return fmt.Errorf("%s has no in-sync replica to spare (no-loss-state %s)", m.Name, set.noLoss)
	}
	return nil
}

// surprise returns what has happened since before, other than the restart of target and the failover
// of the master named switched.
func (s *State) surprise(before *State, target service.Process, switched string) error {
	for i := range before.Processes {
		was := &before.Processes[i]
		if is := s.Find(was.Process); !was.Is(target) && is != nil && is.RunID != "" && was.RunID != "" && is.RunID != was.RunID {
			return fmt.Errorf("the %v has restarted unexpectedly", was)
		}
	}
	for i := range before.Masters {
		was := &before.Masters[i]
		if is := s.Master(was.Name); is != nil && was.Name != switched && is.Addr != was.Addr && is.Epoch > was.Epoch {
			return fmt.Errorf("%s has failed over to %s unexpectedly (see vedette history)", was.Name, is.Addr)
		}
	}
	return nil
}

// missing returns an error if a process of before is no longer listed. Sentinels drop a peer that stays
// down, after which the deployment would look healthy.
func (s *State) missing(before *State) error {
	for i := range before.Processes {
		if p := &before.Processes[i]; s.Find(p.Process) == nil {
			return fmt.Errorf("the sentinels no longer list the %v", p)
		}
	}
	return nil
}

// Notes returns what the operator should know before the processes restart.
func (s *State) Notes(list []Process) (notes []string) {
	for i := range list {
		if reason := s.downtime(&list[i]); reason != "" {
			notes = append(notes, fmt.Sprintf("Writes will stop while the %v restarts: %s.", &list[i], reason))
		}
	}
	if slices.ContainsFunc(list, func(p Process) bool { return p.Role == service.Sentinel }) {
		if len(s.Sentinels) < 3 {
			notes = append(notes, "With fewer than three sentinels, no failover is possible while one restarts.")
		}
		if slices.ContainsFunc(s.Masters, func(m admin.Master) bool { return len(m.Proxies) > 0 }) {
			notes = append(notes, "Clients of a sentinel's proxy port must reconnect when that sentinel restarts.")
		}
	}
	for i := range s.Warnings {
		if s.Warnings[i].Health > admin.Healthy {
			notes = append(notes, "Proceeding despite: "+s.Warnings[i].Text)
		}
	}
	return notes
}

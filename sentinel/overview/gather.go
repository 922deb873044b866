package overview

import (
	"cmp"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/topology"
)

// View gives access to the state owned by the sentinel's event loop.
type View struct {
	Now     time.Time
	Wall    func(time.Time) time.Time // maps event time to wall-clock time; see [failover.Config]
	Machine *failover.Machine
	// Server returns a node's last INFO reply and when it arrived, or zero values if there is none.
	Server func(failover.Node) (failover.Info, time.Time)
	// Info returns the text of a node's last INFO reply. It is used only if Server is nil.
	//
	// Deprecated: Set Server.
	Info func(failover.Node) (text string, at time.Time)
	// Beyond returns when a master's replication offset was first seen to exceed offset; see [Offsets].
	Beyond func(master failover.Node, offset int64) (at time.Time, ok bool)
	// Facts returns the description of a replica set, based on [failover.Machine.Facts].
	Facts func(name string) *topology.Set
	// Name maps a sentinel ID to its display name, host:port.
	Name func(id string) string
}

// Master returns one master, false if there is none of that name. The servers are projections of the
// replica set's description; the pause and the failover record come from the replicated state.
func (v View) Master(name string) (Master, bool) {
	m, ok := v.Machine.Master(v.Now, name)
	if !ok {
		return Master{}, false
	}
	usable, known := v.Machine.Usable(name)
	facts := v.Facts(name)
	out := Master{
		Name: name, Addr: facts.Master.Addr, Flags: facts.Master.Entry.Flags, ConfigEpoch: facts.Epoch,
		Node: v.node(&facts.Master), DownAfter: m.Settings.DownAfter.Seconds(), Detection: facts.Detection,
		Sentinels: Sentinels{Known: known, Usable: usable, Quorum: facts.Quorum, Votes: facts.Votes,
			Spare: usable - max(facts.Quorum, known/2+1)},
		Next: facts.Next, Proxies: facts.Proxies, GoneProxies: facts.GoneProxies, Paused: m.Paused, RecentLoss: facts.RecentLoss(), Backup: facts.Backups.Status(facts.At),
		Replicas: []Replica{}, Problems: []Problem{}, Findings: diagnosis.Diagnose(facts), Facts: facts,
	}
	if m.SDown {
		out.DownSince = new(v.Wall(v.Now).Add(-m.SDownTime))
	}
	if m.Paused && m.PausedFor >= 0 {
		out.PausedUntil = new(v.Wall(v.Now).Add(m.PausedFor))
	}
	for _, f := range out.Findings {
		out.Health = max(out.Health, f.Health)
		if f.Code != "" {
			out.Problems = append(out.Problems, Problem{f.Code, f.Line()})
		}
		if f.Is(diagnosis.KindCertificateSoon, diagnosis.KindSettingPending) {
			out.Warnings = append(out.Warnings, f.Line())
		}
	}
	if m.Claim != nil {
		r := failover.Record{Name: name, Attempt: *m.Claim, Outcome: "running"}
		out.Failover = new(v.failover(&r))
	}
	for i := range facts.Replicas {
		out.Replicas = append(out.Replicas, v.replica(facts, &facts.Replicas[i]))
	}
	out.Status = statusOf(&out, m)
	return out, true
}

// statusOf returns the most severe status that applies.
func statusOf(o *Master, m failover.MasterView) Status {
	switch {
	case m.Claim != nil && m.Claim.Step != failover.StepSwitched:
		return StatusFailover
	case m.SDown:
		return StatusDown
	case len(o.Problems) > 0, o.Sentinels.Spare < 0:
		return StatusAtRisk
	case o.Health > diagnosis.Healthy:
		return StatusDegraded
	}
	return StatusOK
}

func (v View) server(n failover.Node) (*info.Server, time.Time) {
	if v.Server == nil {
		text, at := v.Info(n)
		return new(info.ParseServer(text, time.Time{})), at
	}
	s, at := v.Server(n)
	return &s, at
}

func (v View) node(server *topology.Server) Node {
	s, at := v.server(server.Entry.Node)
	n := Node{Up: server.Available(), Trouble: string(server.Entry.Trouble), Latency: server.Service.Latency, ConnectTime: server.Service.ConnectTime,
		Version: s.Version, Clients: -1, Ops: -1, Memory: cmp.Or(s.Memory, -1), Offset: -1, InfoFrom: -1}
	if s.Known() {
		n.Clients, n.Ops, n.Offset = s.Load.Clients, s.Load.OpsPerSecond, s.MasterOffset
		n.Traffic = trafficOf(&s.Traffic)
	}
	if !at.IsZero() {
		n.InfoFrom = v.Now.Sub(at).Milliseconds()
	}
	return n
}

func (v View) replica(set *topology.Set, s *topology.Server) Replica {
	out := Replica{
		Addr: s.Addr, Flags: s.Entry.Flags, Node: v.node(s), LinkUp: s.Entry.MasterLinkUp, Priority: s.Entry.Priority,
		Unfit: s.WhyUnfit(), Next: set.Next == s.Addr, Diverged: s.Diverged(),
	}
	if reported, _ := v.server(s.Entry.Node); out.Up {
		out.Progress = reported.Progress().String()
	}
	out.LagBytes, out.LagSeconds = v.lag(set.Master.Entry.Node, &s.Entry)
	if out.Async = s.Async; s.Async && s.LagKnown {
		out.LagSeconds = s.Lag.Seconds()
	}
	return out
}

// lag returns a replica's replication lag, or -1 if unknown. It prefers the master's INFO, which
// samples both offsets at the same instant. For a disconnected replica, seconds is the time since its
// link went down.
func (v View) lag(node failover.Node, r *topology.Entry) (bytes int64, seconds float64) {
	master, masterAt := v.server(node)
	if !master.Known() || master.MasterOffset < 0 {
		return -1, -1
	}
	i := slices.IndexFunc(master.Acks, func(a info.Ack) bool { return a.Addr == r.Node.Addr || a.Addr == r.Addr })
	if i < 0 {
		if r.MasterLinkUp || r.InfoRefresh == 0 || r.MasterLinkDown < 0 {
			return -1, -1
		}
		return max(0, master.MasterOffset-r.Offset), r.MasterLinkDown.Seconds()
	}
	acked := master.Acks[i].Offset
	bytes, known := info.Lag(master.MasterOffset, acked)
	if !known {
		return -1, -1
	}
	if at, ok := v.Beyond(node, acked); ok {
		seconds = max(0, masterAt.Sub(at).Seconds())
	}
	return bytes, seconds
}

package overview

import (
	"cmp"
	"slices"
	"strings"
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
	// Facts returns the diagnostic data for a master.
	Facts func(name string) *topology.Set
	// Name maps a sentinel ID to its display name, host:port.
	Name func(id string) string
}

// Master returns one master, false if there is none of that name.
func (v View) Master(name string) (Master, bool) {
	m, ok := v.Machine.Master(v.Now, name)
	if !ok {
		return Master{}, false
	}
	usable, known := v.Machine.Usable(name)
	facts := v.Facts(name)
	masterInfo, at := v.server(m.Node)
	out := Master{
		Name: name, Addr: m.Addr.String(), Flags: m.Flags, ConfigEpoch: m.ConfigEpoch,
		Node: v.node(m.InstanceView, masterInfo, at), DownAfter: m.Settings.DownAfter.Seconds(),
		Sentinels: Sentinels{Known: known, Usable: usable, Quorum: m.Settings.Quorum, Votes: facts.Votes,
			Spare: usable - max(m.Settings.Quorum, known/2+1)},
		Next: facts.Next, Proxies: facts.Proxies, Paused: m.Paused, RecentLoss: facts.RecentLoss(), Backup: facts.Backups.Status(facts.At),
		Replicas: []Replica{}, Problems: []Problem{}, Findings: diagnosis.Diagnose(facts),
	}
	out.Latency, out.ConnectTime = facts.Master.Service.Latency, facts.Master.Service.ConnectTime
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
	for i, r := range v.Machine.Replicas(v.Now, name) {
		out.Replicas = append(out.Replicas, v.replica(m, r, masterInfo, at, &facts.Replicas[i]))
		out.Replicas[i].Next = facts.Next == facts.Replicas[i].Addr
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

func (v View) node(i failover.InstanceView, s *info.Server, at time.Time) Node {
	n := Node{Up: !i.SDown && !strings.Contains(","+i.Flags+",", ",disconnected,"), Trouble: string(i.Trouble),
		Version: s.Version, Clients: -1, Ops: -1, Memory: cmp.Or(s.Memory, -1), Offset: -1, InfoFrom: -1}
	if s.Known() {
		n.Clients, n.Ops, n.Offset = s.Load.Clients, s.Load.OpsPerSecond, s.MasterOffset
	}
	if !at.IsZero() {
		n.InfoFrom = v.Now.Sub(at).Milliseconds()
	}
	return n
}

func (v View) replica(m failover.MasterView, r failover.ReplicaView, master *info.Server, masterAt time.Time, facts *topology.Server) Replica {
	server, at := v.server(r.Node)
	out := Replica{
		Addr: r.Addr.String(), Flags: r.Flags, Node: v.node(r.InstanceView, server, at),
		LinkUp: r.MasterLinkUp, Priority: r.Priority, Unfit: facts.WhyUnfit(), Diverged: facts.Diverged(),
	}
	out.Latency, out.ConnectTime = facts.Service.Latency, facts.Service.ConnectTime
	out.LagBytes, out.LagSeconds = v.lag(m.Node, r, master, masterAt)
	return out
}

// lag returns a replica's replication lag, or -1 if unknown. It prefers the master's INFO, which
// samples both offsets at the same instant. For a disconnected replica, seconds is the time since its
// link went down.
func (v View) lag(node failover.Node, r failover.ReplicaView, master *info.Server, masterAt time.Time) (bytes int64, seconds float64) {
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
	if at, ok := v.Beyond(node, acked); ok {
		seconds = max(0, masterAt.Sub(at).Seconds())
	}
	return max(0, master.MasterOffset-acked), seconds
}

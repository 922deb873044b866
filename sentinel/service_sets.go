package sentinel

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/probe"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/topology"
	"github.com/vedette-ha/vedette/sentinel/internal/healthcheck"
	"github.com/vedette-ha/vedette/sentinel/overview"
	"github.com/vedette-ha/vedette/sentinel/parse"
	"github.com/vedette-ha/vedette/sentinel/quorum"
)

// A fault may be visible from only some hosts. A sentinel that measures one therefore reports it to its
// peers, so that all of them reach the same diagnosis. These reports never affect a failover.

const (
	maxObservationBytes = 64 << 10
	// proxyStuckAfter is longer than a planned failover may hold clients.
	proxyStuckAfter = 6 * time.Second
)

// setService is the measurement state of a replica set, which outlives its masters.
type setService struct {
	startRecorded bool // the timeline has the start of this sentinel
	reviewedAt    time.Time
	reported      bool                       // the last report to the peers listed a fault
	observations  map[string]peerObservation // by sentinel ID
	stuckProxies  map[string]time.Time       // by proxy ID: since when it has not served its clients
}

type peerObservation struct {
	topology.Observation
	from, master string
	at           time.Time
}

// serviceOf returns the state of a monitored replica set, which it creates if necessary.
func (lp *loop) serviceOf(name string) *setService {
	set := lp.services[name]
	if set == nil {
		set = &setService{}
		lp.services[name] = set
	}
	return set
}

// reviewSet tracks the proxies of a replica set, and reports faults to the peers.
func (lp *loop) reviewSet(m *failover.Master, now time.Time) {
	set := lp.serviceOf(m.Name)
	if now.Sub(set.reviewedAt) < probe.SuspectInterval {
		return
	}
	set.reviewedAt = now
	lp.trackProxies(set, m, now)
	o := topology.Observation{ProxyFault: lp.proxyFault(m.Name), PartitionedProxies: lp.proxies.Partitioned(m.Name), PortFaults: lp.proxies.PortFaults(m.Name),
		Servers: map[string]topology.Service{}}
	for _, node := range lp.nodesOf(m) {
		if n := lp.links[node]; n != nil {
			if service := n.measure(now); service.Impaired() {
				o.Servers[node.Addr.String()] = service
			}
		}
	}
	for id, n := range lp.sentinels {
		if service := n.service.Service(now); service.Impaired() {
			o.Servers[id] = service // the receiver knows its address
		}
	}
	o.Reports = lp.s.ownReports()
	wasReported := set.reported
	if set.reported = len(o.Reports)+len(o.Servers)+len(o.PartitionedProxies)+len(o.PortFaults) > 0 || o.ProxyFault != ""; !set.reported && !wasReported {
		return
	}
	text, _ := json.Marshal(o) // cannot fail for this type
	for id, n := range lp.sentinels {
		if !lp.peers[id].Foreign { // older versions reply with an error, which is ignored
			n.command.Send(nil, []any{"SENTINEL", "RAFT", "OBSERVED", lp.s.id, m.Name, text})
		}
	}
}

// handleObserved handles SENTINEL RAFT OBSERVED id name json.
func (c *session) handleObserved(ctx context.Context, args [][]byte) error {
	o := peerObservation{from: string(args[0]), master: string(args[1])}
	if !parse.IsRunID(o.from) || len(args[2]) > maxObservationBytes || json.Unmarshal(args[2], &o.Observation) != nil {
		return resp.ErrSyntax
	}
	if !c.s.quorum.Credits(c.conn, o.from) {
		return resp.NewError(quorum.ReplyUnproven)
	}
	c.s.enqueuePeerReport(ctx, o)
	return c.ok(nil)
}

func (lp *loop) storeObservation(o peerObservation, now time.Time) {
	if lp.sentinels[o.from] == nil || lp.m.Agreed().Master(o.master) == nil {
		return
	}
	set := lp.serviceOf(o.master)
	if set.observations == nil {
		set.observations = map[string]peerObservation{}
	}
	maps.DeleteFunc(set.observations, func(_ string, o peerObservation) bool { return now.Sub(o.at) > healthcheck.ReportTTL })
	o.at, o.Reports = now, topology.BoundReports(o.Reports)
	set.observations[o.from] = o
}

// addServiceFacts adds the client-side measurements to f. nodes are the master and the replicas of f.
func (lp *loop) addServiceFacts(f *topology.Set, w ownFacts, nodes []failover.Node) {
	now, set := time.Now(), lp.serviceOf(f.Name)
	f.ProxyFault = lp.proxyFault(f.Name)
	for _, p := range f.Proxies {
		if since, stuck := set.stuckProxies[p.ID]; stuck && set.reviewedAt.Sub(since) >= proxyStuckAfter {
			f.StuckProxies = append(f.StuckProxies, p)
		}
	}
	for i := range f.Sentinels {
		if n := lp.sentinels[f.Sentinels[i].ID]; n != nil {
			f.Sentinels[i].SlowReplies = n.service.Service(now).SlowReplies
		}
	}
	for _, id := range slices.Sorted(maps.Keys(set.observations)) {
		o := set.observations[id]
		if now.Sub(o.at) > healthcheck.ReportTTL {
			continue
		}
		shown := topology.Observation{By: w.name(id), ProxyFault: o.ProxyFault, PartitionedProxies: o.PartitionedProxies, PortFaults: o.PortFaults, Servers: map[string]topology.Service{}}
		for _, node := range nodes { // sentinels may differ in announce-hostnames
			if service, ok := o.Servers[node.Addr.String()]; ok {
				n := lp.links[node]
				service.Unreachable = service.Unreachable && n != nil && n.responsive && n.service.Steady(now)
				shown.Servers[lp.m.Shown(node.Addr).String()] = service
			}
		}
		for _, s := range f.Sentinels {
			if service, ok := o.Servers[cmp.Or(s.ID, lp.s.id)]; ok {
				shown.Servers[s.Addr] = service
			}
		}
		f.Observations = append(f.Observations, shown)
	}
	for i := range f.Replicas {
		f.Replicas[i].Lag, f.Replicas[i].LagKnown = lp.lagOf(nodes[0], nodes[i+1].Addr)
		if r := &f.Replicas[i]; r.Async && (!r.LagKnown || !r.LinkUp) {
			r.Lag, r.LagKnown = lp.links[nodes[0]].lagWhileAbsent(lp.m.Agreed().Master(f.Name), r)
		}
	}
}

// lagOf returns how long ago the master had already written more than a replica has acknowledged.
func (lp *loop) lagOf(master failover.Node, replica failover.Addr) (lag time.Duration, known bool) {
	if n := lp.links[master]; n != nil {
		for _, ack := range n.parsedInfo.Acks {
			if ack.Addr == replica || ack.Addr == lp.m.Shown(replica) {
				return n.lagAt(ack.Offset)
			}
		}
	}
	return 0, false
}

// lagWhileAbsent is like lagOf for a standby that does not receive the stream. It uses the last known offset.
func (n *nodeLinks) lagWhileAbsent(m *failover.Master, r *topology.Server) (lag time.Duration, known bool) {
	offset := r.Info.Offset
	if l := m.Lineage; l != nil {
		at, _ := l.Replica(r.Entry.Node.Addr)
		offset = max(offset, at.Acked)
	}
	if n == nil || n.infoAt.IsZero() || offset <= 1 { // a replica without data reports 1
		return 0, false
	}
	return n.offsets.Lag(offset), true
}

// lagAt returns the lag of a replica that has acknowledged the given offset, as of the master's last INFO.
func (n *nodeLinks) lagAt(acked int64) (lag time.Duration, known bool) {
	if _, known := info.Lag(n.parsedInfo.MasterOffset, acked); !known {
		return 0, false
	}
	if at, ok := n.offsets.Beyond(acked); ok {
		return max(0, n.infoAt.Sub(at)), true
	}
	return 0, true
}

// proxyFault describes the fault of this sentinel's proxy-port for a master, or returns "".
func (lp *loop) proxyFault(name string) string {
	port, configured := lp.s.opts.Config.ProxyPorts[name]
	if _, running := lp.s.embeddedProxies.Load(name); !configured || running {
		return ""
	}
	return fmt.Sprintf("proxy-port %d is not open", port)
}

// trackProxies notes which proxies have no master, route to a replica, or keep most clients waiting.
func (lp *loop) trackProxies(set *setService, m *failover.Master, now time.Time) {
	before := set.stuckProxies
	set.stuckProxies = nil
	if n := lp.links[failover.Node{Master: m.Name, Addr: m.Addr}]; m.Claim != nil || n == nil || !n.responsive {
		return
	}
	for id, p := range lp.proxies.Live(m.Name) {
		toReplica := slices.ContainsFunc(lp.nodesOf(m)[1:], func(n failover.Node) bool { return lp.m.Shown(n.Addr).String() == p.Master })
		if p.Master != "" && !toReplica && 2*p.Waiting <= p.Clients {
			continue
		}
		if set.stuckProxies == nil {
			set.stuckProxies = map[string]time.Time{}
		}
		if set.stuckProxies[id] = now; !before[id].IsZero() {
			set.stuckProxies[id] = before[id]
		}
	}
}

// historyOf returns the history of node's replica set if node is its master, and nil otherwise.
func (lp *loop) historyOf(node failover.Node) *overview.History {
	if m := lp.m.Agreed().Master(node.Master); m == nil || node.IsSentinel() || m.Addr != node.Addr {
		return nil
	}
	return &lp.histories.Of(node.Master).Charts
}

func (lp *loop) recordLatency(node failover.Node, now time.Time, took time.Duration) {
	if h := lp.historyOf(node); h != nil {
		h.Add(lp.s.opts.Wall(now), overview.Latency, took.Seconds())
	}
}

func (lp *loop) recordConnectTime(node failover.Node, now time.Time, took time.Duration) {
	if h := lp.historyOf(node); h != nil {
		h.Add(lp.s.opts.Wall(now), overview.ConnectTime, took.Seconds())
	}
}

// recordLoad adds a master's last INFO to the history.
func (lp *loop) recordLoad(n *nodeLinks) {
	h, i := lp.historyOf(n.command.Node), &n.parsedInfo
	if h == nil {
		return
	}
	at := lp.s.opts.Wall(n.infoAt)
	h.Add(at, overview.Throughput, float64(i.Load.OpsPerSecond))
	h.Add(at, overview.Memory, float64(i.Memory))
	h.AddTraffic(at, &i.Traffic)
	for _, ack := range i.Acks {
		if lag, known := n.lagAt(ack.Offset); known {
			h.Add(at, overview.Lag, lag.Seconds())
		}
	}
}

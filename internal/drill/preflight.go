package drill

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/text/plural"
)

// Grade is the severity of a [Check].
type Grade string

// Grades, in order of increasing severity.
const (
	Good    Grade = "ok"
	Warning Grade = "warning" // the drill can start, but the operator should review this
	Halt    Grade = "stop"    // the drill must not start
)

// Check is the result of one preflight check.
type Check struct {
	Grade  Grade  `json:"grade"`
	Text   string `json:"text"`
	Advice string `json:"advice,omitempty"`
}

// Facts holds the preflight information that is not in the deployment snapshot.
type Facts struct {
	Clients      []Peer   // the master's clients, by descending connection count
	WriteErr     error    // result of a test write
	Refused      []string // required commands that the ACL denies
	AOFEnabled   bool     // the master has an append-only file
	OnMasterHost bool     // the drill runs on the master's host
	Evicts       bool     // the master is near maxmemory and may evict probe keys
	NoLoss       bool     // no-loss mode is in effect
	OverRedis    bool     // that mode is enabled over Redis servers, where it covers only the clients of a proxy
	NeedsAll     bool     // no-loss mode blocks writes if any server fails
	Proxy        ProxyChoice
}

// Peer is a group of connections to the master with the same client name or host.
type Peer struct {
	Name  string `json:"name"` // CLIENT SETNAME, or the host
	Count int    `json:"connections"`
}

// Plan is the result of the preflight.
type Plan struct {
	Checks []Check  `json:"checks"`
	Will   []string `json:"will"` // descriptions of the planned actions
	Cost   []string `json:"cost"` // expected impact on clients
}

// Ready reports whether the drill may begin.
func (p *Plan) Ready() bool {
	for _, c := range p.Checks {
		if c.Grade == Halt {
			return false
		}
	}
	return true
}

func (p *Plan) add(g Grade, advice, format string, args ...any) {
	p.Checks = append(p.Checks, Check{Grade: g, Text: fmt.Sprintf(format, args...), Advice: advice})
}

// Preflight checks whether s can start, and describes its actions and their impact on clients.
func Preflight(s Scenario, name string, p *admin.Snapshot, f Facts, caps Capabilities) Plan {
	var plan Plan
	m := p.Master(name)
	if m == nil {
		for i := range p.Warnings {
			if w := &p.Warnings[i]; w.Is(diagnosis.KindUnknownMaster, diagnosis.KindNoSentinel) {
				plan.add(Halt, w.Advice, "%s", w.Text)
				return plan
			}
		}
		plan.add(Halt, "vedette status lists the monitored masters.", "The sentinels do not monitor a master named %q.", name)
		return plan
	}
	plan.checkSentinels(s, m, p)
	plan.checkFailoverState(s, m)
	plan.checkReplicas(m)
	plan.checkMaster(s, m, f, caps)
	plan.checkProxy(f.Proxy)
	if f.OverRedis && !f.Proxy.Usable() {
		plan.add(Warning, "Select one with --proxy HOST:PORT.", "The drill cannot verify no-loss mode: over Redis servers it covers only the clients of a proxy.")
	}
	if s.StopsProcess && caps.HealText == "" && !caps.Restarts {
		p := Check{Grade: Warning, Text: fmt.Sprintf("No restart method is configured. When prompted, you have %v to restart each stopped process.", caps.RestartTimeout),
			Advice: "Give --exec-heal, or --restarts if a service manager does it."}
		plan.Checks = append(plan.Checks, p)
	}
	if s.Name == "partition-master" && f.OnMasterHost {
		plan.add(Halt, "Run it on the majority side: "+otherHosts(m, p)+".",
			"The drill is running on the host of master %s. The probe would be partitioned with it, keep writing there, and lose those writes.", m.Addr)
	}
	switch {
	case s.MigratesSlots && caps.Neighbor == "":
		plan.add(Halt, "This scenario requires a cluster supervised by the sentinels.", "%s is not in a cluster with another master that owns slots.", m.Addr)
	case s.SwitchesSites && caps.StandbyZone == "":
		plan.add(Halt, "Set availability-zone on the servers, and name the standby zone in exclude-zones.", "%s has no standby replica that is in sync.", m.Addr)
	case !s.Possible(caps):
		plan.add(Halt, "Give --exec-fault and --exec-heal.", "This scenario needs external commands to inject the fault on %s.", m.Addr)
	}
	if plan.Ready() {
		plan.describeImpact(s, name, m, p, f, caps)
	}
	return plan
}

// otherHosts returns a phrase that lists the replica and sentinel hosts other than the master's.
func otherHosts(m *admin.Master, p *admin.Snapshot) string {
	host := func(addr string) string { h, _, _ := net.SplitHostPort(addr); return h }
	var hosts []string
	add := func(addr string) {
		if h := host(addr); h != host(m.Addr) && !slices.Contains(hosts, h) {
			hosts = append(hosts, h)
		}
	}
	for i := range m.Replicas {
		add(m.Replicas[i].Addr)
	}
	for i := range p.Sentinels {
		add(cmp.Or(p.Sentinels[i].Known, p.Sentinels[i].Addr))
	}
	if len(hosts) == 0 {
		return "on a separate host"
	}
	return "on " + strings.Join(hosts, " or ")
}

func (p *Plan) checkSentinels(s Scenario, m *admin.Master, snap *admin.Snapshot) {
	responding, disagreement := 0, ""
	for _, g := range snap.Sentinels {
		switch addr := g.Masters[m.Name].Addr; {
		case !g.Answered:
			p.add(Warning, "Its events will not be recorded during the drill.", "The sentinel %s is not responding: %s", g.Addr, g.Refusal)
		case addr != m.Addr:
			disagreement = fmt.Sprintf("%s reports %q", g.Addr, addr)
			fallthrough
		default:
			responding++
		}
	}
	switch {
	case disagreement != "":
		p.add(Halt, "Wait until all of them agree.", "The sentinels do not agree: the master is %s, but %s.", m.Addr, disagreement)
	default:
		p.add(Good, "", "All %d responding sentinels report %s as the master.", responding, m.Addr)
	}
	switch {
	case m.Replaceable:
		p.add(Good, "", "Failover is possible: %s", m.Verdict)
	case m.Paused && strings.HasPrefix(m.Verdict, "PAUSED"): // reported by checkFailoverState
	default:
		p.add(Halt, "Run vedette why for details.", "Failover is not possible: %s", m.Verdict)
	}
	if (s.Name == "kill-sentinel" || s.Name == "kill-leader-mid-failover") && responding < 3 {
		p.add(Halt, "Run three sentinels.", "With only %d sentinels, stopping one leaves no majority.", responding)
	}
}

func (p *Plan) checkFailoverState(s Scenario, m *admin.Master) {
	if m.Failover != "" && m.Failover != "none" {
		p.add(Halt, "Wait for it to finish.", "A failover is running: %s.", m.Failover)
	}
	switch {
	case m.Paused && s.FailsMaster:
		p.add(Halt, "vedette resume "+m.Name+" re-enables them.", "Automatic failovers are paused.")
	case m.Paused:
		p.add(Warning, "", "Automatic failovers are paused. This drill does not need them.")
	default:
		p.add(Good, "", "No failover is running, and failovers are not paused.")
	}
}

func (p *Plan) checkReplicas(m *admin.Master) {
	eligible := 0
	for i := range m.Replicas {
		r := &m.Replicas[i]
		switch unmet := checkReplicating(r, m.Addr); {
		case unmet != "":
			p.add(Warning, "It is excluded from the drill.", "A replica is unhealthy: %s.", unmet)
		case r.Standby:
		case r.Unfit != "":
			p.add(Warning, "", "%s cannot be promoted: %s.", r.Addr, r.Unfit)
		default:
			eligible++
		}
	}
	if eligible == 0 {
		p.add(Halt, "At least one replica must be in sync.", "No replica could take over.")
		return
	}
	p.add(Good, "", "%s could take over, in sync with the master.", plural.Count(eligible, "replica"))
}

func (p *Plan) checkMaster(s Scenario, m *admin.Master, f Facts, caps Capabilities) {
	if f.WriteErr != nil {
		p.add(Halt, "Set the probe's credentials with --data-user and --data-password-file; it needs SET, GET, MGET and DEL on vedette:drill:*.",
			"The probe cannot write to %s: %v", m.Addr, f.WriteErr)
	} else {
		p.add(Good, "", "The probe can write to %s.", m.Addr)
	}
	if len(f.Refused) > 0 {
		p.add(Halt, "Grant these commands to --data-user, or inject faults with --exec-fault.", "%s refuses %s.", m.Addr, strings.Join(f.Refused, ", "))
	}
	if f.Evicts {
		p.add(Warning, "Evicted probe keys would be counted as lost writes.", "%s is near maxmemory and evicts keys.", m.Addr)
	}
	if s.Name == "kill-master" && caps.Restarts {
		p.Checks = append(p.Checks, Check{Grade: Warning, Text: fmt.Sprintf("If the service manager restarts %s within %v, there is no failover and the drill fails.", m.Addr, m.DownAfter),
			Advice: "Use freeze-master instead, which lasts long enough for a failover."})
	}
	// Vedette's replica guard refuses to sync from a master that restarted with stale data. Redis and
	// Valkey replicas lack this protection, but in no-loss mode their master restarts parked.
	unguarded := slices.ContainsFunc(m.Replicas, func(r admin.Replica) bool { return r.Guard != "on" })
	if s.Name == "kill-master" && caps.FaultText != "" && !f.AOFEnabled && unguarded && !f.OverRedis {
		p.add(Warning, fmt.Sprintf("Make sure that nothing restarts it within %v.", m.DownAfter),
			"%s has no append-only file. If it restarts before the failover, replicas without Vedette's replica guard may sync its stale or empty dataset.", m.Addr)
	}
}

// Obstacle returns the text of the first check that prevents the drill from starting, or "".
func (p *Plan) Obstacle() string {
	for _, c := range p.Checks {
		if c.Grade == Halt {
			return c.Text
		}
	}
	return ""
}

// MergePlans combines the plans of scenarios that run in sequence. It lists scenarios rather than
// actions, because later targets depend on earlier failovers.
func MergePlans(scenarios []Scenario, plans []Plan) Plan {
	if len(plans) == 1 {
		return plans[0]
	}
	var all Plan
	for i, p := range plans {
		for _, c := range p.Checks {
			if !slices.Contains(all.Checks, c) {
				all.Checks = append(all.Checks, c)
			}
		}
		all.Will = append(all.Will, scenarios[i].Title+". "+scenarios[i].About)
		for _, c := range p.Cost {
			if c != noImpact && !slices.Contains(all.Cost, c) {
				all.Cost = append(all.Cost, c)
			}
		}
	}
	return all
}

const (
	noImpact          = "Clients of the master are not affected."
	directConnections = "Direct connections have no such guarantee."
	blockedWrites     = "Writes stop until the failed server is back in sync: no-loss mode has no replica to spare."
)

// describeImpact fills in p.Will and p.Cost.
func (p *Plan) describeImpact(s Scenario, name string, m *admin.Master, snap *admin.Snapshot, f Facts, caps Capabilities) {
	for _, o := range Preview(s, name, snap, caps) {
		if o.Kind == DisarmCrash {
			continue // canceling the simulated crash matters only if the drill is aborted
		}
		if line := fmt.Sprintf("The %s %s %s.", o.Role, o.Node, o.Text); !slices.Contains(p.Will, line) {
			p.Will = append(p.Will, line)
		}
	}
	if s.MigratesSlots {
		p.Cost = append(p.Cost, "Commands on these slots pause briefly during each of the two migrations. No write is lost.")
		return
	}
	if f.NeedsAll && s.Name == "restart-replicas" {
		p.Cost = append(p.Cost, blockedWrites)
		return
	}
	if !s.FailsMaster && s.Name != "switchover" && !s.SwitchesSites {
		p.Cost = append(p.Cost, noImpact)
		return
	}
	clients := 0
	for _, c := range f.Clients {
		clients += c.Count
	}
	if clients == 0 {
		p.Cost = append(p.Cost, fmt.Sprintf("No client is connected to %s now.", m.Addr))
	} else {
		p.Cost = append(p.Cost, fmt.Sprintf("%s disconnected from %s and must reconnect to the new master%s.", plural.CountForm(clients, "connection is", "connections are"), m.Addr, topClients(f.Clients)))
	}
	if clients > 0 && f.Proxy.Addr != "" {
		p.Cost = append(p.Cost, "A proxy reconnects on behalf of its clients.")
	}
	if !s.FailsMaster {
		p.Cost = append(p.Cost, "Writes pause for a moment. No write is lost.")
		return
	}
	wait := time.Duration(m.DownAfter)
	if s.Name == "kill-leader-mid-failover" && !allVedette(snap) {
		wait += 2 * time.Duration(m.Timeout)
	}
	if f.NeedsAll {
		p.Cost = append(p.Cost, blockedWrites)
	} else {
		p.Cost = append(p.Cost, fmt.Sprintf("Writes are unavailable for up to %s, plus the election.", admin.Span(wait)))
	}
	p.Cost = append(p.Cost, expectedLoss(s, m, f, caps))
}

// expectedLoss describes which acknowledged writes the scenario may lose.
func expectedLoss(s Scenario, m *admin.Master, f Facts, caps Capabilities) string {
	switch {
	case f.NoLoss && f.OverRedis:
		return "Behind a proxy, no acknowledged write should be lost: no-loss mode is in effect. " + directConnections
	case f.NoLoss:
		return "No acknowledged write should be lost: no-loss mode is in effect."
	case caps.FaultText != "":
	case s.Name == "kill-master":
		return "No acknowledged write should be lost: the master shuts down gracefully."
	default:
		return "No acknowledged write should be lost: the frozen master accepts no writes but keeps replicating."
	}
	best := int64(-1)
	for _, r := range m.Replicas {
		if r.Unfit == "" && r.Lag >= 0 && (best < 0 || r.Lag < best) {
			best = r.Lag
		}
	}
	if best <= 0 {
		return fmt.Sprintf("Writes acknowledged just before the fault may be lost. A replica currently has no lag, at %d commands per second.", m.Ops)
	}
	return fmt.Sprintf("Unreplicated writes will be lost. The lag is currently %d bytes, at %d commands per second.", best, m.Ops)
}

// topClients formats the clients with the most connections as a parenthesized list.
func topClients(peers []Peer) string {
	const shown = 4
	var parts []string
	for i, c := range peers {
		if i == shown {
			parts = append(parts, "…")
			break
		}
		parts = append(parts, fmt.Sprintf("%s: %d", c.Name, c.Count))
	}
	if len(parts) == 0 {
		return ""
	}
	return " (" + strings.Join(parts, ", ") + ")"
}

// Preview returns the actions of a successful run of s, as far as they can be predicted. It returns nil
// if the master is unknown.
func Preview(s Scenario, name string, p *admin.Snapshot, caps Capabilities) []Action {
	if p.Master(name) == nil {
		return nil
	}
	return New(s, name, p, caps).preview()
}

// preview consumes all steps without waiting and returns their actions.
func (m *Machine) preview() (actions []Action) {
	m.seen = m.start
	for len(m.steps) > 0 {
		s := m.steps[0]
		m.steps = m.steps[1:]
		switch {
		case s.healAll:
			m.steps = append(m.repairs(), m.steps...)
			m.faults = nil
		case s.actions != nil:
			actions = append(actions, s.actions()...)
		}
	}
	for _, s := range m.repairs() {
		if s.actions != nil {
			actions = append(actions, s.actions()...)
		}
	}
	return actions
}

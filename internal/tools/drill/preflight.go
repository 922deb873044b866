package drill

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/text/plural"
	"github.com/vedette-ha/vedette/internal/tools/admin"
)

// Grade says what a [Check] means for the drill.
type Grade string

// The grades, the best first.
const (
	Good Grade = "ok"
	Mind Grade = "warning" // the drill may begin; read it first
	Halt Grade = "stop"    // the drill does not begin
)

// Check is one thing that was looked at before the drill.
type Check struct {
	Grade  Grade  `json:"grade"`
	Text   string `json:"text"`
	Advice string `json:"advice,omitempty"`
}

// Facts are what the master says beyond the picture of the set.
type Facts struct {
	Clients  []Peer   // who is connected to the master, the most connections first
	WriteErr error    // of a write as the probe's, nil if it succeeded
	Refused  []string // commands the drill needs and its user may not send
	KeepsAOF bool     // the master has an append-only file
	Beside   bool     // this program runs on the master's machine
	Evicts   bool     // the master is near maxmemory, and may drop what the probe wrote
}

// Peer is a program or a host with connections to the master.
type Peer struct {
	Name  string `json:"name"` // CLIENT SETNAME, or the host
	Count int    `json:"connections"`
}

// Plan is what a preflight comes to.
type Plan struct {
	Checks []Check  `json:"checks"`
	Will   []string `json:"will"` // what the drill is about to do, in sentences
	Cost   []string `json:"cost"` // what clients will notice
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

// Preflight judges whether s may begin, and says what it will do and cost.
func Preflight(s Scenario, name string, p *admin.Snapshot, f Facts, means Means) Plan {
	var plan Plan
	m := p.Master(name)
	if m == nil {
		plan.add(Halt, "vedette status shows those they watch.", "The sentinels watch no master called %q.", name)
		return plan
	}
	plan.sentinels(s, m, p)
	plan.pauses(s, m)
	plan.replicas(m)
	plan.data(s, m, f, means)
	if s.Ends && means.Mend == "" && !means.Restarts {
		p := Check{Grade: Mind, Text: fmt.Sprintf("Nothing is known that starts again what this drill ends. You have %v to do it when you are told to.", means.Return),
			Advice: "Give --exec-heal, or --restarts if a service manager does it."}
		plan.Checks = append(plan.Checks, p)
	}
	if s.Name == "partition-master" && f.Beside {
		plan.add(Halt, "Run it where it stays with the majority: "+elsewhere(m, p)+".",
			"This program runs on the machine of the master %s: cut off with it, it would go on writing there, and lose all that.", m.Addr)
	}
	switch {
	case s.Moves && means.Neighbour == "":
		plan.add(Halt, "It takes a cluster that the sentinels lead.", "%s is in no cluster with another master that has slots.", m.Addr)
	case !s.Possible(means):
		plan.add(Halt, "Give --exec-fault and --exec-heal.", "Nothing is known that could do this to %s.", m.Addr)
	}
	if plan.Ready() {
		plan.foretell(s, name, m, p, f, means)
	}
	return plan
}

// elsewhere names the machines of the set that the master is not on.
func elsewhere(m *admin.Master, p *admin.Snapshot) string {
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
		return "on a machine of its own"
	}
	return "on " + strings.Join(hosts, " or ")
}

func (p *Plan) sentinels(s Scenario, m *admin.Master, pic *admin.Snapshot) {
	answer, astray := 0, ""
	for _, g := range pic.Sentinels {
		switch addr := g.Masters[m.Name].Addr; {
		case !g.Answered:
			p.add(Mind, "It is not watched during the drill.", "The sentinel %s does not answer: %s", g.Addr, g.Refusal)
		case addr != m.Addr:
			astray = fmt.Sprintf("%s names %q", g.Addr, addr)
			fallthrough
		default:
			answer++
		}
	}
	switch {
	case astray != "":
		p.add(Halt, "Wait until all of them agree.", "The sentinels do not agree: the master is %s, but %s.", m.Addr, astray)
	default:
		p.add(Good, "", "All %d sentinels that answer name %s.", answer, m.Addr)
	}
	switch {
	case m.Replaceable:
		p.add(Good, "", "The master would be replaced if it died now: %s", m.Verdict)
	case m.Paused && strings.HasPrefix(m.Verdict, "PAUSED"): // see pauses
	default:
		p.add(Halt, "vedette why explains it.", "Nobody would replace the master: %s", m.Verdict)
	}
	if (s.Name == "kill-sentinel" || s.Name == "kill-leader-mid-failover") && answer < 3 {
		p.add(Halt, "Run three sentinels.", "Without one of %d sentinels the others decide nothing.", answer)
	}
}

func (p *Plan) pauses(s Scenario, m *admin.Master) {
	if m.Failover != "" && m.Failover != "none" {
		p.add(Halt, "Wait for its end.", "A failover is running: %s.", m.Failover)
	}
	switch {
	case m.Paused && s.Fails:
		p.add(Halt, "vedette resume "+m.Name+" allows them again.", "Automatic failovers are paused.")
	case m.Paused:
		p.add(Mind, "", "Automatic failovers are paused. This drill works all the same.")
	default:
		p.add(Good, "", "No failover is running, and none is paused.")
	}
}

func (p *Plan) replicas(m *admin.Master) {
	fit := 0
	for i := range m.Replicas {
		r := &m.Replicas[i]
		switch lacks := follows(r, m.Addr); {
		case lacks != "":
			p.add(Mind, "It takes no part.", "A replica is not in order: %s.", lacks)
		case r.Unfit != "":
			p.add(Mind, "", "%s could not be promoted: %s.", r.Addr, r.Unfit)
		default:
			fit++
		}
	}
	if fit == 0 {
		p.add(Halt, "One must be in sync first.", "No replica could take over.")
		return
	}
	p.add(Good, "", "%s could take over, in sync with the master.", plural.Count(fit, "replica"))
}

func (p *Plan) data(s Scenario, m *admin.Master, f Facts, means Means) {
	if f.WriteErr != nil {
		p.add(Halt, "--data-user and --data-password-file say who the probe is; it needs SET, GET, MGET and DEL on vedette:drill:*.",
			"The probe cannot write to %s: %v", m.Addr, f.WriteErr)
	} else {
		p.add(Good, "", "The probe can write to %s.", m.Addr)
	}
	if len(f.Refused) > 0 {
		p.add(Halt, "Allow them to the user of --data-user, or break nodes with --exec-fault.", "%s refuses %s.", m.Addr, strings.Join(f.Refused, ", "))
	}
	if f.Evicts {
		p.add(Mind, "Writes of the probe may be counted as lost.", "%s is near maxmemory and evicts keys.", m.Addr)
	}
	if s.Name == "kill-master" && means.Restarts {
		p.Checks = append(p.Checks, Check{Grade: Mind, Text: fmt.Sprintf("If its service manager has %s back within %v, nobody replaces it, and the drill fails.", m.Addr, m.DownAfter),
			Advice: "freeze-master lasts as long as the sentinels need."})
	}
	if s.Name == "kill-master" && means.Break != "" && !f.KeepsAOF {
		p.add(Mind, fmt.Sprintf("Make sure that nothing restarts it within %v.", m.DownAfter),
			"%s has no append-only file. If it is back before the sentinels replace it, it has old data or none, and the replicas copy that.", m.Addr)
	}
}

// Obstacle is the first thing that keeps the drill from beginning, or "".
func (p *Plan) Obstacle() string {
	for _, c := range p.Checks {
		if c.Grade == Halt {
			return c.Text
		}
	}
	return ""
}

// Together is the plan of several scenarios, one after another. Who is hit later is not known
// yet: the master changes in between.
func Together(scenarios []Scenario, plans []Plan) Plan {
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
			if c != unnoticed && !slices.Contains(all.Cost, c) {
				all.Cost = append(all.Cost, c)
			}
		}
	}
	return all
}

const unnoticed = "Clients of the master notice nothing."

// foretell says what will happen.
func (p *Plan) foretell(s Scenario, name string, m *admin.Master, pic *admin.Snapshot, f Facts, means Means) {
	for _, o := range Preview(s, name, pic, means) {
		if o.Do == Disarm {
			continue // only after a drill that did not come to its end
		}
		if line := fmt.Sprintf("The %s %s %s.", o.Role, o.Node, o.Text); !slices.Contains(p.Will, line) {
			p.Will = append(p.Will, line)
		}
	}
	if s.Moves {
		p.Cost = append(p.Cost, "Commands on these slots wait for a moment, twice. No write is lost.")
		return
	}
	if !s.Fails && s.Name != "switchover" {
		p.Cost = append(p.Cost, unnoticed)
		return
	}
	clients := 0
	for _, c := range f.Clients {
		clients += c.Count
	}
	if clients == 0 {
		p.Cost = append(p.Cost, fmt.Sprintf("No client is connected to %s now.", m.Addr))
	} else {
		p.Cost = append(p.Cost, fmt.Sprintf("%s cut off from %s and must connect to the new master%s.", plural.CountForm(clients, "connection is", "connections are"), m.Addr, most(f.Clients)))
	}
	if !s.Fails {
		p.Cost = append(p.Cost, "Writes pause for a moment. No write is lost.")
		return
	}
	wait := time.Duration(m.DownAfter)
	if s.Name == "kill-leader-mid-failover" && !ours(pic) {
		wait += 2 * time.Duration(m.Timeout)
	}
	p.Cost = append(p.Cost, fmt.Sprintf("Nobody can write for about %s, plus the election.", admin.Span(wait)))
	p.Cost = append(p.Cost, expectedLoss(s, m, means))
}

// expectedLoss is what the best replica lacks now.
func expectedLoss(s Scenario, m *admin.Master, means Means) string {
	switch {
	case means.Break != "":
	case s.Name == "kill-master":
		return "No acknowledged write should be lost: the master stops in order."
	default:
		return "No acknowledged write should be lost: the frozen master takes none, and its replicas still get what it has."
	}
	best := int64(-1)
	for _, r := range m.Replicas {
		if r.Unfit == "" && r.Lag >= 0 && (best < 0 || r.Lag < best) {
			best = r.Lag
		}
	}
	if best <= 0 {
		return fmt.Sprintf("What the master acknowledges in its last instant may be lost; a replica has everything now, at %d commands a second.", m.Ops)
	}
	return fmt.Sprintf("What the replicas do not have yet is lost: %d bytes now, at %d commands a second.", best, m.Ops)
}

// most names who has the most connections.
func most(peers []Peer) string {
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

// Preview lists the orders of the regular course of a scenario, as far as they are known now.
// There are none if the master is unknown.
func Preview(s Scenario, name string, p *admin.Snapshot, means Means) []Order {
	if p.Master(name) == nil {
		return nil
	}
	return New(s, name, p, means).preview()
}

// preview lists the orders of the regular course, as far as they are known now.
func (m *Machine) preview() (orders []Order) {
	m.seen = m.start
	for len(m.steps) > 0 {
		s := m.steps[0]
		m.steps = m.steps[1:]
		switch {
		case s.mendAll:
			m.steps = append(m.repairs(), m.steps...)
			m.damage = nil
		case s.orders != nil:
			orders = append(orders, s.orders()...)
		}
	}
	for _, s := range m.repairs() {
		if s.orders != nil {
			orders = append(orders, s.orders()...)
		}
	}
	return orders
}

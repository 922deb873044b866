// Package plan decides what `vedette apply` does. [Make] turns a goal and one observation into ordered steps.
// It performs no I/O and reads no clock. actions.go has a row for each kind of step.
//
// A plan is never stored. The executor runs its first step, observes again and asks for a new one, so resuming
// is the same as starting. Invariant: after any step, and after any part of one, the next plan leads to the goal.
package plan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/cli/internal/deployfile"
	"github.com/vedette-ha/vedette/cli/internal/operators"
	"github.com/vedette-ha/vedette/internal/desired"
	"github.com/vedette-ha/vedette/internal/reference/bundle"
)

// Step is one action. It contains no secret.
type Step struct {
	Action Action `json:"action"`
	Host   string `json:"host,omitempty"`
	Set    string `json:"set,omitempty"`
	Text   string `json:"text"`
	// Blocked says why the step cannot run. Every step that depends on it is blocked too.
	Blocked string `json:"blocked,omitempty"`

	On      Placement `json:"-"`
	Process string    `json:"-"` // the name of the process, for Restart, Stop, AddCopy and Discard
	// Vacates, if set, is the member that the step disturbs: the deployment must be healthy, and able to spare it.
	Vacates   string                  `json:"-"`
	Values    map[desired.Item]string `json:"-"`
	Prefix    string                  `json:"-"` // of the keys in [Record.Values] that the step concerns
	Instances []bundle.Instance       `json:"-"`
	Bytes     int64                   `json:"-"` // for Limit and AddCopy
	Port      int                     `json:"-"` // for Expose
	Operators []operators.Key         `json:"-"` // for Share

	variant variant
	reverts []desired.Item // those of Values whose lines are deleted
	serial  int            // of the bundles when the step begins

	isLastMove bool
}

func (s Step) String() string { return strings.TrimPrefix(s.Host+": "+s.Text, ": ") }

// NeedsMaster reports whether the step can be planned and run only while the master is known.
func (s Step) NeedsMaster() bool {
	needs := s.Action.Row().needs
	return s.Vacates != "" || needs&master != 0 || (needs&masterForClients != 0 && s.On.Role != Member)
}

// Plan is the way from an observation to the goal.
type Plan struct {
	Steps []Step
	// Refusals say why no step may run.
	Refusals []string
	// Effects need consent, without which no step may run either.
	Effects []Effect
	// Down, if set, means that no master is known, and that no step would change that. It says what to do.
	Down  string
	Drift []Drift
	Notes []string
	// Hosts is set if the plan changes which of them run a process. MovedBytes estimates the data that they receive.
	Hosts      []HostLoad
	MovedBytes int64
}

// Next returns the step to run, or nil.
func (p *Plan) Next() *Step {
	if i := slices.IndexFunc(p.Steps, func(s Step) bool { return s.Blocked == "" }); i >= 0 && len(p.Refusals)+len(p.Unaccepted()) == 0 && p.Down == "" {
		return &p.Steps[i]
	}
	return nil
}

type planner struct {
	Plan
	g *Goal
	s *State

	// The rest is the state that the steps so far will produce.
	spec            bundle.Spec
	record          Record
	wanted, leaving []Placement
	masters         map[string]bool // the hosts that are known to have one
	delivered       map[string]bool // by machine
	current         []Placement     // they have the latest bundle
	started         []Placement
	installed       []string        // the members that start from the current bundle
	copied          []Move          // the processes that start from the current bundle on other members
	isOverfull      map[string]bool // by host
	downgraded      bool
	// incomplete says which member is out of service. It blocks the steps that need all of them.
	incomplete string
}

// Make returns the plan. Its order adds redundancy before it takes any away, and changes the members before
// their clients.
func Make(g *Goal, s *State) Plan {
	p := &planner{g: g, s: s, wanted: Placements(g.File), delivered: map[string]bool{}, masters: map[string]bool{}, isOverfull: map[string]bool{}}
	var changes []string
	p.spec, p.record, changes = Target(g, s)
	p.leaving = slices.DeleteFunc(slices.Clone(p.record.Placed), func(on Placement) bool { return on.In(p.wanted) })
	if s.Live != nil {
		for _, r := range s.Live.Instances {
			p.masters[r.Master] = true
		}
	}
	if p.checkDirectory(); len(p.Refusals) > 0 {
		return p.Plan
	}
	if g.Uninstall {
		p.checkUninstall()
		p.uninstallAll()
		return p.Plan
	}
	p.checkLockable()
	p.checkRebuild()
	p.checkFile()
	p.checkPlacement()
	if !p.checkSets() {
		return p.Plan
	}
	goal := p.spec
	p.changeOperators()
	p.save(changes)
	interrupted, found := p.takeInterruptedDiscard()
	p.startMembers()
	if found {
		p.discard(interrupted)
	}
	if s.Live == nil && !p.revives() {
		p.Down = p.diagnoseOutage()
	}
	p.refreshMembers()
	p.joinShards()
	p.setValues(true)
	p.bridgeZoneRules()
	p.withdrawSets()
	p.moveBeforeRemoval()
	p.removeMembers()
	p.renewOutsiders()
	p.downgrade()
	p.restartMembers()
	p.update()
	p.changeSets()
	p.move(afterRemoval)
	p.configure()
	p.move(configured)
	p.expose()
	p.spread()
	p.clients()
	p.rotate()
	p.shareChanges()
	p.checkHosts()
	p.describeRest()
	p.noteIdleHosts()
	p.noteLoneZones()
	p.describeHosts(&goal)
	p.noteUnevenGrowth()
	return p.Plan
}

// add appends a step, with the arguments of its text. It is blocked if it lacks what it needs.
func (p *planner) add(step Step, args ...any) {
	row := step.Action.Row()
	step.Host, step.Text = step.On.Name, fmt.Sprintf(row.texts[step.variant], args...)
	switch {
	case step.Blocked != "":
	case step.Vacates != "" && p.incomplete != "", step.NeedsMaster() && p.s.Live == nil && p.incomplete != "":
		step.Blocked = p.incomplete
	case row.needs&ssh == 0:
	case step.On.Manual:
		step.Blocked = "it has no ssh; " + p.byHand(step)
	default:
		step.Blocked = p.s.Hosts[step.Host].Err
	}
	p.Steps = append(p.Steps, step)
}

func (p *planner) byHand(step Step) string {
	switch step.Action {
	case Install, Start, Refresh:
		return "run vedette install there, with " + (&bundle.Directory{Path: p.s.Path, Spec: p.spec}).BundlePath(step.Host)
	case FailOver:
		return "run vedette failover --here there"
	case Uninstall:
		return "run vedette uninstall there"
	}
	return "do this yourself"
}

func (p *planner) lastIsBlocked() bool { return p.Steps[len(p.Steps)-1].Blocked != "" }

func (p *planner) note(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(p.Notes, text) {
		p.Notes = append(p.Notes, text)
	}
}

func (p *planner) refuse(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(p.Refusals, text) {
		p.Refusals = append(p.Refusals, text)
	}
}

func (p *planner) save(changes []string) {
	switch {
	case p.s.New:
		p.add(Step{Action: Save, variant: newDirectory}, p.s.Path)
	case len(changes) > 0 && p.s.Seeded && p.s.Live == nil:
		p.refuse("%s holds the bundles of a rebuild, which must be installed first; until then, undo this in the file: %s", p.s.Path, strings.Join(changes, "; "))
	case len(changes) > 0:
		p.add(Step{Action: Save}, strings.Join(changes, "; "))
	}
}

// revives reports whether the steps so far, or new certificates, can bring up a master.
func (p *planner) revives() bool {
	for _, on := range p.members() {
		joins := (p.record.Formed || p.spec.Hosts[slices.Index(p.spec.HostNames(), on.Name)].Join) && !p.s.Seeded
		h := p.s.Hosts[on.Name]
		if expires := h.Bundles[Member].Expires; on.In(p.started) && (h.Configured || !joins) || !expires.IsZero() && expires.Before(p.s.Now) {
			return true
		}
	}
	return false
}

// describeRest notes what apply does not manage.
func (p *planner) describeRest() {
	f, live := p.g.File, p.s.Live
	if slices.ContainsFunc(f.Sets(), func(s deployfile.Set) bool { return s.Backup != nil && s.Backup.Host.Name == "" }) {
		p.note("The backup has no host in the file, so apply does not install, renew or upgrade it.")
	}
	if slices.ContainsFunc(p.wanted, func(on Placement) bool { return on.Manual && (on.Role != Member || p.g.Upgrade) }) {
		p.note("Hosts without ssh are yours to install, renew and upgrade. Their bundles are in %s/bundles.", p.s.Path)
	}
	if n := len(p.spec.GoalOf(bundle.Sentinel)); n%2 == 0 && (n != len(p.s.Spec.GoalOf(bundle.Sentinel)) || p.s.Unused()) {
		p.note("%d sentinels tolerate no more failures than %d.", n, n-1)
	}
	if p.s.Unused() && p.spec.Reference(p.spec.Revision, nil).Preference() == "consistency" {
		p.note("While one data host is down, the other continues alone, and new writes have only one copy (no-loss-prefer consistency).")
	}
	if live == nil {
		return
	}
	known := slices.DeleteFunc(slices.Clone(p.record.Placed), func(on Placement) bool { return on.Role != Proxy })
	if len(live.Proxies) > len(known) {
		p.note("The sentinels know more local proxies (%s) than the file has applications. Apply renews and upgrades only those in the file.", strings.Join(live.Proxies, ", "))
	}
	for _, name := range live.Listed {
		if !slices.ContainsFunc(membersOf(p.record.Placed), func(on Placement) bool { return on.Name == name }) {
			p.note("The sentinels also list %s, which is not in the file. Apply leaves it alone.", name)
		}
	}
	for _, finding := range live.Findings {
		p.note("Not healthy: %s", finding)
	}
}

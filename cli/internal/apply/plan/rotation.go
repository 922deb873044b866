package plan

import (
	"cmp"
	"math"
	"slices"

	"github.com/vedette-ha/vedette/internal/reference/bundle"
)

// Rotation says how far to take a rotation. The zero value only delivers the step that one has reached.
type Rotation struct {
	Kind bundle.RotationKind
	Step bundle.RotationStep
	// Early gives direct clients their certificates from the new CA as soon as everything trusts it. They then
	// need new files only once.
	Early bool
	End   bool // revoke the old credentials. It never begins a rotation
}

// concerns reports whether a rotation changes the bundles of a role. Members save the internal secrets themselves.
func concerns(kind bundle.RotationKind, role Role) bool {
	return kind == bundle.RotateCA || (kind == bundle.RotateAdmin) == (role == Member)
}

// Rotate returns the plan for g.Rotation alone. It installs the bundles of the hosts in g.File.
func Rotate(g *Goal, s *State) Plan {
	p := &planner{g: g, s: s, spec: s.Spec, wanted: Placements(g.File)}
	p.refresh(p.wanted, "")
	p.rotate()
	return p.Plan
}

// rotate plans each step of a rotation after every process has the previous one.
func (p *planner) rotate() {
	goal, r := p.g.Rotation, p.spec.Rotation
	isCA, first := goal.Kind == bundle.RotateCA, "vedette apply --rotate "+string(goal.Kind)
	switch {
	case goal.Kind == "" && r != nil:
		p.note("A rotation is in progress, so the old credentials are still valid. Continue with: vedette apply --rotate %s", r.Kind)
		return
	case goal.Kind == "":
		return
	case r == nil && goal.End:
		p.note("No rotation is in progress.")
		return
	case r != nil && r.Kind != goal.Kind:
		p.refuse("another rotation is in progress; continue it with: vedette apply --rotate %s", r.Kind)
		return
	case r == nil && p.spec.AppliedRevision < previousRevision:
		p.refuse("an earlier version wrote this deployment; upgrade it before a rotation")
	case r == nil:
		p.rotationStep(BeginRotation, bundle.StepAdd)
	case goal.End && r.Step == bundle.StepAdd && !p.s.ClientsReissued:
		p.refuse("the new credentials have not been handed out; first complete: %s", first)
	}
	if p.spec.Rotation == nil {
		return
	}
	target := goal.Step
	if !isCA { // passwords are added and revoked without bundles
		target = bundle.StepSwitch
	}
	for step := p.spec.Rotation.Step + 1; step <= target; step++ {
		p.rotationStep(AdvanceRotation, step)
	}
	switch {
	case goal.End && isCA:
		p.add(Step{Action: EndRotation, Blocked: p.rotationBlocker(), variant: ofCA})
		p.note("Applications that connect directly are locked out unless they have loaded %s/application/tls since %s.", p.s.Path, first)
	case goal.End:
		p.add(Step{Action: EndRotation, Blocked: p.rotationBlocker()}, goal.Kind)
	case goal.Early && isCA && !p.s.ClientsReissued:
		p.add(Step{Action: ReissueClients, Blocked: p.rotationBlocker()})
	}
}

func (p *planner) rotationStep(action Action, step bundle.RotationStep) {
	kind, blocked := p.g.Rotation.Kind, p.rotationBlocker()
	next := Step{Action: action, Blocked: blocked, variant: ofCA.when(kind == bundle.RotateCA)}
	switch {
	case step == bundle.StepRevoke:
		next.variant = distrusting
		p.add(next)
	case step == bundle.StepAdd && kind != bundle.RotateCA:
		p.add(next, kind)
	default:
		p.add(next)
	}
	p.spec.Rotation, p.record.Required, p.current = &bundle.Rotation{Kind: kind, Step: step, Serial: math.MaxInt}, 0, nil
	if blocked == "" {
		p.refresh(p.wanted, "")
	}
}

// rotationBlocker names a host that the next step of the rotation could lock out, or returns "".
func (p *planner) rotationBlocker() string {
	i := slices.IndexFunc(p.Steps, func(s Step) bool {
		wouldBeLockedOut := s.On.Role != "" && concerns(p.g.Rotation.Kind, s.On.Role) && !p.g.Accepts(LockOut, s.Host)
		return s.Blocked != "" && (s.On.Role == Member || wouldBeLockedOut)
	})
	switch {
	case i < 0:
		return p.incomplete
	case p.Steps[i].On.Role == Member:
		return cmp.Or(p.incomplete, p.Steps[i].Host+" would be locked out")
	}
	return p.Steps[i].Host + " would be locked out; --accept " + LockOut.Of(p.Steps[i].Host) + " allows that"
}

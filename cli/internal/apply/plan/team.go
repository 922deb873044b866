package plan

import (
	"slices"

	"github.com/vedette-ha/vedette/cli/internal/operators"
	"github.com/vedette-ha/vedette/internal/text/human"
)

// This file plans who can read the copies of the deployment directory. The executor stores one whenever a step has
// changed the directory.

// changeOperators comes before every other step, so that an operator who leaves learns none of their secrets.
func (p *planner) changeOperators() {
	before, after := p.s.Record.Operators, p.g.File.Operators
	if p.s.New || slices.Equal(before, after) {
		return
	}
	for _, key := range after {
		if !key.In(before) && key.Public != p.g.Operator.Public {
			p.cause(AddOperator, key.Name(), "gives %v the CA key and all passwords", key)
		}
	}
	for _, key := range before {
		switch {
		case key.In(after), len(after) == 0:
		case key.Public == p.g.Operator.Public:
			p.cause(RemoveOperator, key.Name(), "removes you, %s, from the operators. To trust the result of this run, a fresh checkout will need --accept %s",
				key.Name(), TrustSigner.Of(key.Fingerprint()))
		default:
			p.note("%s may have kept the secrets. To replace them, run vedette apply --rotate with each of ca, admin, internal and backup, and vedette rotate-password. "+
				"Also end that operator's ssh access.", key.Name())
		}
	}
	if len(after) == 0 {
		p.add(Step{Action: Share, variant: ending}, p.s.Path)
	} else {
		p.add(Step{Action: Share, Operators: after}, operatorNames(after))
	}
}

// shareChanges plans a copy of what other commands have changed, or for a member that has missed the last one.
func (p *planner) shareChanges() {
	lacksCopy := func(on Placement) bool { h := p.s.Hosts[on.Name]; return h.Machine != "" && h.Copy < p.s.Copy.Number }
	if keys := p.g.File.Operators; len(keys) > 0 && p.Next() == nil && len(p.Unaccepted()) == 0 && (p.s.Copy.Outdated || slices.ContainsFunc(p.members(), lacksCopy)) {
		p.add(Step{Action: Share, Operators: keys}, operatorNames(keys))
	}
}

func operatorNames(keys []operators.Key) string {
	var names []string
	for _, key := range keys {
		names = append(names, key.Name())
	}
	return human.List(names)
}

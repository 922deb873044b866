package plan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/desired"
	"github.com/vedette-ha/vedette/internal/reference/bundle"
)

// Loss is a kind of effect that needs the operator's consent.
type Loss string

// The losses. The subject of each is a set, unless its comment names another.
const (
	RemoveSet      Loss = "remove-set"
	DeleteBackups  Loss = "delete-backups"
	EvictKeys           = Loss(desired.EvictsKeys)
	StopWrites          = Loss(desired.StopsWrites)
	BlockClients        = Loss(desired.BlocksClients)
	EndPersistence Loss = "end-persistence"
	LockOut        Loss = "lock-out"        // a host
	WidenRights    Loss = "widen-rights"    // of clients
	AddOperator    Loss = "add-operator"    // an operator
	RemoveOperator Loss = "remove-operator" // the operator who runs the plan
	TrustSigner    Loss = "trust-signer"    // the fingerprint of a key that the file does not list
)

// Losses returns all kinds.
func Losses() []Loss {
	return []Loss{RemoveSet, DeleteBackups, EvictKeys, StopWrites, BlockClients, EndPersistence, LockOut, WidenRights, AddOperator, RemoveOperator, TrustSigner}
}

// Of returns the ID of an effect.
func (l Loss) Of(subject string) string { return string(l) + ":" + subject }

// Effect is a loss that a plan causes.
type Effect struct {
	ID       string `json:"id"` // for --accept
	Text     string `json:"text"`
	Accepted bool   `json:"accepted"`
}

// Consent is what the operator accepts.
type Consent struct {
	Accept []string // the IDs of effects
	// Force accepts the removal of sets or, in a run that removes none, every loss of data or service.
	Force bool

	forcesRemoval bool
}

// LimitForce keeps a Force that removes a set from also harming the others. spec is the description before the
// run's first step, because later ones no longer have the set.
func (g *Goal) LimitForce(spec *bundle.Spec) {
	for _, set := range spec.Sets() {
		if _, stays := g.File.Named(set.Name); g.Force && !stays && !set.Cache {
			g.forcesRemoval = true
		}
	}
}

// Accepts reports whether the operator has consented to an effect.
func (c *Consent) Accepts(loss Loss, subject string) bool {
	switch {
	case slices.Contains(c.Accept, loss.Of(subject)):
		return true
	case loss == WidenRights, loss == AddOperator, loss == RemoveOperator, loss == TrustSigner:
		return false
	}
	return c.Force && (loss == RemoveSet || !c.forcesRemoval)
}

// Subjects returns those for which the operator has accepted a loss by name.
func (c *Consent) Subjects(loss Loss) (subjects []string) {
	for _, id := range c.Accept {
		if subject, found := strings.CutPrefix(id, loss.Of("")); found {
			subjects = append(subjects, subject)
		}
	}
	return subjects
}

// cause adds an effect to the plan. Until that is accepted, no step may run.
func (p *planner) cause(loss Loss, subject, format string, args ...any) {
	effect := Effect{loss.Of(subject), fmt.Sprintf(format, args...), p.g.Accepts(loss, subject)}
	if !slices.Contains(p.Effects, effect) {
		p.Effects = append(p.Effects, effect)
	}
}

// Unaccepted returns the IDs of the effects that keep the plan from running.
func (p *Plan) Unaccepted() (ids []string) {
	for _, effect := range p.Effects {
		if !effect.Accepted && !slices.Contains(ids, effect.ID) {
			ids = append(ids, effect.ID)
		}
	}
	return ids
}

package diagnosis

import (
	"cmp"
	"slices"

	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/internal/text/human"
)

// rootsOf returns, for each of the sorted findings, the index of its root cause, which may be its own. Of two
// findings that explain each other, the first is the cause.
func rootsOf(found []Finding, rules []rule, allowed func(cause, effect *Finding) bool) []int {
	roots := make([]int, len(found))
	for i := range roots {
		roots[i] = i
	}
	for _, r := range rules {
		var effects []int
		for e := range found {
			if roots[e] == e && r.effect(&found[e]) {
				effects = append(effects, e)
			}
		}
		for c := range found {
			if cause := &found[c]; r.cause(cause) {
				for _, e := range effects {
					if effect := &found[e]; roots[e] == e && roots[c] != e && r.scope(cause, effect) && allowed(cause, effect) {
						reassign(roots, e, roots[c])
					}
				}
			}
		}
	}
	return roots
}

func reassign(roots []int, from, to int) {
	for i := range roots {
		if roots[i] == from {
			roots[i] = to
		}
	}
}

// omitRestatements sorts found, and turns the findings that restate another into its evidence.
func omitRestatements(found []Finding) []Finding {
	if Sort(found); len(found) < 2 {
		return found
	}
	isGrouped := func(f *Finding) bool { return f.kind().has(grouped) }
	rules := append(restatements(), rule{isGrouped, sameFault, isGrouped})
	roots := rootsOf(found, rules, func(cause, effect *Finding) bool { return cause.Health >= effect.Health })
	kept := make([]Finding, 0, len(found))
	for i, f := range found {
		if roots[i] != i {
			continue
		}
		var also []string
		for e := range found {
			if effect := &found[e]; roots[e] == i && e != i {
				if f.cite(effect.Evidence...); isGrouped(&f) && effect.Kind == f.Kind {
					also = append(also, effect.About)
				}
				f.AffectsClients, f.Code = f.AffectsClients || effect.AffectsClients, cmp.Or(f.Code, effect.Code)
			}
		}
		if len(also) > 0 {
			f.impact("This also affects " + human.List(also) + ".")
		}
		kept = append(kept, f)
	}
	return kept
}

// Card is a cause with the findings that it explains. Its Health and AffectsClients include theirs.
type Card struct {
	Finding
	Effects []Finding `json:"effects,omitempty"`
}

// Fold arranges findings for display, the most important first. Each appears once.
func Fold(found []Finding) (cards []Card) {
	found = slices.Clone(found)
	Sort(found)
	roots := rootsOf(found, explanations(), func(cause, effect *Finding) bool {
		return !effect.IsLoss() && (cause.IsAlarm() || cause.rootCause || !effect.IsAlarm())
	})
	for i := range found {
		if roots[i] != i {
			continue
		}
		c := Card{Finding: found[i]}
		for e := range found {
			if effect := &found[e]; roots[e] == i && e != i {
				c.Effects, c.Health, c.AffectsClients = append(c.Effects, *effect), max(c.Health, effect.Health), c.AffectsClients || effect.AffectsClients
			}
		}
		cards = append(cards, c)
	}
	// What is wrong now precedes what has happened or may happen.
	past := func(c *Card) int { return bit.Of(c.kind().has(outlook|dataLoss) || c.Is(KindRepeatedFailovers)) }
	slices.SortStableFunc(cards, func(a, b Card) int {
		return cmp.Or(cmp.Compare(b.Health, a.Health), bit.Of(b.IsAlarm())-bit.Of(a.IsAlarm()), past(&a)-past(&b))
	})
	return cards
}

// Headline returns the cause of the first card, or "" if nothing is wrong now.
func Headline(cards []Card) string {
	if i := slices.IndexFunc(cards, func(c Card) bool { return c.IsAlarm() && !c.IsLoss() }); i >= 0 {
		return cmp.Or(cards[i].Cause, cards[i].Text)
	}
	return ""
}

// EffectText describes f under its cause. An outage keeps its advice, which may be the only way out.
func (f *Finding) EffectText() string {
	if isOutage(f) {
		return f.Line()
	}
	return f.Text
}

// SplitAlarms divides the result of [Fold].
func SplitAlarms(cards []Card) (alarms, hints []Card) {
	n := 0
	for n < len(cards) && cards[n].IsAlarm() {
		n++
	}
	return cards[:n], cards[n:]
}

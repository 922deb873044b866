package console

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/ordered"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/internal/text/human"
	"github.com/vedette-ha/vedette/internal/text/plural"
)

// The summary shows this many facts of one label, besides the urgent ones. During a fault, it leaves the screen to that.
const maxFacts, maxFactsDuringFault = 5, 1

// sharedFact is a fact with the masters that have it.
type sharedFact struct {
	fact
	masters []*admin.Master
}

// factRows has the facts of all sets, by label: first the urgent ones, and then the newest.
func (s Style) factRows(p *admin.Snapshot) (rows [][]cell) {
	limit := maxFacts
	if p.Health > admin.Healthy {
		limit = maxFactsDuringFault
	}
	all := s.sharedFacts(p)
	slices.SortStableFunc(all, func(a, b sharedFact) int {
		return cmp.Or(cmp.Compare(a.label, b.label), bit.Of(b.urgent)-bit.Of(a.urgent), b.at.Compare(a.at))
	})
	for _, labeled := range ordered.Groups(all, func(f sharedFact) factLabel { return f.label }) {
		shown, omitted := selectFacts(labeled, limit)
		for i, f := range shown {
			if len(f.masters) < len(p.Masters) {
				f.text = human.Few(namesOf(p, f.masters), maxNamed) + ": " + f.text
			}
			if i == len(shown)-1 && len(omitted) > 0 {
				f.text += describeOmitted(omitted)
			}
			rows = append(rows, []cell{{f.label.String(), dim}, f.cell})
		}
	}
	return rows
}

// sharedFacts lists equal facts once.
func (s Style) sharedFacts(p *admin.Snapshot) (list []sharedFact) {
	var all []sharedFact
	for i := range p.Masters {
		for _, f := range s.facts(p.At, &p.Masters[i]) {
			all = append(all, sharedFact{f, []*admin.Master{&p.Masters[i]}})
		}
	}
	for _, same := range ordered.Groups(all, func(f sharedFact) string { return f.label.String() + f.text }) {
		f := sharedFact{fact: same[0].fact}
		for _, g := range same {
			f.masters = append(f.masters, g.masters...)
		}
		f.masters = slices.Compact(f.masters)
		list = append(list, f)
	}
	return list
}

// selectFacts shows the first few urgent facts of each set, and the first limit of the others.
func selectFacts(list []sharedFact, limit int) (shown, omitted []sharedFact) {
	urgent := map[string]int{}
	for _, f := range list {
		set := setName(f.masters[0])
		switch {
		case f.urgent && urgent[set] < maxNamed:
			urgent[set]++
			shown = append(shown, f)
		case !f.urgent && limit > 0:
			limit--
			shown = append(shown, f)
		default:
			omitted = append(omitted, f)
		}
	}
	return shown, omitted
}

// namesOf returns the names of masters. A cluster's name stands for all of its shards.
func namesOf(p *admin.Snapshot, masters []*admin.Master) (names []string) {
	size := map[string]int{}
	for i := range p.Masters {
		size[setName(&p.Masters[i])]++
	}
	for _, some := range ordered.Groups(masters, setName) {
		if set := setName(some[0]); len(some) == size[set] {
			names = append(names, set)
			continue
		}
		for _, m := range some {
			names = append(names, admin.Printable(m.Name))
		}
	}
	return names
}

func describeOmitted(omitted []sharedFact) string {
	var masters []*admin.Master
	for _, f := range omitted {
		masters = append(masters, f.masters...)
	}
	where := setName(masters[0])
	if sets := len(ordered.Groups(masters, setName)); sets > 1 {
		where = plural.Count(sets, "set")
	}
	return fmt.Sprintf("; %d more in %s", len(omitted), where)
}

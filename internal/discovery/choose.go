package discovery

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/vedette-ha/vedette/internal/text/bit"
)

// Group holds the reports of one deployment's sentinels.
type Group []*Report

// TieError means that the configured sentinels belong to different deployments, and none has more of
// them.
type TieError struct{ A, B *Report }

func (e TieError) Error() string {
	return fmt.Sprintf("the sentinels belong to different deployments, and neither has a majority: %s reports the master %s, and %s reports %s",
		e.A.Sentinel, e.A.Master.Addr, e.B.Sentinel, e.B.Master.Addr)
}

// Choose returns the reports of the deployment that has the most seeds, the addresses that the operator
// configured. Other sentinels do not vote, or a foreign one could outvote the seeds with its own peers.
// The error is a [TieError]. The group is empty if there are no reports.
func Choose(seeds []string, reports []*Report) (Group, error) {
	groups := partition(reports)
	if len(groups) == 0 {
		return nil, nil
	}
	rank := func(a, b Group) int {
		return cmp.Or(b.votes(seeds)-a.votes(seeds), b.accountsFor(seeds)-a.accountsFor(seeds))
	}
	slices.SortStableFunc(groups, rank)
	best := groups[0]
	for _, g := range groups[1:] {
		switch a, b := best.Newest(), g.Newest(); {
		case rank(groups[0], g) != 0:
		case a.lists(b) && b.lists(a): // one was partitioned while the servers were replaced
			best = slices.Concat(best, g)
		default:
			return nil, TieError{a, b}
		}
	}
	return best, nil
}

// partition groups reports by deployment.
func partition(reports []*Report) (groups []Group) {
	for _, r := range reports {
		var merged Group
		groups = slices.DeleteFunc(groups, func(g Group) bool {
			same := slices.ContainsFunc(g, func(o *Report) bool { return sameDeployment(r, o) })
			if same {
				merged = append(merged, g...)
			}
			return same
		})
		groups = append(groups, append(merged, r))
	}
	return groups
}

// Newest returns the most up-to-date report, or nil if g is empty. A sentinel without a quorum may have
// an epoch from before the others were rebuilt, so it comes last.
func (g Group) Newest() *Report {
	if len(g) == 0 {
		return nil
	}
	hasQuorum := func(r *Report) int { return bit.Of(r.Field("no-quorum") == "") }
	support := func(r *Report) int { return g.count(func(o *Report) bool { return o.Master == r.Master }) }
	return slices.MaxFunc(g, func(a, b *Report) int {
		return cmp.Or(hasQuorum(a)-hasQuorum(b), cmp.Compare(a.Master.Epoch, b.Master.Epoch), support(a)-support(b))
	})
}

// count returns the number of distinct sentinels whose report satisfies match.
func (g Group) count(match func(*Report) bool) int {
	distinct := map[string]bool{}
	for _, r := range g {
		if match(r) {
			distinct[r.key()] = true
		}
	}
	return len(distinct)
}

func (g Group) size() int { return g.count(func(*Report) bool { return true }) }

func (g Group) votes(seeds []string) int {
	return g.count(func(r *Report) bool { return slices.Contains(seeds, r.Sentinel) })
}

// accountsFor counts the seeds that g knows as its own. A deployment still lists the address of a
// stopped sentinel, whereas the foreign sentinel at that address lists no other seed.
func (g Group) accountsFor(seeds []string) (n int) {
	for _, seed := range seeds {
		n += bit.Of(slices.ContainsFunc(g, func(r *Report) bool {
			return r.Sentinel == seed || slices.ContainsFunc(r.Peers, func(p Peer) bool { return p.Addr == seed })
		}))
	}
	return n
}

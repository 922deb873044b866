package drill

import (
	"fmt"
	"slices"
)

// Scenario is one thing to practise.
type Scenario struct {
	Name  string
	Title string // of the report
	About string // what happens, in a sentence or two
	Needs string // beyond the rights of an operator, or ""
	// Fails says that the master is made to fail; otherwise nothing may be lost and clients
	// hardly notice.
	Fails bool
	// Ends says that a process is ended, which somebody must start again.
	Ends bool
	// NeedsBreak says that only a command of the operator can do it.
	NeedsBreak bool
	// Moves says that slots go to another master of a cluster, and come back.
	Moves bool

	steps func(*Machine) []step
}

// Scenarios are all there are, the gentlest first.
func Scenarios() []Scenario {
	return []Scenario{
		{
			Name: "switchover", Title: "Switchover",
			About: "The sentinels make a replica the master. Writes pause for a moment, and none is lost.",
			steps: (*Machine).switchover,
		},
		{
			Name: "move-slots", Title: "Move of slots", Moves: true,
			About: "Some slots of a shard move to another master of the cluster, and back, while clients write to them. None of the writes may be lost.",
			Needs: "a cluster that the sentinels lead, with two masters or more",
			steps: (*Machine).moveSlots,
		},
		{
			Name: "kill-sentinel", Title: "Death of a sentinel", Ends: true,
			About: "The leading sentinel is shut down. The others must go on and still be able to decide.",
			Needs: "something that starts it again: its service manager, --exec-heal, or you",
			steps: (*Machine).killSentinel,
		},
		{
			Name: "restart-replicas", Title: "Restart of the replicas", Ends: true,
			About: "The replicas are shut down and come back, one after another. Clients of the master notice nothing.",
			Needs: "something that starts them again",
			steps: (*Machine).restartReplicas,
		},
		{
			Name: "freeze-master", Title: "Frozen master", Fails: true,
			About: "The master keeps its connections open and answers nobody. The sentinels must replace it; later it answers again and must become a replica.",
			steps: (*Machine).freezeMaster,
		},
		{
			Name: "kill-master", Title: "Death of the master", Fails: true, Ends: true,
			About: "The master is shut down. The sentinels must replace it, and it must return as a replica.",
			Needs: "something that starts it again",
			steps: (*Machine).killMaster,
		},
		{
			Name: "kill-leader-mid-failover", Title: "Death of the leading sentinel in the middle of a failover", Fails: true, Ends: true,
			About: "The master is frozen, and the sentinel that begins to replace it crashes. Another one must finish the work.",
			Needs: "something that starts the sentinel again",
			steps: (*Machine).killLeader,
		},
		{
			Name: "partition-master", Title: "Master cut off", Fails: true, NeedsBreak: true,
			About: "The network of the master is cut. Clients on its side may still write to it, and lose what they write.",
			Needs: "--exec-fault and --exec-heal that cut and mend the network, such as docker network disconnect",
			steps: (*Machine).partitionMaster,
		},
	}
}

// Full is the name that stands for all scenarios, one after another, but for those that cut the
// network, those that end a process which nothing starts again, and without a cluster the one
// that moves slots.
const Full = "full"

// Chosen are the scenarios that a name stands for.
func Chosen(name string, means Means) ([]Scenario, error) {
	if name != Full {
		s, ok := Named(name)
		if !ok {
			return nil, fmt.Errorf("there is no scenario %q", name)
		}
		return []Scenario{s}, nil
	}
	var all []Scenario
	for _, s := range Scenarios() {
		if !s.NeedsBreak && s.Possible(means) && (!s.Ends || means.Mend != "" || means.Restarts) {
			all = append(all, s)
		}
	}
	return all, nil
}

// Named returns the scenario of that name.
func Named(name string) (Scenario, bool) {
	all := Scenarios()
	i := slices.IndexFunc(all, func(s Scenario) bool { return s.Name == name })
	if i < 0 {
		return Scenario{}, false
	}
	return all[i], true
}

// Possible reports whether a drill with these means can do s.
func (s Scenario) Possible(means Means) bool {
	return (!s.NeedsBreak || means.Break != "" && means.Mend != "") && (!s.Moves || means.Neighbour != "")
}

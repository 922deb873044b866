package diagnosis

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/internal/text/plural"
)

// JudgeCluster returns what is wrong with a Redis Cluster, the most important first.
func JudgeCluster(c *Cluster) []Finding {
	j := clusterJudge{judge{f: &Facts{At: c.At, Via: c.Via}}, c}
	j.slots()
	j.shards()
	j.elections()
	j.open()
	j.supervisors()
	j.definitions()
	j.colocation()
	for i := range c.Nodes {
		j.node(&c.Nodes[i])
	}
	if !slices.ContainsFunc(j.found, func(f *Finding) bool { return f.Health == Down }) {
		j.refusing()
	}
	return j.finished()
}

// clusterJudge collects findings about a cluster.
type clusterJudge struct {
	judge
	c *Cluster
}

// fix returns the command that repairs slots.
func (j *clusterJudge) fix() string { return "vedette cluster fix " + j.c.Via }

// fixWithLoss returns the command that gives up the slots of a dead master.
func (j *clusterJudge) fixWithLoss() string {
	return "vedette cluster fix --accept-data-loss " + j.c.Via
}

// remove returns the command that removes a dead node.
func (j *clusterJudge) remove(n *ClusterNode) string {
	return "vedette cluster remove --via " + j.c.Via + " " + n.ID
}

// refusing is about nodes that answer CLUSTERDOWN though no slot is missing. Each node decides that for itself.
func (j *clusterJudge) refusing() {
	addr := j.c.Via
	if j.c.Up {
		i := slices.IndexFunc(j.c.Nodes, func(n ClusterNode) bool { return n.Down && len(n.Slots) > 0 })
		if i < 0 {
			return
		}
		addr = j.c.Nodes[i].Addr
	}
	if i := slices.IndexFunc(j.c.Nodes, func(n ClusterNode) bool { return n.Addr == addr }); i >= 0 && j.c.Nodes[i].Info.Guard == GuardWaiting {
		j.say("cluster-down", addr, fmt.Sprintf("%s has restarted, and serves nothing until its data have been compared with its replicas'.", addr)).
			help("Start its replicas, and remove none of them: they may have newer data.")
		return
	}
	j.say("cluster-down", addr, fmt.Sprintf("%s serves nothing, and names no slot that is missing.", addr)).
		so("It may not reach most of the masters, or has only just started.").
		help("Look at the network between the nodes, and at their bus ports. What another node says", "vedette status --cluster HOST:PORT")
}

// slots is about slots without an owner.
func (j *clusterJudge) slots() {
	var owned [SlotCount]bool
	for i := range j.c.Nodes {
		for _, r := range j.c.Nodes[i].Slots {
			for s := r.First; s <= r.Last; s++ {
				owned[s] = true
			}
		}
	}
	var gaps []SlotRange
	free := 0
	for s, has := range owned {
		switch {
		case has:
			continue
		case len(gaps) > 0 && gaps[len(gaps)-1].Last == s-1:
			gaps[len(gaps)-1].Last = s
		default:
			gaps = append(gaps, SlotRange{s, s})
		}
		free++
	}
	if free == SlotCount {
		j.say("slots-free", "", "No node has any slot: the cluster is not set up.").so("Every command on a key is refused with CLUSTERDOWN.").
			help("For one node that is a whole cluster", at(j.c.Via, "CLUSTER ADDSLOTSRANGE 0 16383")+". For several: redis-cli --cluster create HOST:PORT …")
		return
	}
	if free > 0 {
		j.say("slots-free", "", fmt.Sprintf("%s no owner: %s.", has(free), runs(gaps))).so(j.refused()).help("Give them to the masters that are there", j.fix())
	}
}

func has(slots int) string {
	if slots == 1 {
		return "One slot has"
	}
	return fmt.Sprintf("%d slots have", slots)
}

// refused says what clients get while slots have no owner.
func (j *clusterJudge) refused() string {
	if j.c.Up {
		return "Commands on their keys are refused with CLUSTERDOWN."
	}
	return "All commands on keys are refused with CLUSTERDOWN: cluster-require-full-coverage is yes."
}

// runsMost is how many runs of slots a sentence names.
const runsMost = 5

func runs(list []SlotRange) string {
	var words []string
	for _, r := range list[:min(len(list), runsMost)] {
		words = append(words, r.String())
	}
	if len(list) > runsMost {
		words = append(words, "…")
	}
	return strings.Join(words, ", ")
}

// shards is about each master with slots, and its replicas.
func (j *clusterJudge) shards() {
	copies := slices.ContainsFunc(j.c.Nodes, func(n ClusterNode) bool { return n.Master != "" })
	for i := range j.c.Nodes {
		n := &j.c.Nodes[i]
		if !n.Is("master") || len(n.Slots) == 0 {
			continue
		}
		switch {
		case n.Is("fail"), n.Is("fail?") && (j.led() || !j.majority()):
			j.dead(n, j.successors(n))
		case n.Is("fail?"):
			j.say("master-unseen", n.Addr, fmt.Sprintf("%s does not answer %s.", n.Addr, j.c.Via)).so("If most masters say the same, a replica takes over.").
				help("Wait for some seconds. If it stays like that, look at the network between the two.")
		case copies && len(j.c.Replicas(n.ID)) == 0:
			j.say("no-replica", n.Addr, n.Addr+" has no replica.").so(fmt.Sprintf("If it dies, its %d slots are gone.", n.Count())).
				help("Add one", "vedette cluster add --replica "+j.c.Via+" NEW-HOST:PORT")
		}
	}
}

// successors are the replicas of a master that could take over.
func (j *clusterJudge) successors(n *ClusterNode) (alive []*ClusterNode) {
	for _, r := range j.c.Replicas(n.ID) {
		if !r.Is("fail") && (!r.Is("fail?") || r.Refusal == "") {
			alive = append(alive, r)
		}
	}
	return alive
}

// dead is about a master with slots that has failed and was not replaced.
func (j *clusterJudge) dead(n *ClusterNode, replicas []*ClusterNode) {
	f := j.say("cluster-master-down", n.Addr, fmt.Sprintf("%s has failed, and with it %d slots: %s.", n.Addr, n.Count(), runs(n.Slots))).so(j.refused())
	slices.SortStableFunc(replicas, func(a, b *ClusterNode) int { return cmp.Compare(b.Info.MasterOffset, a.Info.MasterOffset) })
	switch all := j.c.Replicas(n.ID); {
	case len(all) == 0:
		f.help("It has no replica. Start it again. If its data are permanently lost, give its slots to the others, empty", j.fixWithLoss())
	case len(replicas) == 0:
		f.help(fmt.Sprintf("Its replica %s has failed, too. Start one of them again. If their data are permanently lost, give the slots to the others, empty", all[0].Addr), j.fixWithLoss())
	case j.led():
		f.so("No replica has taken over yet.").help("Sentinels lead this cluster. They know why", "vedette status --sentinel HOST:PORT")
	case !slices.ContainsFunc(replicas, func(r *ClusterNode) bool { return !r.Info.Known() || r.Info.Keys > 0 }):
		f.so("Its replicas have no keys.").help("Restart it. Only if the shard is empty, or its data are permanently lost, promote the empty replica",
			at(replicas[0].Addr, "CLUSTER FAILOVER TAKEOVER"))
	case !j.majority():
		masters, alive := j.masters()
		f.so(fmt.Sprintf("No replica can be elected: %d of %d masters answer, and it takes more than half.", alive, masters)).
			help("Start the masters again; or, if this one will not come back, make its replica the master without an election", at(replicas[0].Addr, "CLUSTER FAILOVER TAKEOVER"))
	default:
		f.so("No replica has taken over yet.").help("Wait for some seconds. If none does, its log says why. To have one take over without an election", at(replicas[0].Addr, "CLUSTER FAILOVER TAKEOVER"))
	}
}

// led reports whether sentinels decide who leads, and not the votes of the masters.
func (j *clusterJudge) led() bool {
	return slices.ContainsFunc(j.c.Nodes, func(n ClusterNode) bool { return n.Info.Supervised })
}

// majority reports whether enough masters work to elect a replica.
func (j *clusterJudge) majority() bool {
	all, alive := j.masters()
	return alive > all/2
}

// masters counts those with slots, who elect, and how many of them work.
func (j *clusterJudge) masters() (all, alive int) {
	for i := range j.c.Nodes {
		if n := &j.c.Nodes[i]; n.Is("master") && len(n.Slots) > 0 {
			all++
			if !n.Is("fail") && !n.Is("fail?") {
				alive++
			}
		}
	}
	return all, alive
}

// elections is about too few masters to replace one.
func (j *clusterJudge) elections() {
	all, alive := j.masters()
	replicas := slices.ContainsFunc(j.c.Nodes, func(n ClusterNode) bool { return n.Master != "" })
	switch {
	case !replicas || alive < all || j.led():
	case all < 3:
		j.say("few-masters", "", fmt.Sprintf("%s slots: none can be replaced when it dies, since more than half of the masters must agree.", plural.CountForm(all, "master has", "masters have"))).
			help("Add masters until there are three, and share the slots", "vedette cluster add "+j.c.Via+" NEW-HOST:PORT")
	}
}

// open is about slots that are being moved, or that somebody stopped moving.
func (j *clusterJudge) open() {
	type pair struct{ from, to string }
	sides := map[pair]map[int]int{} // how many of the two sides say so, by slot
	var order []pair
	for i := range j.c.Nodes {
		n := &j.c.Nodes[i]
		for _, o := range n.Open {
			p := pair{n.ID, o.Other}
			if !o.Leave {
				p = pair{o.Other, n.ID}
			}
			if sides[p] == nil {
				sides[p] = map[int]int{}
				order = append(order, p)
			}
			sides[p][o.Slot]++
		}
	}
	for _, p := range order {
		half := 0
		for _, n := range sides[p] {
			half += bit.Of(n == 1)
		}
		cause := fmt.Sprintf("%s from %s to %s.", open(len(sides[p])), j.addr(p.from), j.addr(p.to))
		if half > 0 && j.asked(p.from) && j.asked(p.to) {
			cause = strings.TrimSuffix(cause, ".") + ", and only one of the two knows it."
		}
		whose := "Their"
		if len(sides[p]) == 1 {
			whose = "Its"
		}
		j.say("slots-open", "", cause).so(whose+" keys are on either side: commands may miss them, or get TRYAGAIN.").
			help("If nobody is moving them now, somebody stopped halfway. To finish", j.fix())
	}
}

func open(slots int) string {
	if slots == 1 {
		return "One slot is on its way"
	}
	return fmt.Sprintf("%d slots are on their way", slots)
}

// addr names a node in sentences.
func (j *clusterJudge) addr(id string) string {
	if n := j.c.Node(id); n != nil {
		return n.Addr
	}
	return "a node that is gone"
}

// gone reports whether a node is down, as far as anybody knows.
func (j *clusterJudge) gone(id string) bool {
	n := j.c.Node(id)
	return n != nil && (n.Is("fail") || n.Is("fail?"))
}

func (j *clusterJudge) asked(id string) bool {
	n := j.c.Node(id)
	return n != nil && n.Asked && n.Refusal == ""
}

// node looks at one alone.
func (j *clusterJudge) node(n *ClusterNode) {
	switch {
	case n.Is("noaddr"):
		j.say("node-lost", "", fmt.Sprintf("Nobody knows the address of the node %s.", n.ID)).help("If it is permanently gone, forget it", j.remove(n))
	case n.Is("handshake"):
		j.say("node-joins", n.Addr, fmt.Sprintf("%s was told to join, and has not answered yet.", n.Addr)).help(fmt.Sprintf("If that does not end, its bus port %s is closed, or its address is wrong.", n.Bus))
	case (n.Is("fail") || n.Is("fail?") && n.Refusal != "") && len(n.Slots) == 0 && !j.gone(n.Master):
		f := j.say("node-down", n.Addr, n.Addr+" has failed.")
		if m := j.c.Node(n.Master); m != nil && len(j.successors(m)) == 0 {
			f.so(fmt.Sprintf("It was the only replica of %s: if that dies, its %d slots are gone.", m.Addr, m.Count()))
		}
		f.help("Start it again. If it is permanently gone, forget it", j.remove(n))
	case n.Asked && n.Refusal != "" && !n.Is("fail") && !n.Is("fail?"):
		j.say("not-reached", n.Addr, fmt.Sprintf("%s answers the other nodes but not this tool: %s.", n.Addr, n.Refusal)).
			help("It may only be reachable from their network. If it asks for a password, --user and --password-file say who you are.")
	}
	if n.Differs > 0 {
		j.say("views-differ", n.Addr, fmt.Sprintf("%s names another owner of %s than %s does.", n.Addr, plural.Count(n.Differs, "slot"), j.c.Via)).
			so("Clients are sent to and fro.").help("That ends within seconds after a change. If it stays, check the bus connection between the two.")
	}
	if !n.Info.Known() {
		return
	}
	if held := n.Info.HeldSlots; held > 0 {
		j.say("slots-held", n.Addr, fmt.Sprintf("%s holds %s until the outcome of a migration is known.", n.Addr, plural.Count(int(held), "slot"))).
			so("Commands on them get TRYAGAIN.").
			help("Restore its connection to the target, and to a majority of the sentinels or masters", at(n.Addr, "CLUSTER GETSLOTMIGRATIONS"))
	}
	who := "The master " + n.Addr
	if n.Master != "" {
		who = "The replica " + n.Addr
		if why := n.Info.LinkError; why != "" && !j.gone(n.Master) && !j.incompatible(n.Addr, why, who) {
			f := j.say("unlinked", n.Addr, fmt.Sprintf("%s has no link to its master. The reason: %s.", who, strings.TrimRight(why, ".")))
			if strings.Contains(why, "lacks writes") {
				f.help("It keeps its newer data, and will replace the master. Do not restart or remove it.")
			} else {
				f.help("If that is a password", at(n.Addr, "CONFIG SET masterauth PASSWORD"))
			}
		}
	}
	info := n.Info
	info.Cluster = false // which is meant here
	j.says(&Server{Addr: n.Addr, Info: info}, who)
}

// Host is the machine of an address.
func (n *ClusterNode) Host() string {
	host, _, _ := net.SplitHostPort(n.Addr)
	return host
}

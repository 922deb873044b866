package diagnosis

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/internal/text/plural"
	"github.com/vedette-ha/vedette/internal/topology"
)

// DiagnoseCluster returns the findings for a Redis Cluster, most severe first.
func DiagnoseCluster(c *Cluster) []Finding {
	ck := clusterChecker{*newChecker(&topology.Set{At: c.At, Via: c.Via}), c}
	ck.checkSlotCoverage()
	ck.checkShards()
	ck.checkVoterCount()
	ck.checkOpenSlots()
	ck.checkSupervisors()
	ck.checkDefinitions()
	ck.checkColocation()
	for i := range c.Nodes {
		ck.checkNode(&c.Nodes[i])
	}
	if !slices.ContainsFunc(ck.found, func(f *Finding) bool { return f.Health == Down }) {
		ck.checkClusterDown()
	}
	return ck.results()
}

// clusterChecker collects findings about a Redis Cluster.
type clusterChecker struct {
	checker
	c *Cluster
}

// fixCommand returns the shell command that repairs slot assignments.
func (ck *clusterChecker) fixCommand() string { return "vedette cluster fix " + ck.c.Via }

// fixWithLossCommand returns the shell command that reassigns a failed master's slots without their
// data.
func (ck *clusterChecker) fixWithLossCommand() string {
	return "vedette cluster fix --accept-data-loss " + ck.c.Via
}

// removeCommand returns the shell command that removes a failed node.
func (ck *clusterChecker) removeCommand(n *ClusterNode) string {
	return "vedette cluster remove --via " + ck.c.Via + " " + n.ID
}

// checkClusterDown reports a node that replies CLUSTERDOWN although all slots are covered. Each node
// computes the cluster state independently.
func (ck *clusterChecker) checkClusterDown() {
	addr := ck.c.Via
	if ck.c.Up {
		i := slices.IndexFunc(ck.c.Nodes, func(n ClusterNode) bool { return n.Down && len(n.Slots) > 0 })
		if i < 0 {
			return
		}
		addr = ck.c.Nodes[i].Addr
	}
	if i := slices.IndexFunc(ck.c.Nodes, func(n ClusterNode) bool { return n.Addr == addr }); i >= 0 && ck.c.Nodes[i].Info.Guard == GuardWaiting {
		ck.report(KindClusterDown, addr, fmt.Sprintf("%s has restarted and rejects requests until its data has been compared with its replicas'.", addr)).
			advise("Start its replicas. Do not remove any: they may have newer data.")
		return
	}
	ck.report(KindClusterDown, addr, fmt.Sprintf("%s reports CLUSTERDOWN although all slots are assigned.", addr)).
		impact("It may be unable to reach a majority of the masters, or it has just started.").
		instruct("Check the network between the nodes, including the cluster bus ports. For another node's view", "vedette status --cluster HOST:PORT")
}

// checkSlotCoverage reports unassigned slots.
func (ck *clusterChecker) checkSlotCoverage() {
	var owned [SlotCount]bool
	for i := range ck.c.Nodes {
		for _, r := range ck.c.Nodes[i].Slots {
			for s := r.First; s <= r.Last; s++ {
				owned[s] = true
			}
		}
	}
	var gaps []SlotRange
	unassigned := 0
	for s, has := range owned {
		switch {
		case has:
			continue
		case len(gaps) > 0 && gaps[len(gaps)-1].Last == s-1:
			gaps[len(gaps)-1].Last = s
		default:
			gaps = append(gaps, SlotRange{s, s})
		}
		unassigned++
	}
	if unassigned == SlotCount {
		ck.report(KindSlotsUnassigned, "", "No slots are assigned: the cluster is not set up.").impact("All commands on keys fail with CLUSTERDOWN.").
			instruct("For a single-node cluster", cliCommand(ck.c.Via, "CLUSTER ADDSLOTSRANGE 0 16383")+". For several nodes: vedette cluster create HOST:PORT …")
		return
	}
	if unassigned > 0 {
		ck.report(KindSlotsUnassigned, "", fmt.Sprintf("%s no owner: %s.", slotsHaveText(unassigned), formatRanges(gaps))).impact(ck.clusterDownImpact()).advise("Assign them to the existing masters", repairs("vedette cluster fix "+ck.c.Via))
	}
}

func slotsHaveText(slots int) string {
	if slots == 1 {
		return "One slot has"
	}
	return fmt.Sprintf("%d slots have", slots)
}

// clusterDownImpact describes how clients are affected while some slots are not served.
func (ck *clusterChecker) clusterDownImpact() string {
	if ck.c.Up {
		return "Commands on keys in these slots fail with CLUSTERDOWN."
	}
	return "All commands on keys fail with CLUSTERDOWN because cluster-require-full-coverage is yes."
}

// maxRangesListed limits the number of slot ranges in one message.
const maxRangesListed = 5

func formatRanges(list []SlotRange) string {
	var parts []string
	for _, r := range list[:min(len(list), maxRangesListed)] {
		parts = append(parts, r.String())
	}
	if len(list) > maxRangesListed {
		parts = append(parts, "…")
	}
	return strings.Join(parts, ", ")
}

// checkShards reports slot-owning masters that are failing or have no replica.
func (ck *clusterChecker) checkShards() {
	hasReplicas := slices.ContainsFunc(ck.c.Nodes, func(n ClusterNode) bool { return n.Master != "" })
	for i := range ck.c.Nodes {
		n := &ck.c.Nodes[i]
		if !n.Is("master") || len(n.Slots) == 0 {
			continue
		}
		switch {
		case n.Is("fail"), n.Is("fail?") && (ck.supervised() || !ck.hasMajority()):
			ck.reportFailedMaster(n, ck.candidates(n))
		case n.Is("fail?"):
			ck.report(KindMasterUnseen, n.Addr, fmt.Sprintf("%s is not responding to %s.", n.Addr, ck.c.Via)).impact("If a majority of the masters agree, a replica will be promoted.").
				advise("Wait a few seconds. If this persists, check the network between the two nodes.")
		case hasReplicas && len(ck.c.Replicas(n.ID)) == 0:
			ck.report(KindNoReplica, n.Addr, n.Addr+" has no replica.").impact(fmt.Sprintf("If it fails, its %d slots become unavailable.", n.Count())).
				instruct("Add a replica", "vedette cluster add --replica "+ck.c.Via+" NEW-HOST:PORT")
		}
	}
}

// candidates returns the replicas of n that are alive and so could be promoted.
func (ck *clusterChecker) candidates(n *ClusterNode) (alive []*ClusterNode) {
	for _, r := range ck.c.Replicas(n.ID) {
		if !r.Is("fail") && (!r.Is("fail?") || r.Refusal == "") {
			alive = append(alive, r)
		}
	}
	return alive
}

// reportFailedMaster reports a slot-owning master that has failed and has not been failed over.
func (ck *clusterChecker) reportFailedMaster(n *ClusterNode, replicas []*ClusterNode) {
	f := ck.report(KindClusterMasterDown, n.Addr, fmt.Sprintf("%s has failed, and its %d slots are unavailable: %s.", n.Addr, n.Count(), formatRanges(n.Slots))).impact(ck.clusterDownImpact())
	slices.SortStableFunc(replicas, func(a, b *ClusterNode) int {
		return cmp.Or(bit.Of(a.Diverged())-bit.Of(b.Diverged()), cmp.Compare(b.Info.MasterOffset, a.Info.MasterOffset))
	})
	switch all := ck.c.Replicas(n.ID); {
	case len(all) == 0:
		f.instruct("It has no replica. Restart it. If its data is permanently lost, reassign its slots without their keys", ck.fixWithLossCommand())
	case len(replicas) == 0:
		f.instruct(fmt.Sprintf("Its replica %s has also failed. Restart one of them. If their data is permanently lost, reassign the slots without their keys", all[0].Addr), ck.fixWithLossCommand())
	case ck.supervised():
		f.impact("No replica has been promoted yet.").instruct("Sentinels supervise this cluster. Query them for the reason", "vedette status --sentinel HOST:PORT")
	case !slices.ContainsFunc(replicas, func(r *ClusterNode) bool { return !r.Info.Known() || r.Info.Keys > 0 }):
		f.impact("Its replicas have no keys.").instruct("Restart it. Promote the empty replica only if the shard is empty or its data is permanently lost",
			cliCommand(replicas[0].Addr, "CLUSTER FAILOVER TAKEOVER"))
	case !ck.hasMajority():
		masters, alive := countMasters(ck.c.Nodes)
		f.impact(fmt.Sprintf("No replica can be elected: %d of %d masters are reachable, and a majority is required.", alive, masters)).
			instruct("Restart the failed masters. If this one cannot be recovered, promote its replica without an election", cliCommand(replicas[0].Addr, "CLUSTER FAILOVER TAKEOVER"))
	case replicas[0].Diverged():
		f.impact("Its replicas have diverged, and lack some of its writes.").instruct("Restart it. If its data is permanently lost, promote a replica anyway",
			cliCommand(replicas[0].Addr, "CLUSTER FAILOVER FORCE"))
	default:
		f.impact("No replica has been promoted yet.").instruct("Wait a few seconds, then check the replicas' log files. To promote one without an election", cliCommand(replicas[0].Addr, "CLUSTER FAILOVER TAKEOVER"))
	}
}

// supervised reports whether failovers are decided by sentinels instead of by a vote of the masters.
func (ck *clusterChecker) supervised() bool {
	return slices.ContainsFunc(ck.c.Nodes, func(n ClusterNode) bool { return n.Info.Supervised })
}

// hasMajority reports whether enough masters are up to elect a replica.
func (ck *clusterChecker) hasMajority() bool {
	all, alive := countMasters(ck.c.Nodes)
	return alive > all/2
}

// countMasters returns the number of voting (slot-owning) masters, and how many of them are up.
func countMasters(nodes []ClusterNode) (all, alive int) {
	for i := range nodes {
		if n := &nodes[i]; n.Is("master") && len(n.Slots) > 0 {
			all++
			if !n.Is("fail") && !n.Is("fail?") {
				alive++
			}
		}
	}
	return all, alive
}

// checkVoterCount reports a cluster with too few masters to keep a majority after one fails.
func (ck *clusterChecker) checkVoterCount() {
	all, alive := countMasters(ck.c.Nodes)
	replicas := slices.ContainsFunc(ck.c.Nodes, func(n ClusterNode) bool { return n.Master != "" })
	switch {
	case !replicas || alive < all || ck.supervised():
	case all < 3:
		ck.report(KindFewMasters, "", fmt.Sprintf("Only %s slots. Automatic failover is impossible, because a majority of the masters must survive to vote.", plural.CountForm(all, "master has", "masters have"))).
			instruct("Add masters until there are three, and rebalance the slots", "vedette cluster add "+ck.c.Via+" NEW-HOST:PORT")
	}
}

// checkOpenSlots reports slot migrations that are in progress or were interrupted.
func (ck *clusterChecker) checkOpenSlots() {
	type pair struct{ from, to string }
	sides := map[pair]map[int]int{} // per slot, how many of the two nodes report it open
	var order []pair
	for i := range ck.c.Nodes {
		n := &ck.c.Nodes[i]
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
		oneSided := 0
		for _, n := range sides[p] {
			oneSided += bit.Of(n == 1)
		}
		cause := fmt.Sprintf("%s from %s to %s.", migratingText(len(sides[p])), ck.addr(p.from), ck.addr(p.to))
		if oneSided > 0 && ck.replied(p.from) && ck.replied(p.to) {
			cause = strings.TrimSuffix(cause, ".") + ", but only one of the two nodes reports the migration."
		}
		pronoun := "Their"
		if len(sides[p]) == 1 {
			pronoun = "Its"
		}
		ck.report(KindSlotsOpen, "", cause).impact(pronoun+" keys are split between the nodes: commands may miss them or fail with TRYAGAIN.").
			instruct("If no migration is running, one was interrupted. To complete it", ck.fixCommand())
	}
}

func migratingText(slots int) string {
	if slots == 1 {
		return "One slot is migrating"
	}
	return fmt.Sprintf("%d slots are migrating", slots)
}

// addr returns the address of a node, for use in messages.
func (ck *clusterChecker) addr(id string) string {
	if n := ck.c.Node(id); n != nil {
		return n.Addr
	}
	return "an unknown node"
}

// isFailing reports whether the node is flagged FAIL or PFAIL.
func (ck *clusterChecker) isFailing(id string) bool {
	n := ck.c.Node(id)
	return n != nil && (n.Is("fail") || n.Is("fail?"))
}

func (ck *clusterChecker) replied(id string) bool {
	n := ck.c.Node(id)
	return n != nil && n.Asked && n.Refusal == ""
}

// checkNode runs the per-node checks.
func (ck *clusterChecker) checkNode(n *ClusterNode) {
	switch {
	case n.Is("noaddr"):
		ck.report(KindNodeLost, "", fmt.Sprintf("The address of node %s is unknown.", n.ID)).instruct("If it is permanently gone, remove it", ck.removeCommand(n))
	case n.Is("handshake"):
		ck.report(KindNodeJoining, n.Addr, fmt.Sprintf("%s is joining the cluster but has not completed the handshake.", n.Addr)).advise(fmt.Sprintf("If this persists, check its address and that its cluster bus port %s is open.", n.Bus))
	case n.InMinority && ck.isFailing(n.ID) && ck.hasMajority():
		ck.report(KindNodeDown, n.Addr, n.Addr+" is partitioned: it replies to this tool, but cannot reach a majority of the masters.").
			impact("Its data may be stale.").advise("Check the network between the nodes, including the cluster bus ports.")
	case (n.Is("fail") || n.Is("fail?") && n.Refusal != "") && len(n.Slots) == 0 && !ck.isFailing(n.Master):
		f := ck.report(KindNodeDown, n.Addr, n.Addr+" has failed.")
		if m := ck.c.Node(n.Master); m != nil && len(ck.candidates(m)) == 0 {
			f.impact(fmt.Sprintf("It was the only replica of %s: if that master fails, its %d slots become unavailable.", m.Addr, m.Count()))
		}
		f.instruct("Restart it. If it is permanently gone, remove it", ck.removeCommand(n))
	case n.Asked && n.Refusal != "" && !n.Is("fail") && !n.Is("fail?"):
		ck.report(KindToolCannotReach, n.Addr, fmt.Sprintf("%s responds to the other nodes but not to this tool: %s.", n.Addr, n.Refusal)).
			advise("It may only be reachable from their network. If it requires authentication, use --user and --password-file.")
	}
	if n.Differs > 0 {
		ck.report(KindViewsDiffer, n.Addr, fmt.Sprintf("%s reports a different owner for %s than %s does.", n.Addr, plural.Count(n.Differs, "slot"), ck.c.Via)).
			impact("Clients may be redirected in a loop.").advise("This normally clears within seconds of a change. If it persists, check the cluster bus link between the two nodes.")
	}
	if !n.Info.Known() {
		return
	}
	if held := n.Info.HeldSlots; held > 0 {
		ck.report(KindSlotsBlocked, n.Addr, fmt.Sprintf("%s is blocking %s until the outcome of a migration is known.", n.Addr, plural.Count(int(held), "slot"))).
			impact("Commands on these slots fail with TRYAGAIN.").
			advise("Restore its connection to the target, and to a majority of the sentinels or masters", query(n.Addr, "CLUSTER GETSLOTMIGRATIONS"))
	}
	subject := "The master " + n.Addr
	if n.Master != "" {
		subject = "The replica " + n.Addr
		if reason := n.Info.LinkError; reason != "" && !ck.isFailing(n.Master) && !ck.checkIncompatible(n.Addr, reason, subject) {
			f := ck.report(KindLinkDown, n.Addr, fmt.Sprintf("%s is disconnected from its master: %s.", subject, strings.TrimRight(reason, ".")))
			if strings.Contains(reason, "lacks writes") {
				f.advise("It keeps its newer data, and will replace the master. Do not restart or remove it.")
			} else {
				f.instruct("If authentication is failing", cliCommand(n.Addr, "CONFIG SET masterauth PASSWORD"))
			}
		}
	}
	info := n.Info
	// Hide cluster mode from checkInfo, which would report it as a problem.
	info.Cluster = false
	s := &topology.Server{Addr: n.Addr, Role: info.RoleName(), Info: info}
	if n.Diverged() {
		ck.reportDivergedNode(n, subject)
	}
	shard := []*topology.Server{s}
	for i := range ck.c.Nodes {
		if r := &ck.c.Nodes[i]; r.Master == n.ID {
			shard = append(shard, &topology.Server{Addr: r.Addr, Info: r.Info})
		}
	}
	if n.Master == "" {
		budgetOf(shard...).check(&ck.checker, s, subject)
	}
	ck.checkInfo(s, subject)
	ck.checkService(s, subject, nil)
}

// reportDivergedNode reports a replica for which [ClusterNode.Diverged] is true.
func (ck *clusterChecker) reportDivergedNode(n *ClusterNode, subject string) {
	f := ck.report(KindDiverged, n.Addr, divergedText(subject, &n.Info)).impact("Promoting it would lose those writes.")
	switch {
	case ck.isFailing(n.Master):
		f.advise("Its log file lists the commands. Do not resynchronize it until the shard has a working master.")
	case n.Info.Vedette:
		f.advise(resyncsByItself)
	default:
		f.instruct("Fix the cause shown in its log file, such as unsupported JSON keys. Until then, keep it from being elected",
			cliCommand(n.Addr, "CONFIG SET cluster-replica-no-failover yes"))
	}
}

// Host returns the host part of the node's address.
func (n *ClusterNode) Host() string {
	host, _, _ := net.SplitHostPort(n.Addr)
	return host
}

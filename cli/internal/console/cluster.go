package console

import (
	"fmt"
	"strings"

	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/text/human"
	"github.com/vedette-ha/vedette/internal/text/plural"
)

const (
	// With more than maxDetailedShards shards, each healthy shard is collapsed to one line.
	maxDetailedShards = 12
	// maxRangesShown limits the slot ranges shown per shard.
	maxRangesShown = 4
)

// Cluster renders the status of a Redis Cluster: problems first, then the shards, then hints.
func Cluster(c *admin.Cluster, s Style) []string {
	p := &admin.Snapshot{At: c.At, Health: c.Health, Warnings: c.Warnings}
	lines := s.headline(p)
	alarms, hints := p.Cards()
	if len(alarms) > 0 {
		lines = append(append(lines, s.warnings(p, alarms)...), "")
	}
	nodes := 0
	for i := range c.Shards {
		nodes += 1 + len(c.Shards[i].Replicas)
	}
	lines = append(lines, s.paint(bold, "cluster")+fmt.Sprintf("  %d of %d slots served by %d %s", c.Served, diagnosis.SlotCount, nodes, plural.Form(nodes, "node", "nodes")), "")
	var table [][]cell
	for i := range c.Shards {
		table = append(table, shardRows(&c.Shards[i], len(c.Shards) > maxDetailedShards)...)
	}
	lines = append(lines, s.rows("", table)...)
	if len(hints) > 0 {
		lines = append(append(lines, ""), s.warnings(p, hints)...)
	}
	return lines
}

// shardRows returns one row per node, or a single row if brief is set and all nodes are healthy.
func shardRows(sh *admin.Shard, brief bool) (rows [][]cell) {
	slots := "no slots"
	if sh.Slots > 0 {
		slots = strings.Join(sh.Ranges[:min(len(sh.Ranges), maxRangesShown)], " ")
		if len(sh.Ranges) > maxRangesShown {
			slots = fmt.Sprintf("%s … (%d)", slots, sh.Slots)
		}
	}
	healthy := sh.Master.Up
	for i := range sh.Replicas {
		healthy = healthy && sh.Replicas[i].Up && !sh.Replicas[i].Diverged
	}
	first := []cell{{slots, bold}, {"master", plain}, {sh.Master.Addr, plain}, nodeState(&sh.Master, false), {loadText(&sh.Master.Node), plain}}
	if sh.Master.Answered {
		first[4].text = fmt.Sprintf("%s %s, %s", formatCount(sh.Master.Keys), plural.Form(int(sh.Master.Keys), "key", "keys"), first[4].text)
	}
	if brief && healthy {
		first[4].text = fmt.Sprintf("%d %s", len(sh.Replicas), plural.Form(len(sh.Replicas), "replica", "replicas"))
		return [][]cell{first}
	}
	rows = append(rows, first)
	for i := range sh.Replicas {
		r := &sh.Replicas[i]
		rows = append(rows, []cell{{}, {"replica", plain}, {r.Addr, plain}, nodeState(r, true), {}})
	}
	return rows
}

func nodeState(n *admin.ShardNode, replica bool) cell {
	switch {
	case !n.Up:
		return cell{"down", red}
	case !n.Answered:
		return cell{"up, query failed", plain}
	case n.Loading:
		return cell{"loading", yellow}
	case !replica:
		return cell{"up", green}
	case n.Diverged:
		return cell{"diverged", yellow}
	case !n.LinkUp:
		return cell{"link down", yellow}
	case n.Lag > 0:
		return cell{human.Size(n.Lag) + " behind", green}
	}
	return cell{"in sync", green}
}

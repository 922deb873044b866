package console

import (
	"fmt"
	"strings"

	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/text/plural"
	"github.com/vedette-ha/vedette/internal/tools/admin"
)

const (
	// shardsMost is the number of shards up to which each is shown with its nodes. Of more, those
	// that are well take a line.
	shardsMost = 12
	// rangesMost is how many runs of slots a shard is shown with.
	rangesMost = 4
)

// Cluster is a Redis Cluster on one screen: what is wrong first, then shard by shard, hints last.
func Cluster(c *admin.Cluster, s Style) []string {
	p := &admin.Picture{At: c.At, Health: c.Health, Warnings: c.Warnings}
	lines := []string{s.headline(p), ""}
	n := problems(p)
	if n > 0 {
		lines = append(append(lines, s.warnings(p, p.Warnings[:n])...), "")
	}
	nodes := 0
	for i := range c.Shards {
		nodes += 1 + len(c.Shards[i].Replicas)
	}
	lines = append(lines, s.paint(bold, "cluster")+fmt.Sprintf("  %d of %d slots are served, by %d %s", c.Served, diagnosis.SlotCount, nodes, plural.Form(nodes, "node", "nodes")), "")
	var table [][]cell
	for i := range c.Shards {
		table = append(table, shardRows(&c.Shards[i], len(c.Shards) > shardsMost)...)
	}
	lines = append(lines, s.rows("", table)...)
	if n < len(p.Warnings) {
		lines = append(append(lines, ""), s.warnings(p, p.Warnings[n:])...)
	}
	return lines
}

// shardRows has a row for each node, or for the whole shard if all is well and it must be brief.
func shardRows(sh *admin.Shard, brief bool) (rows [][]cell) {
	slots := "no slots"
	if sh.Slots > 0 {
		slots = strings.Join(sh.Ranges[:min(len(sh.Ranges), rangesMost)], " ")
		if len(sh.Ranges) > rangesMost {
			slots = fmt.Sprintf("%s … (%d)", slots, sh.Slots)
		}
	}
	well := sh.Master.Up
	for i := range sh.Replicas {
		well = well && sh.Replicas[i].Up
	}
	first := []cell{{slots, bold}, {"master", plain}, {sh.Master.Addr, plain}, nodeState(&sh.Master, false), {load(&sh.Master.Node), plain}}
	if sh.Master.Answered {
		first[4].text = fmt.Sprintf("%s %s, %s", number(sh.Master.Keys), plural.Form(int(sh.Master.Keys), "key", "keys"), first[4].text)
	}
	if brief && well {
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
		return cell{"up, not from here", plain}
	case n.Loading:
		return cell{"loading", yellow}
	case !replica:
		return cell{"up", green}
	case !n.LinkUp:
		return cell{"no link", yellow}
	case n.Lag > 0:
		return cell{diagnosis.FormatSize(n.Lag) + " behind", green}
	}
	return cell{"in sync", green}
}

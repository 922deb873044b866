package console

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/ordered"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/internal/text/plural"
)

// This file summarizes many masters. Its length depends on the number of sets, but not on that of shards or hosts.

const (
	// maxNamed limits the names in one line, and the rows that stand for one kind of fault.
	maxNamed = 3
	// maxNormalRows is how many processes of one kind are listed although nothing is wrong with them.
	maxNormalRows = 7
)

// summary renders a table of the sets, followed by their proxies and facts.
func (s Style) summary(p *admin.Snapshot) []string {
	lines := s.setTable(p)
	if rows := slices.Concat(proxyHostRows(p), s.factRows(p)); len(rows) > 0 {
		lines = append(append(lines, ""), s.rows("", rows)...)
	}
	return append(lines, "")
}

func setName(m *admin.Master) string { return admin.Printable(cmp.Or(m.Cluster, m.Name)) }

// setsOf returns the masters of each replica set or cluster.
func setsOf(p *admin.Snapshot) [][]*admin.Master {
	masters := make([]*admin.Master, len(p.Masters))
	for i := range p.Masters {
		masters[i] = &p.Masters[i]
	}
	return ordered.Groups(masters, setName)
}

// setTable has a row for each master. If there are too many, a cluster's row is followed only by its worst shards.
func (s Style) setTable(p *admin.Snapshot) []string {
	table := [][]cell{{{"set", dim}, {"state", dim}, {"master", dim}, {"eligible", dim}, {"commands/s", dim}, {"memory", dim}, {}}}
	for _, masters := range setsOf(p) {
		if len(p.Masters) > maxDetailedShards && len(masters) > 1 {
			table = append(table, setRow(p, masters...))
			masters = worstShards(p, masters)
		}
		for _, m := range masters {
			table = append(table, setRow(p, m))
		}
	}
	return s.rows("", table)
}

// worstShards returns the first few shards that are down, have lost writes, or are worse off than the best one.
func worstShards(p *admin.Snapshot, shards []*admin.Master) []*admin.Master {
	rank := map[*admin.Master]int{}
	for _, m := range shards {
		rank[m] = 16*bit.Of(!m.Up) + 8*bit.Of(m.RecentLoss.Label() != "") + 4*bit.Of(masterState(m).color != green) + int(healthOf(p, m))
	}
	shards = slices.SortedStableFunc(slices.Values(shards), func(a, b *admin.Master) int { return rank[b] - rank[a] })
	common := min(rank[shards[len(shards)-1]], int(admin.Degraded))
	return slices.DeleteFunc(shards[:min(len(shards), maxNamed)], func(m *admin.Master) bool { return rank[m] <= common })
}

// setRow summarizes one master, or the shards of a cluster.
func setRow(p *admin.Snapshot, masters ...*admin.Master) []cell {
	var total admin.Master
	var eligible, replicas, down int
	for _, m := range masters {
		total.Health = max(total.Health, healthOf(p, m))
		total.RecentLoss.Bytes += m.RecentLoss.Bytes
		total.RecentLoss.Unknown += m.RecentLoss.Unknown
		if m.Up {
			total.Ops += max(m.Ops, 0)
			total.Memory += max(m.Memory, 0)
			total.MaxMemory += m.MaxMemory
		} else {
			down++
		}
		replicas += len(m.Replicas)
		for i := range m.Replicas {
			eligible += bit.Of(m.Replicas[i].Unfit == "")
		}
	}
	name, where := admin.Printable(masters[0].Name), cell{masters[0].Addr, plain}
	if state := masterState(masters[0]); len(masters) == 1 && state.color != green {
		where = cell{where.text + " " + state.text, state.color}
	} else if len(masters) > 1 {
		name, where.text = setName(masters[0]), plural.Count(len(masters), "shard")
		if down > 0 {
			where = cell{fmt.Sprintf("%s, %d down", where.text, down), red}
		}
	}
	row := []cell{{name, bold}, healthCell(&total, total.Health), where, {fmt.Sprint(eligible, " of ", replicas), plain}, {}, {}, {}}
	if slices.ContainsFunc(masters, func(m *admin.Master) bool { return m.Up && m.Version != "" }) {
		row[4].text, row[5].text = formatCount(total.Ops), memoryText(&total.Node)
	}
	return row
}

// proxyHostRows counts the hosts that run a proxy, and names those on which one has a fault.
func proxyHostRows(p *admin.Snapshot) (rows [][]cell) {
	hosts, clients := map[string]bool{}, 0
	var faults [][]cell
	for i := range p.Masters {
		m := &p.Masters[i]
		for j := range m.Proxies {
			hosts[hostOf(m.Proxies[j].Label())], clients = true, clients+m.Proxies[j].Clients
		}
		faults = append(faults, slices.DeleteFunc(proxyRows(p.At, m), isNormal)...)
	}
	if len(hosts) > 0 {
		rows = append(rows, []cell{{"proxies", dim}, {fmt.Sprintf("on %s, with %s %s", plural.Count(len(hosts), "host"),
			formatCount(int64(clients)), plural.Form(clients, "client", "clients")), plain}})
	}
	slices.SortStableFunc(faults, func(a, b []cell) int { return bit.Of(b[2].color == red) - bit.Of(a[2].color == red) })
	byHost := ordered.Groups(faults, func(row []cell) string { return hostOf(row[1].text) })
	for i, same := range byHost {
		if i == maxNamed {
			return append(rows, []cell{{"proxy", dim}, {fmt.Sprintf("%d more with a fault; see --json", len(byHost)-i), yellow}})
		}
		addr, state, detail := same[0][1], same[0][2], same[0][3]
		if len(same) > 1 {
			detail.text += fmt.Sprintf("; %s of that host with a fault", plural.Count(len(same), "port"))
		}
		rows = append(rows, []cell{{"proxy", dim}, {addr.text + ": " + strings.TrimPrefix(state.text+", ", "up, ") + detail.text, state.color}})
	}
	return rows
}

func hostOf(addr string) string {
	host, _, _ := net.SplitHostPort(addr)
	return cmp.Or(host, addr)
}

// isNormal reports whether a row shows no fault.
func isNormal(row []cell) bool {
	return !slices.ContainsFunc(row, func(c cell) bool { return c.text != "" && (c.color == yellow || c.color == red) })
}

// condense omits the rows that match, if there are more than maxNormalRows. It returns how many it has omitted.
func condense(rows [][]cell, matches func([]cell) bool) (_ [][]cell, omitted int) {
	kept := slices.DeleteFunc(slices.Clone(rows), matches)
	if omitted = len(rows) - len(kept); omitted <= maxNormalRows {
		return rows, 0
	}
	return kept, omitted
}

// condenseNormal replaces many rows without a fault by one, which starts with label.
func condenseNormal(label string, rows [][]cell) [][]cell {
	rows, omitted := condense(rows, isNormal)
	if omitted == 0 {
		return rows
	}
	return append(rows, []cell{{label, plain}, {fmt.Sprint(omitted, " without a fault"), plain}, {"up", green}, {"see --json", dim}})
}

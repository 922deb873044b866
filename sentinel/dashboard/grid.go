package dashboard

import (
	"cmp"
	"net"
	"slices"

	"github.com/vedette-ha/vedette/internal/ordered"
	"github.com/vedette-ha/vedette/internal/topology"
	"github.com/vedette-ha/vedette/sentinel/overview"
)

// maxGridHosts limits the columns of the grid. With more hosts, they and the sets are listed separately.
const maxGridHosts = 9

// grid has a column for each host, and a row for the sentinels and for each replica set.
type grid struct {
	Hosts []host
	Rows  []gridRow
}

type gridRow struct {
	Set   *setSummary      // nil for the sentinels
	Cells map[string][]box // by host
}

// Grid returns nil if there are too many hosts.
func (p *page) Grid() *grid {
	g := &grid{Hosts: p.DataHosts()}
	if len(g.Hosts) > maxGridHosts {
		return nil
	}
	add := func(set *setSummary, boxes []box) {
		row := gridRow{set, map[string][]box{}}
		for _, b := range boxes {
			row.Cells[hostOf(b.Addr)] = append(row.Cells[hostOf(b.Addr)], b)
		}
		g.Rows = append(g.Rows, row)
	}
	add(nil, p.SentinelBoxes())
	for i, m := range p.Sets {
		add(summarize(m.Name, p.Sets[i:i+1]), diagramOf(m).servers())
	}
	return g
}

func hostOf(addr string) string {
	host, _, _ := net.SplitHostPort(addr)
	return host
}

// compareNames orders db2 before db10.
func compareNames(a, b string) int { return cmp.Or(len(a)-len(b), cmp.Compare(a, b)) }

// setSummary describes a replica set, or all shards of a cluster.
type setSummary struct {
	Name        string
	Worst       overview.Master
	Shards      []overview.Master // nil for a replica set
	Ops, Memory int64             // of the masters; -1 if unknown
	P99         float64           // the highest of reads and writes, in seconds; 0 if unknown
	Backup      *topology.BackupStatus
}

// summarize takes masters that are sorted by severity.
func summarize(name string, masters []overview.Master) *setSummary {
	s := &setSummary{Name: name, Worst: masters[0], Ops: -1, Memory: -1}
	if name != s.Worst.Name {
		s.Shards = slices.SortedFunc(slices.Values(masters), func(a, b overview.Master) int { return compareNames(a.Name, b.Name) })
	}
	for _, m := range masters {
		s.Backup = cmp.Or(s.Backup, m.Backup)
		if m.Up && m.Ops >= 0 {
			s.Ops, s.Memory = max(s.Ops, 0)+m.Ops, max(s.Memory, 0)+max(m.Memory, 0)
		}
		if t := m.Traffic; m.Up && t != nil {
			s.P99 = max(s.P99, t.Reads.P99, t.Writes.P99)
		}
	}
	return s
}

// SetSummaries returns the replica sets and clusters, worst first.
func (p *page) SetSummaries() (list []*setSummary) {
	nameOf := func(m overview.Master) string { return cmp.Or(factsOf(&m).Cluster, m.Name) }
	for _, masters := range ordered.Groups(p.Sets, nameOf) {
		list = append(list, summarize(nameOf(masters[0]), masters))
	}
	return list
}

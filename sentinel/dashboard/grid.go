package dashboard

import (
	"cmp"
	"net"
	"slices"

	"github.com/vedette-ha/vedette/sentinel/overview"
)

// maxGridHosts limits the columns of the grid. Sets that share no hosts are listed instead.
const maxGridHosts = 9

// grid has a column for each host, and a row for the sentinels and for each replica set.
type grid struct {
	Hosts []string
	Rows  []gridRow
}

type gridRow struct {
	Set   *overview.Master // nil for the sentinels
	Cells map[string][]box // by host
}

// Grid returns nil if there are too many hosts.
func (p *page) Grid() *grid {
	g := &grid{}
	add := func(set *overview.Master, boxes []box) {
		row := gridRow{set, map[string][]box{}}
		for _, b := range boxes {
			host, _, _ := net.SplitHostPort(b.Addr)
			row.Cells[host], g.Hosts = append(row.Cells[host], b), append(g.Hosts, host)
		}
		g.Rows = append(g.Rows, row)
	}
	add(nil, p.SentinelBoxes())
	for i := range p.Sets {
		d := diagramOf(p.Sets[i])
		add(&p.Sets[i], slices.Concat([]box{d.Master}, d.Replicas, d.Outside))
	}
	slices.SortFunc(g.Hosts, func(a, b string) int { return cmp.Or(len(a)-len(b), cmp.Compare(a, b)) })
	if g.Hosts = slices.Compact(g.Hosts); len(g.Hosts) > maxGridHosts {
		return nil
	}
	return g
}

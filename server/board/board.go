// Package board renders an HTML status page for a Redis Cluster from one node's view: slot ownership,
// replicas, and findings with their remedies. A cluster need not have sentinels, so every node serves
// the page on its http-port.
package board

import (
	"bytes"
	_ "embed"
	"html/template"
	"net/http"
	"slices"

	"github.com/vedette-ha/vedette/internal/diagnosis"
)

//go:embed page.html
var page string

// numColors is the number of shard colors defined in page.html.
const numColors = 6

// Board renders the cluster status page.
type Board struct{ page *template.Template }

// New parses the page template and returns a Board.
func New() *Board { return &Board{template.Must(template.New("page").Parse(page))} }

// view is the data passed to the template.
type view struct {
	Via      string
	Health   string
	Shards   []shard
	Findings []diagnosis.Finding
}

type shard struct {
	Color    int
	Slots    int
	Ranges   []diagnosis.SlotRange
	Text     string // the slot ranges, formatted for display
	Master   *diagnosis.ClusterNode
	Replicas []*diagnosis.ClusterNode
}

// Width returns the width of r in the slot diagram, in slots.
func (s shard) Width(r diagnosis.SlotRange) int { return r.Last - r.First + 1 }

// maxListedRanges is the maximum number of slot ranges listed for a shard.
const maxListedRanges = 6

// Write renders the page for c, one node's view of the cluster.
func (b *Board) Write(w http.ResponseWriter, c *diagnosis.Cluster) error {
	v := view{Via: c.Via, Findings: diagnosis.DiagnoseCluster(c)}
	health := diagnosis.Healthy
	for _, f := range v.Findings {
		health = max(health, f.Health)
	}
	v.Health = health.String()
	for i := range c.Nodes {
		n := &c.Nodes[i]
		if n.Master != "" && c.Node(n.Master) != nil {
			continue
		}
		s := shard{Slots: n.Count(), Ranges: n.Slots, Master: n, Replicas: c.Replicas(n.ID)}
		for _, r := range n.Slots[:min(len(n.Slots), maxListedRanges)] {
			s.Text += r.String() + " "
		}
		if len(n.Slots) > maxListedRanges {
			s.Text += "…"
		}
		v.Shards = append(v.Shards, s)
	}
	slices.SortStableFunc(v.Shards, func(a, b shard) int { return a.first() - b.first() })
	for i := range v.Shards {
		v.Shards[i].Color = i % numColors
	}
	var out bytes.Buffer
	if err := b.page.Execute(&out, v); err != nil {
		return err
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.Header().Set("Content-Security-Policy", "default-src 'none'; style-src 'unsafe-inline'; frame-ancestors 'none'")
	w.Header().Set("Cache-Control", "no-store")
	_, err := w.Write(out.Bytes())
	return err
}

// first returns the shard's first slot as a sort key. Shards without slots sort last.
func (s shard) first() int {
	if len(s.Ranges) == 0 {
		return diagnosis.SlotCount
	}
	return s.Ranges[0].First
}

// State returns the status label for n.
func (s shard) State(n *diagnosis.ClusterNode) string {
	switch {
	case n.Is("fail"):
		return "failed"
	case n.Is("fail?"):
		return "not responding"
	case n.Is("handshake"):
		return "joining"
	case n.Is("myself"):
		return "this node"
	}
	return "up"
}

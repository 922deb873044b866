package admin

import (
	"cmp"
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/tools/shards"
)

// Cluster is a Redis Cluster at one time, as its nodes describe it.
type Cluster struct {
	At       time.Time `json:"at"`
	Health   Health    `json:"health"` // the worst of Warnings
	Via      string    `json:"asked"`  // host:port of the node that was believed
	Up       bool      `json:"up"`     // that node serves its slots
	Served   int       `json:"slots_served"`
	Shards   []Shard   `json:"shards"` // in the order of their slots
	Warnings []Warning `json:"warnings"`
}

// Shard is a master with its slots, and its replicas.
type Shard struct {
	Slots    int         `json:"slots"`
	Ranges   []string    `json:"ranges"` // "0-5460"
	Master   ShardNode   `json:"master"`
	Replicas []ShardNode `json:"replicas"`
}

// ShardNode is a node of a cluster.
type ShardNode struct {
	Node
	ID     string `json:"id"`
	Name   string `json:"hostname,omitempty"`
	LinkUp bool   `json:"link_up"`   // of a replica to its master
	Lag    int64  `json:"lag_bytes"` // of a replica; -1: unknown
}

// ErrNoCluster says that a server is no node of a cluster.
var ErrNoCluster = errors.New("it is no node of a Redis Cluster")

const (
	// askedAtOnce bounds how many nodes are asked at the same time: each tells about all others.
	askedAtOnce = 32
	// slotsMost is how many runs of slots a shard lists; one that was resharded often may have thousands.
	slotsMost = 100
)

// Cluster asks the nodes at addrs in turn until one tells of its cluster, and then all nodes.
func (d *Deployment) Cluster(ctx context.Context, addrs []string) (*Cluster, error) {
	var failed error
	for _, addr := range addrs {
		answers, err := d.askNode(ctx, addr, []any{"CLUSTER", "NODES"}, []any{"CLUSTER", "INFO"})
		switch {
		case err != nil:
			failed = errors.Join(failed, errors.New(addr+": "+client.Reason(err)))
			continue
		case answers[0].Err() != nil:
			if text := answers[0].Text(); !diagnosis.IsAuthError(text) { // as a sentinel answers, or a server without cluster mode
				return nil, ErrNoCluster
			}
			failed = errors.Join(failed, errors.New(addr+": "+answers[0].Text()))
			continue
		}
		f := &diagnosis.Cluster{At: time.Now(), Via: addr, Up: infoFields(answers[1].Text())["cluster_state"] == "ok",
			Nodes: diagnosis.ParseNodes(answers[0].Text(), addr)}
		return composeCluster(f, d.members(ctx, f)), nil
	}
	return nil, failed
}

// members asks every node for its INFO, its view of the slots, and whether it serves its own.
func (d *Deployment) members(ctx context.Context, f *diagnosis.Cluster) map[string]told {
	owners := diagnosis.Owners(f.Nodes)
	var mu sync.Mutex
	nodes := map[string]told{}
	room := make(chan struct{}, askedAtOnce)
	each(f.Nodes, func(i int, _ diagnosis.ClusterNode) {
		n := &f.Nodes[i]
		if n.Is("noaddr") || n.Is("handshake") {
			return
		}
		room <- struct{}{}
		defer func() { <-room }()
		addr := n.Addr
		if n.Is("myself") {
			addr = f.Via // which we reach
		}
		answers, err := d.askNode(ctx, addr, []any{"INFO"}, []any{"CLUSTER", "NODES"}, []any{"CLUSTER", "INFO"})
		if err == nil {
			err = cmp.Or(answers[0].Err(), answers[1].Err())
		}
		t := told{err: err}
		if n.Asked = true; err != nil {
			n.Refusal = client.Reason(err)
			if !n.Linked && !n.Is("fail") && !n.Is("fail?") { // the other nodes say so only after their timeout
				n.Flags = append(n.Flags, "fail?")
			}
		} else {
			t.info = new(info.ParseServer(answers[0].Text(), time.Now()))
			n.Info, n.Down = *t.info, infoFields(answers[2].Text())["cluster_state"] == "fail"
			n.Believe(answers[1].Text(), &owners)
			if replies, err := d.askNode(ctx, addr, shards.DefinitionQueries()...); err == nil { // apart: they may be large
				n.Definitions = shards.ReadDefinitions(&n.Info, replies)
			}
		}
		mu.Lock()
		defer mu.Unlock()
		nodes[n.Addr] = t
	})
	return nodes
}

// composeCluster makes the picture of all answers. It does no I/O.
func composeCluster(f *diagnosis.Cluster, nodes map[string]told) *Cluster {
	c := &Cluster{At: f.At, Via: f.Via, Up: f.Up, Shards: []Shard{}, Warnings: diagnosis.DiagnoseCluster(f)}
	for _, w := range c.Warnings {
		c.Health = max(c.Health, w.Health)
	}
	first := map[string]int{} // slot of each shard, by its master's id
	for i := range f.Nodes {
		n := &f.Nodes[i]
		if n.Master != "" && f.Node(n.Master) != nil || n.Is("handshake") {
			continue
		}
		s := Shard{Slots: n.Count(), Ranges: []string{}, Master: shardNode(n, nodes), Replicas: []ShardNode{}}
		first[n.ID] = diagnosis.SlotCount
		for i, r := range n.Slots {
			if i == 0 {
				first[n.ID] = r.First
			}
			if i < slotsMost {
				s.Ranges = append(s.Ranges, r.String())
			}
		}
		if f.Up && !n.Is("fail") && !n.Down {
			c.Served += s.Slots - int(n.Info.HeldSlots)
		}
		for _, r := range f.Replicas(n.ID) {
			follower := shardNode(r, nodes)
			if follower.Lag = -1; s.Master.Offset >= 0 && follower.Offset >= 0 {
				follower.Lag = max(0, s.Master.Offset-follower.Offset)
			}
			s.Replicas = append(s.Replicas, follower)
		}
		slices.SortFunc(s.Replicas, func(a, b ShardNode) int { return byAddr(a.Addr, b.Addr) })
		c.Shards = append(c.Shards, s)
	}
	slices.SortFunc(c.Shards, func(a, b Shard) int {
		return cmp.Or(first[a.Master.ID]-first[b.Master.ID], byAddr(a.Master.Addr, b.Master.Addr))
	})
	return c
}

// shardNode is a node with what it said of itself. The other nodes know whether it is up.
func shardNode(n *diagnosis.ClusterNode, nodes map[string]told) ShardNode {
	host, port, _ := net.SplitHostPort(n.Addr)
	s := ShardNode{ID: n.ID, Name: n.Name, Node: node(fields{"ip": host, "port": port, "flags": strings.Join(n.Flags, ",")}, nodes, nil)}
	s.Up = !n.Is("fail") && !n.Is("fail?") && !n.Is("noaddr")
	s.LinkUp = n.Info.MasterLinkUp
	return s
}

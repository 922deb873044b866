package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/tools/child"
	"github.com/vedette-ha/vedette/internal/tools/loopback"
)

// noCluster is the third setting of part cluster: our server with cluster-enabled no.
const noCluster = "no cluster"

// clusterLoads are sent to one server that is a whole cluster.
func clusterLoads() (all []load) {
	for _, pipeline := range []int{1, 16} {
		all = append(all, load{"set", 100, 50, pipeline, servingKeys}, load{"get", 100, 50, pipeline, servingKeys})
	}
	return all
}

// shardDeath is a case in which masters of a cluster of three, each with a replica, are killed.
type shardDeath struct {
	name, title string
	killed      int
	timeout     time.Duration
	led         bool // by our sentinels; Redis has nothing like it
}

func shardDeaths() []shardDeath {
	return []shardDeath{
		{"votes-1000", "one master, `cluster-node-timeout 1000`", 1, time.Second, false},
		{"votes-5000", "one master, `cluster-node-timeout 5000`", 1, 5 * time.Second, false},
		{"led-one", "one master, sentinels with `down-after-milliseconds 1000`", 1, time.Second, true},
		{"led-two", "two masters, the same", 2, time.Second, true},
	}
}

func clusterPart() part {
	return part{name: "cluster", title: "Cluster mode", run: runCluster, report: reportCluster,
		cases: func(*options) (cases []measured) {
			for _, l := range clusterLoads() {
				cases = append(cases, measured{l.name(), l.title()})
			}
			return cases
		}}
}

func shardsPart() part {
	return part{name: "shards", title: "Masters of a cluster die", run: runShards, report: reportShards,
		cases: func(*options) (cases []measured) {
			for _, d := range shardDeaths() {
				cases = append(cases, measured{d.name, d.title})
			}
			return cases
		}}
}

func runCluster(ctx context.Context, b *bench) error {
	servers := map[string]*process{}
	defer killAll(servers)
	for _, side := range []string{ours, theirs} {
		c, err := b.startCluster(ctx, side, 1, 1, time.Minute)
		if err != nil {
			return err
		}
		servers[side] = &process{c.Nodes[0]}
	}
	plain, err := b.startServer(ctx, ours)
	if err != nil {
		return err
	}
	servers[noCluster] = plain
	settings := []string{ours, theirs, noCluster}
	for _, l := range clusterLoads() {
		for i := range b.pairs * len(settings) {
			pair := i / len(settings)
			setting := settings[(pair+i)%len(settings)]
			if !b.includes(l.name()) || b.journal.has(l.name(), setting, pair) {
				continue
			}
			f, err := l.run(ctx, servers[setting], l.requests(b.quick))
			if err == nil {
				err = b.journal.add(l.name(), setting, pair, f)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

func (b *bench) startCluster(ctx context.Context, side string, nodes, masters int, timeout time.Duration) (*loopback.Cluster, error) {
	return loopback.StartCluster(ctx, loopback.ClusterConfig{Dir: b.dir, Ports: b.ports,
		Nodes: slices.Repeat([]string{b.binary(side)}, nodes), Masters: masters, Timeout: timeout})
}

func reportCluster(t *table, j *journal, cases []measured) {
	t.head = []string{"`cluster-enabled yes`", "throughput, to Redis", "CPU per request, to Redis", "throughput, to `no`", "CPU per request, to `no`"}
	for _, c := range cases {
		if j.pairs(c.name) > 0 {
			ratio := func(to, figure string) string { return spread(j.over(c.name, ours, to, figure), 2) }
			t.row(c.title, ratio(theirs, "rps"), ratio(theirs, "cpu_us"), ratio(noCluster, "rps"), ratio(noCluster, "cpu_us"))
		}
	}
}

func runShards(ctx context.Context, b *bench) error {
	for pair := range b.pairs {
		for _, side := range sides(pair) {
			for _, d := range shardDeaths() {
				if !b.includes(d.name) || b.journal.has(d.name, side, pair) || d.led && side == theirs {
					continue
				}
				f, err := b.killMasters(ctx, side, d)
				if err == nil {
					err = b.journal.add(d.name, side, pair, f)
				}
				if err != nil {
					return fmt.Errorf("%s, %s: %w", d.name, side, err)
				}
			}
		}
	}
	return nil
}

// killMasters measures the time until the replica of each killed master takes a write.
func (b *bench) killMasters(ctx context.Context, side string, d shardDeath) (figures, error) {
	const masters, settle = 3, 3 * time.Second
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	c, err := b.startCluster(ctx, side, 2*masters, masters, d.timeout)
	if err != nil {
		return nil, err
	}
	defer c.End()
	if d.led {
		if err := b.lead(ctx, c, d.timeout); err != nil {
			return nil, err
		}
	}
	keys := []string{"b", "c"}[:d.killed] // of the first master, and of the second
	for i, key := range keys {
		if err := insist(ctx, c.Nodes[i], "SET", key, 1); err != nil { // Redis promotes no replica that has got nothing
			return nil, err
		}
	}
	if err := sleep(ctx, settle); err != nil {
		return nil, err
	}
	start := time.Now()
	for i := range keys {
		c.Nodes[i].Kill()
	}
	for i, key := range keys {
		if err := insist(ctx, c.Nodes[masters+i], "SET", key, 2); err != nil {
			return nil, err
		}
	}
	return figures{"s": time.Since(start).Seconds()}, nil
}

// lead starts three sentinels, which end with the cluster, and waits until they lead it.
func (b *bench) lead(ctx context.Context, c *loopback.Cluster, downAfter time.Duration) error {
	watch := loopback.Watch{Name: "c", Port: c.Nodes[0].Port, Quorum: 2, DownAfter: downAfter}
	for range 3 {
		p := &child.Process{Program: b.vedette}
		var err error
		if p.Port, err = b.ports.Free(); err != nil {
			return err
		}
		if p.Dir, err = os.MkdirTemp(b.dir, "sentinel"); err != nil {
			return err
		}
		if p.Args, err = watch.Args(p.Port, p.Dir); err != nil {
			return err
		}
		if err := p.Start(); err != nil {
			return err
		}
		c.Nodes = append(c.Nodes, p)
	}
	return insist(ctx, c.Nodes[len(c.Nodes)-1], "SENTINEL", "MASTER", "c/3")
}

// insist sends a command until it is not refused.
func insist(ctx context.Context, p *child.Process, words ...any) error {
	c := (&process{p}).client()
	defer c.Close()
	for {
		refused := c.Do(ctx, words...).Err()
		if refused == nil {
			return nil
		}
		if err := sleep(ctx, 2*time.Millisecond); err != nil {
			return fmt.Errorf("%v: %w", words, refused)
		}
	}
}

func reportShards(t *table, j *journal, cases []measured) {
	t.head = []string{"killed, of three; s until their slots take writes", "Vedette", "Redis"}
	for _, c := range cases {
		if s := j.values(c.name, ours, "s"); len(s) > 0 {
			t.row(c.title, spread(s, 2), spread(j.values(c.name, theirs, "s"), 2))
		}
	}
}

package main

import (
	"context"
	"strconv"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/reference/loopback"
)

const (
	idleCase    = "idle-20"
	idleNodes   = 20
	idleTimeout = 15 * time.Second // the default cluster-node-timeout
)

func idleClusterSuite() suite {
	return suite{name: "idlecluster", title: "Idle cluster", run: runIdleCluster, report: reportIdleCluster,
		cases: func(*options) []benchCase { return []benchCase{{idleCase, "ten masters with a replica each"}} }}
}

// runIdleCluster measures both clusters over the same intervals.
func runIdleCluster(ctx context.Context, b *bench) error {
	counters := map[string]func() (metrics, error){}
	for _, side := range sides(0) {
		c, err := b.startCluster(ctx, side, idleNodes, idleNodes/2, idleTimeout)
		if err != nil {
			return err
		}
		defer c.Close()
		counters[side] = func() (metrics, error) { return clusterUsage(ctx, c) }
	}
	return b.recordRates(ctx, idleCase, b.scaled(2*idleTimeout), counters)
}

// clusterUsage returns the cumulative CPU time and number of cluster bus packets sent, per node.
func clusterUsage(ctx context.Context, c *loopback.Cluster) (metrics, error) {
	usage := metrics{}
	for _, n := range c.Nodes {
		p := &process{n}
		cpu, err := p.cpu()
		if err != nil {
			return nil, err
		}
		client := p.client()
		text, err := client.ClusterInfo(ctx).Result()
		client.Close()
		if err != nil {
			return nil, err
		}
		packets, err := strconv.ParseFloat(info.Map(text)["cluster_stats_messages_sent"], 64)
		if err != nil {
			return nil, err
		}
		usage["cpu_ms"] += milliseconds(cpu) / idleNodes
		usage["packets"] += packets / idleNodes
	}
	return usage, nil
}

func reportIdleCluster(t *table, j *journal, _ []benchCase) {
	t.head = []string{"per idle node, per second", "Vedette", "Redis", "ratio"}
	for _, f := range [][2]string{{"cpu_ms", "CPU time, ms"}, {"packets", "packets sent"}} {
		if j.pairs(idleCase) > 0 {
			t.row(f[1], formatQuartiles(j.values(idleCase, vedetteSide, f[0]), 2), formatQuartiles(j.values(idleCase, redisSide, f[0]), 2),
				formatQuartiles(j.ratiosBetween(idleCase, vedetteSide, redisSide, f[0]), 2))
		}
	}
}

package sentinel

import (
	"context"
	"encoding/json"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/topology"
)

// SENTINEL WHY name. It diagnoses a replica set or Redis Cluster and suggests fixes.
func sentinelWhy(ctx context.Context, c *session, args [][]byte) error {
	var lines []string
	c.s.refreshConfigReports(ctx, string(args[2]))
	f, err := c.facts(ctx, args[2])
	switch {
	case err == errNoSuchMaster:
		if lines, err = c.whyCluster(ctx, string(args[2])); err != nil {
			return err
		}
	case err != nil:
		return err
	default:
		lines = diagnosis.Lines(f)
	}
	c.w.Array(len(lines))
	for _, l := range lines {
		c.w.BulkString(l)
	}
	return nil
}

// whyCluster returns the diagnosis for all shards of a Redis Cluster.
func (c *session) whyCluster(ctx context.Context, name string) ([]string, error) {
	names, err := c.shardsOf(ctx, name)
	if err != nil {
		return nil, err
	}
	if len(names) == 0 {
		return nil, errNoSuchMaster
	}
	if err := c.s.refreshInfo(ctx, names...); err != nil {
		return nil, err
	}
	w := c.s.ownFacts()
	var shards []*topology.Set
	for _, shard := range names { // one event-loop iteration per shard
		err := c.withMaster(ctx, []byte(shard), func(lp *loop, m *failover.Master) { shards = append(shards, lp.facts(w, m.Name)) })
		if err != nil && err != errNoSuchMaster { // the shard may have been removed
			return nil, err
		}
	}
	return diagnosis.ClusterLines(name, shards), nil
}

// SENTINEL FACTS name. It returns the [topology.Set] behind SENTINEL WHY as JSON, for tools that add
// their own observations.
func sentinelFacts(ctx context.Context, c *session, args [][]byte) error {
	f, err := c.facts(ctx, args[2])
	if err != nil {
		return err
	}
	text, err := json.Marshal(f)
	if err != nil {
		return err
	}
	c.w.Bulk(text)
	return nil
}

const (
	refreshTimeout    = 200 * time.Millisecond // how long a client waits for fresh INFO replies
	refreshPoll       = 10 * time.Millisecond
	maxRefreshMasters = 20 // with more masters, skip the INFO refresh to avoid a burst of replies
)

// facts refreshes the INFO of a replica set and returns the input for its diagnosis.
func (c *session) facts(ctx context.Context, name []byte) (f *topology.Set, err error) {
	w, set := c.s.ownFacts(), ""
	if err := c.withMaster(ctx, name, func(_ *loop, m *failover.Master) { set = m.Name }); err != nil {
		return nil, err
	}
	if err := c.s.refreshInfo(ctx, set); err != nil {
		return nil, err
	}
	err = c.withMaster(ctx, name, func(lp *loop, m *failover.Master) { f = lp.facts(w, m.Name) })
	return f, err
}

// refreshInfo requests INFO from all servers of the named replica sets and waits up to refreshTimeout
// for the replies, so that callers report current state.
func (s *Sentinel) refreshInfo(ctx context.Context, names ...string) error {
	if len(names) > maxRefreshMasters {
		return nil
	}
	began := time.Now()
	if err := s.do(ctx, func(lp *loop) {
		for _, name := range names {
			lp.step(failover.Look{At: began, Master: name})
		}
	}); err != nil {
		return err
	}
	for {
		fresh := true
		err := s.do(ctx, func(lp *loop) {
			for _, name := range names {
				fresh = fresh && lp.hasInfoSince(name, began.Add(-failover.LookAge))
			}
		})
		if err != nil || fresh || time.Since(began) >= refreshTimeout {
			return err
		}
		time.Sleep(refreshPoll)
	}
}

// hasInfoSince reports whether every connected server in the replica set has replied to INFO since the
// given time.
func (lp *loop) hasInfoSince(name string, since time.Time) bool {
	m := lp.m.Agreed().Master(name)
	if m == nil {
		return true
	}
	for _, node := range lp.nodesOf(m) {
		if n := lp.links[node]; n != nil && n.command.Up() && n.infoAt.Before(since) {
			return false
		}
	}
	return true
}

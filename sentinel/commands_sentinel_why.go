package sentinel

import (
	"context"
	"encoding/json"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/diagnosis"
)

// SENTINEL WHY name: what is wrong with a master and its set, or with a cluster, and what helps.
func sentinelWhy(ctx context.Context, c *session, args [][]byte) error {
	var lines []string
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

// whyCluster answers for all shards of a cluster.
func (c *session) whyCluster(ctx context.Context, name string) ([]string, error) {
	names, err := c.shardsOf(ctx, name)
	if err != nil {
		return nil, err
	}
	if len(names) == 0 {
		return nil, errNoSuchMaster
	}
	if err := c.s.news(ctx, names...); err != nil {
		return nil, err
	}
	w := c.s.ownFacts()
	var shards []*diagnosis.Facts
	for _, shard := range names { // a turn of the loop for each
		err := c.look(ctx, []byte(shard), func(lp *loop, m *failover.Master) { shards = append(shards, lp.facts(w, m.Name)) })
		if err != nil && err != errNoSuchMaster { // it may be gone by now
			return nil, err
		}
	}
	return diagnosis.ClusterLines(name, shards), nil
}

// SENTINEL FACTS name: the [diagnosis.Facts] behind SENTINEL WHY as JSON, for programs that add their own.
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
	newsWait = 200 * time.Millisecond // how long a client waits for new INFOs
	newsPoll = 10 * time.Millisecond
	newsMost = 20 // masters: the servers of more are not asked, since all would have to answer at once
)

// facts asks the servers of a master for INFO, waits a moment for the answers, and returns everything
// that this sentinel knows.
func (c *session) facts(ctx context.Context, name []byte) (f *diagnosis.Facts, err error) {
	w, set := c.s.ownFacts(), ""
	if err := c.look(ctx, name, func(_ *loop, m *failover.Master) { set = m.Name }); err != nil {
		return nil, err
	}
	if err := c.s.news(ctx, set); err != nil {
		return nil, err
	}
	err = c.look(ctx, name, func(lp *loop, m *failover.Master) { f = lp.facts(w, m.Name) })
	return f, err
}

// news asks the servers of some masters for INFO and waits a moment for the answers, so that every
// sentinel shows the present state.
func (s *Sentinel) news(ctx context.Context, names ...string) error {
	if len(names) > newsMost {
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
				fresh = fresh && lp.newsOf(name, began.Add(-failover.LookAge))
			}
		})
		if err != nil || fresh || time.Since(began) >= newsWait {
			return err
		}
		time.Sleep(newsPoll)
	}
}

// newsOf reports whether all connected servers of a master have answered INFO since a time.
func (lp *loop) newsOf(name string, since time.Time) bool {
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

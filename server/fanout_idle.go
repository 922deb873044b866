package server

import (
	"context"
	"time"

	"github.com/vedette-ha/vedette/server/internal/fanout"
)

// IdleOnShards asks all masters how long an index has been idle, and passes the minimum to then. An
// unreachable shard counts as using the index.
func (h indexHost) IdleOnShards(name string, then func(idle time.Duration)) bool {
	s := h.s
	if s.cluster == nil || !s.cfg.ClusterFanout || len(s.cluster.Nodes()) == 1 {
		return false
	}
	shards, err := s.fanoutShards(fanoutPlan{})
	call := s.newFanoutCall("", [][]byte{[]byte("CLUSTER"), []byte("FANOUT"), []byte("IDLE"), []byte(name)}, false)
	if call.Shards, call.User = shards, call.Options.Username; call.User == "" {
		call.User = "default"
	}
	s.loop.Go(func() {
		ctx, cancel := context.WithTimeout(s.loop.Context(), 2*call.Timeout)
		defer cancel()
		var replies []fanout.Reply
		if err == nil {
			replies, err = s.shardPool.Query(ctx, &call)
		}
		s.loop.Post(func() {
			if err != nil {
				s.log.Warn().Err(err).Str("index", name).Msg("Keeping a temporary index because another shard may be using it")
				then(0)
				return
			}
			idle := replies[0].Value.Int
			for _, r := range replies {
				idle = min(idle, r.Value.Int)
			}
			then(time.Duration(idle) * time.Millisecond)
			s.flushEffects()
		})
	})
	return true
}

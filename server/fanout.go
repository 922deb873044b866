package server

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/internal/fanout"
)

// This file is the coordinator side of scatter-gather commands, which run on all shards of a cluster;
// see package fanout. The shard side is in fanout_shard.go.

// fanoutPlan says how a command fans out.
type fanoutPlan struct {
	defines bool         // the command changes a definition, such as an index schema
	merge   fanout.Merge // merges shard replies; if nil, the command is rerun to merge them
	// counts is set if the reply has counters, from which the keys of migrating slots cannot be
	// excluded.
	counts  bool
	profile bool // the reply includes a profile
}

// fanoutPlanOf returns a command's plan, or false if the command is local to this node.
func fanoutPlanOf(name string, args [][]byte) (fanoutPlan, bool) {
	switch name {
	case "FT.CREATE", "FT.ALTER", "FT.DROPINDEX", "FT.DROP", "FT.ALIASADD", "FT.ALIASUPDATE", "FT.ALIASDEL", "FT.SYNUPDATE",
		"FT.DICTADD", "FT.DICTDEL", "FT._CREATEIFNX", "FT._ALTERIFNX", "FT._DROPINDEXIFX", "FT._DROPIFX", "FT._ALIASADDIFNX", "FT._ALIASDELIFX":
		return fanoutPlan{defines: true}, true
	case "FT.SEARCH":
		return fanoutPlan{merge: fanout.MergeSearch}, true
	case "FT.AGGREGATE", "FT.HYBRID":
		return fanoutPlan{}, true
	case "FT.INFO":
		return fanoutPlan{merge: fanout.MergeInfo, counts: true}, true
	case "FT.SPELLCHECK":
		return fanoutPlan{merge: fanout.MergeSpellcheck}, true
	case "FT.PROFILE":
		if len(args) > 2 && resp.Is(args[2], "SEARCH") {
			return fanoutPlan{merge: fanout.MergeSearch, profile: true}, true
		}
		return fanoutPlan{profile: true}, true
	case "FT.TAGVALS", "TS.QUERYINDEX", "TS.QUERYLABELS":
		return fanoutPlan{merge: fanout.Union}, true
	case "TS.MGET":
		return fanoutPlan{merge: fanout.ByKey}, true
	case "TS.MRANGE", "TS.MREVRANGE":
		filter := slices.IndexFunc(args, func(a []byte) bool { return resp.Is(a, "FILTER") })
		if slices.ContainsFunc(args[filter+1:], func(a []byte) bool { return resp.Is(a, "GROUPBY") }) {
			return fanoutPlan{}, true
		}
		return fanoutPlan{merge: fanout.ByKey}, true
	}
	return fanoutPlan{}, false
}

// enableFanout wraps the handler of each command that has a fan-out plan.
func (s *Server) enableFanout() {
	for _, cmd := range s.table.All() {
		if _, has := fanoutPlanOf(cmd.Name, nil); has && s.cfg.ClusterEnabled {
			local := cmd.Run
			cmd.Run = func(ctx *command.Ctx) error { return s.runClusterWide(ctx, local) }
		}
	}
}

func (s *Server) runClusterWide(ctx *command.Ctx, local func(*command.Ctx) error) error {
	c := sessionOf(ctx)
	plan, _ := fanoutPlanOf(ctx.Cmd.Name, ctx.Args)
	caller := c
	if ctx.InScript {
		caller = s.scripts.run.client
	}
	switch {
	case c.fanout.part.OnShard():
		return c.runPart(plan, local)
	case c.fanout.part.Merging(), caller.fanout.local, ctx.Obey, !s.cfg.ClusterFanout, s.cluster == nil:
		return local(ctx)
	}
	shards, err := s.shards.Targets(plan.defines)
	me := s.cluster.Myself()
	switch {
	case err != nil:
		return err
	case len(shards) == 1 && (shards[0].ID == me.ID || me.Master != nil && shards[0].ID == me.Master.ID):
		return local(ctx)
	case !c.MayWait():
		return resp.Errorf("ERR %s involves all shards, and cannot run in a transaction or a script", ctx.Cmd.Name)
	}
	s.startFanout(c, plan, shards)
	return nil
}

const (
	// A query that races with a slot change is retried up to fanoutRetries times, fanoutRetryDelay
	// apart.
	fanoutRetries    = 10
	fanoutRetryDelay = 50 * time.Millisecond
	// fanoutCheckInterval is how often a pending command checks that its shards are reachable.
	fanoutCheckInterval = 250 * time.Millisecond
)

// fanoutRun is an in-flight fan-out command.
type fanoutRun struct {
	c       *session
	plan    fanoutPlan
	call    fanout.Call
	wait    *blocked
	retries int
	cancel  context.CancelCauseFunc // cancels the current attempt
}

func (s *Server) startFanout(c *session, plan fanoutPlan, shards []fanout.Shard) {
	r := &fanoutRun{c: c, plan: plan, wait: &blocked{kind: blockedDeferred}}
	if !plan.defines { // definition changes complete even if the client disconnects
		r.wait.onCancel = func() { r.cancel(context.Canceled) }
	}
	c.blockFor(r.wait, 0)
	r.call = s.shards.NewCall(c.user.Name(), r.wait.args, c.out.RESP3)
	r.attempt(shards)
}

// attempt sends the command to the shards. Waiting for them and merging happen in the background.
func (r *fanoutRun) attempt(shards []fanout.Shard) {
	s, out := r.c.srv, resp.Writer{RESP3: r.c.out.RESP3}
	ctx, cancel := context.WithCancelCause(s.loop.Context())
	r.call.Shards, r.cancel = shards, cancel
	r.watch(ctx)
	s.loop.Go(func() {
		var replies []fanout.Reply
		var err error
		cause, stack := containBackground(r.wait.cmd, func() { replies, err = r.exchange(ctx, &out) })
		cancel(nil)
		s.loop.Post(func() {
			if cause != nil {
				err = s.reportPanic(r.wait.cmd, cause, stack)
			}
			r.finish(replies, out.Buf, err)
		})
	})
}

// exchange queries the shards and writes the merged reply to out. If the plan has no merge function, it
// returns the shard replies instead.
func (r *fanoutRun) exchange(ctx context.Context, out *resp.Writer) ([]fanout.Reply, error) {
	pool := r.c.srv.shards.Pool()
	if r.plan.defines {
		v, err := pool.Define(ctx, &r.call)
		if err == nil {
			fanout.Write(out, v)
		}
		return nil, err
	}
	replies, err := pool.Query(ctx, &r.call)
	if err != nil {
		return nil, err
	}
	first := replies[0].Value
	if r.plan.profile {
		fanout.SplitProfiles(replies)
	}
	if r.plan.merge == nil {
		return replies, nil
	}
	merged := r.plan.merge(replies)
	if r.plan.profile {
		*fanout.ProfiledResults(first), merged = merged, first
	}
	fanout.Write(out, merged)
	return nil, nil
}

// watch cancels an attempt when one of its shards fails.
func (r *fanoutRun) watch(attempt context.Context) {
	s := r.c.srv
	s.loop.After(fanoutCheckInterval, func() {
		if attempt.Err() != nil {
			return
		}
		if err := s.shards.Failed(r.call.Shards); err != nil {
			r.cancel(err)
			return
		}
		r.watch(attempt)
	})
}

func (r *fanoutRun) finish(replies []fanout.Reply, reply []byte, err error) {
	c, s := r.c, r.c.srv
	var refused *resp.Error
	switch {
	case c.blocked != r.wait: // the client disconnected
	case errors.As(err, &refused) && refused.Prefix() == "TRYAGAIN" && !r.plan.defines && r.retries < fanoutRetries:
		r.retries++
		s.loop.After(fanoutRetryDelay, r.retry)
	case err != nil:
		c.failWait(err)
	case replies != nil:
		c.fanout.part = &fanout.Part{Gathered: replies}
		c.runPostponed(r.wait)
		c.fanout.part = nil
	default:
		if r.plan.defines {
			c.Wrote()
		}
		c.endWaitWith(reply)
	}
}

func (r *fanoutRun) retry() {
	if r.c.blocked != r.wait {
		return
	}
	if shards, err := r.c.srv.shards.Targets(r.plan.defines); err != nil {
		r.c.failWait(err)
	} else {
		r.attempt(shards)
	}
}

// IdleOnShards asks all masters how long an index has been idle, and passes the minimum to then. An
// unreachable shard counts as using the index.
func (h indexHost) IdleOnShards(name string, then func(idle time.Duration)) bool {
	s := h.s
	if s.cluster == nil || !s.cfg.ClusterFanout || len(s.cluster.Nodes()) == 1 {
		return false
	}
	shards, err := s.shards.Targets(false)
	call := s.shards.NewCall("", [][]byte{[]byte("CLUSTER"), []byte("FANOUT"), []byte("IDLE"), []byte(name)}, false)
	if call.Shards, call.User = shards, call.Options.Username; call.User == "" {
		call.User = "default"
	}
	s.loop.Go(func() {
		ctx, cancel := context.WithTimeout(s.loop.Context(), 2*call.Timeout)
		defer cancel()
		var replies []fanout.Reply
		if err == nil {
			replies, err = s.shards.Pool().Query(ctx, &call)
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

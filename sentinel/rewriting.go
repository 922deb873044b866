package sentinel

import (
	"context"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/sentinel/quorum"
)

// rewriteDelayPerMaster throttles sentinel.conf rewrites in proportion to the file's size. A file with
// a thousand masters must not saturate the event loop and disk, while a small one should be current
// when operators read it after a failover.
const rewriteDelayPerMaster = time.Millisecond

const rewriteFailedMsg = "sentinel.conf cannot be rewritten and is out of date; the Raft store has the current state"

// rewriteLoop rewrites sentinel.conf after each change. Changes made during a rewrite or the following
// delay are coalesced. Only the first of consecutive failures is logged.
func (s *Sentinel) rewriteLoop(ctx context.Context) {
	failing := false
	for {
		select {
		case <-s.rewrite:
		case <-ctx.Done():
			return
		}
		s.quorum.YieldToFailover(ctx)
		masters, err := s.flushConfig(ctx)
		switch {
		case ctx.Err() != nil:
			if err != nil {
				signal(s.rewrite) // let lastRewrite retry
			}
			return
		case err != nil && !failing:
			s.log.Warn().Err(err).Msg(rewriteFailedMsg)
		case err == nil && failing:
			s.log.Info().Msg("sentinel.conf can be rewritten again")
		}
		failing = err != nil
		select {
		case <-time.After(time.Duration(masters) * rewriteDelayPerMaster):
		case <-ctx.Done():
			return
		}
	}
}

// flushConfig writes sentinel.conf now, and returns how many masters are in it.
func (s *Sentinel) flushConfig(ctx context.Context) (masters int, err error) {
	if s.opts.Rewrite == nil {
		return 0, nil
	}
	var st State
	if err := s.do(ctx, func(lp *loop) { st = lp.state() }); err != nil {
		return 0, err
	}
	return len(st.Agreed.Masters), s.writeConfig(st)
}

// lastRewriteTimeout is how long shutdown keeps the Raft store open for the final rewrite.
const lastRewriteTimeout = 2 * time.Second

// lastRewrite flushes pending changes after the event loop has stopped. The file's next reader,
// possibly a Redis Sentinel, must find the master this sentinel last advertised.
func (lp *loop) lastRewrite() {
	if s := lp.s; len(s.rewrite) > 0 && s.opts.Rewrite != nil {
		if err := s.writeConfig(lp.state()); err != nil {
			s.log.Warn().Err(err).Msg(rewriteFailedMsg)
		}
	}
}

func (s *Sentinel) writeConfig(st State) error {
	return s.confFile.rewrite(func() error { return s.updateConfig(st) })
}

func (s *Sentinel) updateConfig(st State) error {
	edits, agreed := s.quorum.Edits(), quorum.DirectivesOf(st.Agreed)
	for _, edit := range edits {
		// An operator's edits exist only in sentinel.conf until Raft commits them, so preserve them.
		st.Agreed.Apply(0, edit)
	}
	if !quorum.Removals(edits) {
		return s.opts.Rewrite(st) // the edits will be detected again after a restart
	}
	if err := s.quorum.SaveDirectives(agreed); err != nil {
		return err
	}
	if err := s.opts.Rewrite(st); err != nil {
		return err
	}
	return s.quorum.FileWritten()
}

// state returns everything that the sentinel writes into sentinel.conf.
func (lp *loop) state() State {
	a := lp.m.Agreed().Clone()
	a.Epoch = max(a.Epoch, lp.m.VotedEpoch()) // a Redis Sentinel that is started from the file must not vote again
	known := map[string][]KnownSentinel{}
	for i := range a.Masters {
		a.Masters[i] = *lp.m.Certain(&a.Masters[i])
		name := a.Masters[i].Name
		if addr, sought := lp.m.Sought(name); sought {
			a.Masters[i].Addr = addr
		}
		lp.addReplicas(&a.Masters[i])
		a.Masters[i].Settings.SetScripts(lp.m.Scripts(name))
		lp.m.KeepAsked(name, &a.Masters[i].Settings)
		lp.m.EachSentinel(name, func(id string, addr failover.Addr) {
			known[name] = append(known[name], KnownSentinel{ID: id, Addr: addr})
		})
	}
	for _, k := range lp.pruneUnseenPeers() {
		for _, name := range k.Masters {
			known[name] = append(known[name], k)
		}
	}
	return State{MyID: lp.s.id, Config: lp.s.settings(), Agreed: a, Known: known, Users: lp.s.userLines()}
}

// addReplicas adds replicas that were discovered locally but not replicated, because no sentinel
// cluster has formed.
func (lp *loop) addReplicas(m *failover.Master) {
	for _, v := range lp.m.Replicas(time.Now(), m.Name) {
		if v.Node.Addr != m.Addr && !slices.ContainsFunc(m.Replicas, func(r failover.Replica) bool { return r.Addr == v.Node.Addr }) {
			m.Replicas = append(m.Replicas, failover.Replica{Addr: v.Node.Addr, RunID: v.RunID})
		}
	}
}

package sentinel

import (
	"context"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/sentinel/quorum"
)

// rewriteRest is the pause after a rewrite of sentinel.conf, for each master in it. A file with a thousand
// masters must not keep the loop and the disk busy. One with a few is written almost at once, since
// operators read it after a switch.
const rewriteRest = time.Millisecond

const notRewritten = "sentinel.conf cannot be rewritten: it is out of date. The store in dir has the current state"

// rewriteLoop writes sentinel.conf when something in it has changed. Changes during a rewrite, or the pause
// after it, lead to one more rewrite together. If the file cannot be written, that is logged once.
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
				signal(s.rewrite) // for lastRewrite
			}
			return
		case err != nil && !failing:
			s.log.Warn().Err(err).Msg(notRewritten)
		case err == nil && failing:
			s.log.Info().Msg("sentinel.conf can be rewritten again")
		}
		failing = err != nil
		select {
		case <-time.After(time.Duration(masters) * rewriteRest):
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

// lastRewriteMost is how long a sentinel that ends waits for its store, for the last rewrite.
const lastRewriteMost = 2 * time.Second

// lastRewrite writes what has changed since the last one, when the loop has ended: whoever reads the file
// next, perhaps a Redis Sentinel, must find the master that this one has named.
func (lp *loop) lastRewrite() {
	if s := lp.s; len(s.rewrite) > 0 && s.opts.Rewrite != nil {
		if err := s.writeConfig(lp.state()); err != nil {
			s.log.Warn().Err(err).Msg(notRewritten)
		}
	}
}

func (s *Sentinel) writeConfig(st State) error {
	s.rewriting.Lock()
	defer s.rewriting.Unlock()
	edits, agreed := s.quorum.Edits(), quorum.DirectivesOf(st.Agreed)
	for _, edit := range edits {
		st.Agreed.Apply(0, edit) // it is only in the file yet: without this the rewrite would lose it
	}
	if !quorum.Removals(edits) {
		return s.opts.Rewrite(st) // the store still treats the edits as new after a restart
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
	for _, k := range lp.pruneUnmet() {
		for _, name := range k.Masters {
			known[name] = append(known[name], k)
		}
	}
	return State{MyID: lp.s.id, Config: lp.s.settings(), Agreed: a, Known: known, Users: lp.s.userLines()}
}

// addReplicas adds the replicas that only this sentinel knows of, since no cluster is
// formed.
func (lp *loop) addReplicas(m *failover.Master) {
	for _, v := range lp.m.Replicas(time.Now(), m.Name) {
		if v.Node.Addr != m.Addr && !slices.ContainsFunc(m.Replicas, func(r failover.Replica) bool { return r.Addr == v.Node.Addr }) {
			m.Replicas = append(m.Replicas, failover.Replica{Addr: v.Node.Addr, RunID: v.RunID})
		}
	}
}

package sentinel

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/desired"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/topology"
	"github.com/vedette-ha/vedette/sentinel/internal/reconcile"
)

// This file connects package reconcile to the sentinel, and implements SENTINEL DESIRED.

const (
	progressKind   = "desired-progress" // asks the Raft leader for [reconcile.Reconciler.Progress]
	maxChangeBytes = 256 << 10
	changeTimeout  = 10 * time.Second // to check a change against all servers
)

func (s *Sentinel) newReconciler() *reconcile.Reconciler {
	return reconcile.New(reconcile.Host{
		Sets:      s.replicaSets,
		Leading:   func() bool { st := s.quorum.Status(); return st.Formed && st.Leading },
		Verify:    func(ctx context.Context) error { return s.quorum.Verify(ctx) },
		AskLeader: s.askProgress,
		Dial:      s.dialNode,
		Applied: func(set, addr string, items []desired.Item) {
			for _, item := range items {
				s.publishConfigEvent(failover.Notice, "+config-applied", set, addr, item.String())
			}
		},
		Initialized: func(set, addr, maxmemory string) {
			s.publishConfigEvent(failover.Notice, "+maxmemory", set, addr, maxmemory)
		},
		Failed: func(set, addr, reason string) {
			s.publishConfigEvent(failover.Warning, "-config-failed", set, addr, reason)
		},
	})
}

func (s *Sentinel) publishConfigEvent(level failover.Level, event, set, addr, text string) {
	s.publish(failover.Publish{Level: level, Event: event, Master: set, Payload: fmt.Sprintf("%s %s #%s", set, addr, resp.Printable(text))})
}

// replicaSets implements [reconcile.Host.Sets].
func (s *Sentinel) replicaSets(ctx context.Context, wanted func(name, group string, state *desired.State) bool) []reconcile.Set {
	var sets []reconcile.Set
	if s.do(ctx, func(lp *loop) {
		agreed := lp.m.Agreed()
		for i := range agreed.Masters {
			m := &agreed.Masters[i]
			state := agreed.Desired[m.Group()]
			if !wanted(m.Name, m.Group(), state) {
				continue
			}
			if members, settings := lp.m.Members(m.Name), m.Settings.Clone(); members != nil {
				sets = append(sets, reconcile.Set{Name: m.Name, Group: m.Group(), State: state, Login: s.nodeLogin(m), Command: settings.Command, Servers: members})
			}
		}
	}) != nil {
		return nil
	}
	return sets
}

// nodeLogin returns this sentinel's credentials for the servers of m.
func (s *Sentinel) nodeLogin(m *failover.Master) desired.Login {
	c := s.credentialsFor(failover.Node{Master: m.Name}, failover.Greeting{User: m.Settings.AuthUser, Pass: m.Settings.AuthPass})
	return desired.Login{User: c.user, Password: []byte(c.pass)}
}

// configReport returns what is known about the settings and users of a monitored replica set.
func (lp *loop) configReport(name string) desired.Report {
	agreed := lp.m.Agreed()
	return lp.s.reconciler.Report(name).WithState(agreed.Desired[agreed.Master(name).Group()])
}

// refreshConfigReports briefly waits for a current report on a master, or on each shard of a cluster.
func (s *Sentinel) refreshConfigReports(ctx context.Context, name string) {
	var names []string
	for _, set := range s.replicaSets(ctx, func(set, group string, _ *desired.State) bool { return set == name || group == name }) {
		names = append(names, set.Name)
	}
	if len(names) <= maxRefreshMasters {
		ctx, cancel := context.WithTimeout(ctx, refreshTimeout)
		defer cancel()
		s.reconciler.Refresh(ctx, names...)
	}
}

func (s *Sentinel) askProgress(ctx context.Context, group string) (progress []desired.Progress, err error) {
	reply, err := s.quorum.Ask(ctx, progressKind, []byte(group))
	if err != nil {
		return nil, err
	}
	return progress, json.Unmarshal(reply, &progress)
}

func (s *Sentinel) handleProgressRequest(group string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(context.Background(), renewTimeout)
	defer cancel()
	return json.Marshal(s.reconciler.Progress(ctx, group))
}

// SENTINEL DESIRED name GET | CHANGE json. name is a master or a supervised Redis Cluster. CHANGE replies
// with the new revision once it is committed; GET shows how far the servers have applied it.
func sentinelDesired(ctx context.Context, c *session, args [][]byte) error {
	name := string(args[2])
	sets, err := c.s.groupSets(ctx, name)
	switch {
	case err != nil:
		return err
	case resp.Is(args[3], "get") && len(args) == 4:
		return c.replyDesired(ctx, sets)
	case resp.Is(args[3], "change") && len(args) == 5:
		var change desired.Change
		if len(args[4]) > maxChangeBytes || json.Unmarshal(args[4], &change) != nil {
			return resp.Errorf("ERR Invalid change: expected at most %d bytes of JSON", maxChangeBytes)
		}
		state, err := c.s.changeDesired(ctx, name, change)
		if err == nil {
			_ = c.s.do(ctx, func(lp *loop) { // fails only during shutdown
				for _, set := range sets {
					lp.recordChanges(set.Name, requestsOf(&change, set, state, lp.s.opts.Wall(time.Now()))...)
				}
			})
			c.w.Int(int64(state.Revision))
		}
		return err
	}
	return resp.NewError("ERR syntax error, expected SENTINEL DESIRED <name> GET or CHANGE <json>")
}

// requestsOf returns the timeline's entries for a change that has taken a set to the state next.
func requestsOf(change *desired.Change, set reconcile.Set, next *desired.State, now time.Time) (list []topology.Change) {
	by := fmt.Sprintf("%.64s (user %s)", cmp.Or(change.Operator, "an operator"), change.Admin.Name())
	for _, item := range desired.Changed(set.State, next).Items() {
		list = append(list, topology.Request(string(item.Kind), item.Name, by, set.Login.Name(), now))
	}
	return list
}

// groupSets returns the replica set or the shards that name stands for.
func (s *Sentinel) groupSets(ctx context.Context, name string) ([]reconcile.Set, error) {
	sets := s.replicaSets(ctx, func(set, group string, _ *desired.State) bool { return set == name || group == name })
	switch {
	case len(sets) == 0:
		return nil, errNoSuchMaster
	case sets[0].Group != name:
		return nil, resp.Errorf("ERR All shards of a cluster share their settings and users: name the cluster %s", sets[0].Group)
	}
	return sets, nil
}

func (c *session) replyDesired(ctx context.Context, sets []reconcile.Set) error {
	state := sets[0].State
	summary := state.Summarize(sets[0].Group)
	for _, set := range sets {
		summary.OldLogin = summary.OldLogin || state != nil && state.Rotation.Replaces(set.Login)
	}
	if state.Manages() {
		progress, _ := c.s.askProgress(ctx, summary.Name) // without a leader, the reply has no progress
		summary.Progress = append(summary.Progress, progress...)
	}
	// The first shard stands for a Redis Cluster.
	_ = c.s.withMaster(ctx, sets[0].Name, func(_ *loop, m *failover.Master) { summary.MasterOptions = masterOptions(&m.Settings) })
	text, err := json.Marshal(summary)
	if err == nil {
		c.w.Bulk(text)
	}
	return err
}

// masterOptions returns [desired.Summary.MasterOptions].
func masterOptions(s *failover.Settings) map[string]desired.Option {
	options := map[string]desired.Option{}
	for _, e := range failover.Defaults() {
		if !strings.HasPrefix(e.Option, "auth-") {
			options[e.Option] = desired.Option{Value: e.Values[0], Default: e.Values[0]}
		}
	}
	for _, e := range s.Directives() {
		if o, listed := options[e.Option]; listed {
			options[e.Option] = desired.Option{Value: e.Values[0], Default: o.Default}
		}
	}
	return options
}

// changeDesired checks and commits a change, and returns the new state.
func (s *Sentinel) changeDesired(ctx context.Context, group string, change desired.Change) (*desired.State, error) {
	if !s.formedWithin(ctx, s.quorumWait(false)) {
		return nil, resp.NewError("NOQUORUM No majority of sentinels can be reached")
	}
	prepareCtx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	state, err := s.reconciler.Prepare(prepareCtx, group, change)
	switch {
	case errors.Is(err, reconcile.ErrNotAdministrator):
		return nil, resp.Errorf("NOPERM %s", resp.Printable(err.Error()))
	case errors.Is(err, reconcile.ErrNoMaster):
		return nil, resp.Errorf("TRYAGAIN %s", resp.Printable(err.Error()))
	case err != nil:
		return nil, resp.Errorf("ERR %s", resp.Printable(err.Error()))
	}
	switch result, err := s.quorum.Propose(ctx, failover.Command{From: s.id, At: time.Now(), Body: failover.Desire{Name: group, State: state}}); {
	case err != nil:
		return nil, proposalError(err)
	case result.Reason == failover.Outdated:
		return nil, resp.NewError("TRYAGAIN another change was committed meanwhile")
	case !result.OK():
		return nil, resultError(result)
	}
	s.log.Info().Str("master", group).Str("op", string(change.Op)).Str("by", change.Admin.Name()).Uint64("revision", state.Revision).
		Msg("desired settings and users changed")
	if change.Op == desired.UsePassword {
		return state, s.useNewPassword(ctx, group, state.Rotation)
	}
	return state, nil
}

// useNewPassword changes auth-pass for each master of a group whose sentinels log in as the rotated user.
func (s *Sentinel) useNewPassword(ctx context.Context, group string, r *desired.Rotation) error {
	var changes []failover.Set
	if err := s.do(ctx, func(lp *loop) {
		for _, m := range lp.m.Agreed().Masters {
			if m.Group() == group && r.Replaces(desired.Login{User: m.Settings.AuthUser, Password: []byte(m.Settings.AuthPass)}) {
				changes = append(changes, failover.Set{Name: m.Name, Edits: []failover.Edit{{Option: "auth-pass", Values: []string{string(r.Password)}}}})
			}
		}
	}); err != nil {
		return err
	}
	for _, change := range changes {
		if err := s.commit(ctx, change); err != nil {
			return err
		}
	}
	return nil
}

//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/chaos/judge"
	"github.com/vedette-ha/vedette/integration/internal/chaos/schedule"
	"github.com/vedette-ha/vedette/internal/info"
)

const (
	redisProgram = "redis-server"
	// redisWarmUp precedes the faults of a round, so that they find all clients writing.
	redisWarmUp = 300 * time.Millisecond
	// operatorPatience is how long writes must stay blocked after healing before the harness accepts a loss.
	operatorPatience = 6 * time.Second
	// redisShutdownTimeout is followed by SIGKILL, because Redis ignores SIGTERM while it writes its first AOF.
	redisShutdownTimeout = 3 * time.Second
)

// A redisSet is the topology of three Redis servers in no-loss mode, whose clients connect through proxies.
type redisSet struct {
	replicaSet
	observed judge.RedisClients // guarded by world.mu
}

// deploy protects a running replica set in the order of the manual: parked starts, proxies, and then the mode.
func (w *redisSet) deploy(ctx context.Context) {
	for _, n := range w.servers() {
		n.process.Program, n.process.Args = redisProgram, []string{n.configFile()}
		n.redis = true
	}
	if w.secured() {
		w.deployment.ServerUserLines = schedule.RedisUserLines(w.deployment.Secrets)
	}
	w.replicaSet.deploy(ctx)
	for _, n := range w.servers() {
		if !w.options.unparked {
			n.process.Args = append(n.process.Args, "--replicaof", info.ParkHost, "0")
		}
	}
	for _, s := range w.sentinels()[:schedule.Proxies] {
		w.startProxy(s.host, proxyPort)
	}
	w.retry(ctx, func() error {
		_, err := w.sentinels()[0].query(ctx, "SENTINEL", "SET", masterName, "no-loss", "yes")
		return err
	})
	w.retry(ctx, func() error { return w.checkService(ctx) })
}

func (w *redisSet) runRound(ctx context.Context, round schedule.Round) {
	w.resetEvidence()
	w.observed.Planned, w.observed.Errors = round.Scenario == schedule.PlannedSwitch, nil
	w.result.rounds++
	w.result.faults += len(round.Faults)
	master, roles := w.master, w.beginRound(ctx)
	w.logf("scenario %s", round.Scenario)
	for _, t := range round.Saves {
		w.logf("  %v: SAVE: %s", roles[t], render(roles[t].query(ctx, "SAVE")))
	}
	stopClients := w.startClients(ctx)
	sleep(ctx, redisWarmUp)
	w.injectAll(ctx, round, roles)
	w.logf("healed")
	healed := w.awaitService(ctx, round)
	stopClients()
	for _, n := range w.proxies {
		w.detectCrash(n)
	}
	if w.failed() {
		return
	}
	w.awaitRecovery(ctx, healed)
	if w.master != master {
		w.result.failovers++
	}
	w.checkRound(ctx)
}

// injectAll returns when all faults of the round have healed.
func (w *redisSet) injectAll(ctx context.Context, round schedule.Round, roles []*node) {
	leader := w.raftLeader(ctx)
	var faults sync.WaitGroup
	for _, f := range round.Faults {
		roles := slices.Clone(roles)
		t := f.Targets[0]
		switch {
		case f.OnLeader:
			roles[t] = leader
		case f.OnProxy:
			roles[t] = w.proxies[t-schedule.Servers]
		}
		faults.Go(func() { w.inject(ctx, f, roles) })
	}
	faults.Wait()
	if round.Scenario == schedule.PlannedSwitch {
		w.retry(ctx, func() error { return w.checkReplaced(ctx, roles[schedule.Master]) })
	}
}

func (w *redisSet) checkReplaced(ctx context.Context, old *node) error {
	if w.masterIP(ctx) == old.ip() {
		return fmt.Errorf("a planned failover has not replaced %v", old)
	}
	return nil
}

// raftLeader returns the Raft leader, or any sentinel during an election.
func (w *redisSet) raftLeader(ctx context.Context) *node {
	i := slices.IndexFunc(w.sentinels(), func(n *node) bool {
		v, _ := n.query(ctx, "INFO", "raft")
		return strings.Contains(v.Text(), "raft_leading:1")
	})
	return w.sentinels()[max(i, 0)]
}

// awaitService waits until the set is redundant again, while the clients continue. If the round may have left too few
// voters, it follows the advice of vedette status. It returns the time from which the recovery counts.
func (w *redisSet) awaitService(ctx context.Context, round schedule.Round) (healed time.Time) {
	previous := ""
	for healed = time.Now(); time.Since(healed) < judge.RecoveryLimit && sleep(ctx, pollInterval); {
		err := w.checkService(ctx)
		if err == nil {
			break
		}
		if err.Error() != previous {
			previous = err.Error()
			w.logf("  waiting: %v", err)
		}
		mayAccept := round.MayLoseVoters() && !w.round.LossAccepted && time.Since(healed) > operatorPatience
		if mayAccept && strings.Contains(w.status(ctx), "--accept-data-loss") && w.acceptLoss(ctx) {
			healed = time.Now()
		}
	}
	if time.Since(healed) > judge.RecoveryLimit { // even if the set recovers while the clients stop
		w.fail(judge.NoRecovery, fmt.Sprintf("%v after healing: %s", judge.RecoveryLimit, previous))
	}
	return healed
}

func (w *redisSet) acceptLoss(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, judge.RecoveryLimit)
	defer cancel()
	out, err := w.network.Hub.Run(ctx, "", w.options.binary, append([]string{"failover", "--accept-data-loss", "--yes"}, w.toolArgs("admin")...)...)
	w.logf("operator: vedette failover --accept-data-loss: %q %v", out, err)
	w.locked(func() { w.round.LossAccepted = err == nil })
	return err == nil
}

// checkService finds the master, and returns nil if the set has full redundancy.
func (w *redisSet) checkService(ctx context.Context) error {
	master, err := w.serverAt(w.masterIP(ctx))
	if err != nil {
		return err
	}
	w.master = master
	return w.checkTopology(ctx)
}

// probe writes only through the proxies, because a direct connection has no guarantee.
func (w *redisSet) probe(ctx context.Context, withStatus bool) (p judge.Probe, keys judge.Set) {
	if withStatus && strings.Contains(w.status(ctx), "HEALTHY") {
		p.Healthy = true
		w.locked(func() { w.result.healthy++ })
	}
	p.At = time.Now()
	var writeErr error
	for _, n := range w.proxies {
		c := w.newClient(n, replyTimeout)
		if err := c.write(ctx); err != nil {
			writeErr = errors.Join(writeErr, fmt.Errorf("a new client of %v cannot write: %w", n, err))
		}
		c.close()
	}
	sleep(ctx, pollInterval)
	digestErr := compareDigests(ctx, w.servers())
	p.Writable, p.Converged = writeErr == nil, digestErr == nil
	err := cmp.Or(w.checkService(ctx), writeErr, digestErr)
	if err == nil {
		s := w.master.local()
		defer s.close()
		keys, err = readKeys(ctx, s)
	}
	if err != nil {
		p.Pending = err.Error()
	}
	return p, keys
}

// violations also removes an accepted loss from the evidence, and counts it separately.
func (w *redisSet) violations(ctx context.Context) []judge.Violation {
	violations := w.replicaSet.violations(ctx)
	if w.round.LossAccepted && w.round.Final != nil {
		w.result.acceptances++
		w.result.acceptedLost += len(w.round.Lost())
		w.round.Writes = slices.DeleteFunc(w.round.Writes, func(write judge.Write) bool { return !w.round.Final.Has(write.Key) })
		w.observed.Popped = nil
	}
	w.result.clientErrors += len(w.observed.Errors)
	return append(violations, w.observed.Check()...)
}

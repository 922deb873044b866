package quorum

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/sentinel/internal/membership"
	"github.com/vedette-ha/vedette/sentinel/internal/peers"
	"github.com/vedette-ha/vedette/sentinel/internal/raftnode"
	"github.com/vedette-ha/vedette/sentinel/internal/raftstore"
)

// lifecycle is the membership loop. It takes this sentinel into and out of clusters, and schedules the periodic work
// of the other components.
type lifecycle struct {
	wakeups
	store        *raftstore.Store
	local        *raftstore.Local
	raft         *raftServer
	peers        *peers.Table
	prober       *peers.Prober
	proposer     *proposer
	reconfigurer *reconfigurer
	saver        *saver
	secrets      *secrets
	tasks        *taskGroup

	// See Config.
	helloPeriod time.Duration
	isMaster    func(context.Context, *failover.Master, failover.Addr) bool
	sawRoom     func(free int64)
	random      randomSource
	log         zerolog.Logger

	takeovers chan chan error // never closed

	mu       sync.Mutex // guards the fields below; never held during I/O
	waitsFor string     // last logged reason why bootstrap is waiting
	busy     bool       // a goroutine is running backgroundTasks
	pending  bool       // more tasks became due while busy
}

// errStateChanged means that a concurrent change invalidated an operation's precondition.
var errStateChanged = errors.New("the state changed concurrently")

// resume starts Raft if the store records a cluster membership.
func (l *lifecycle) resume() error {
	if l.local.Meta().Cluster == "" {
		return nil
	}
	if !l.local.Lock() {
		return ErrStopping
	}
	defer l.local.Unlock()
	if node, _ := l.raft.current(); node != nil {
		// Raft is already running, because a peer's SENTINEL RAFT JOIN can arrive before Run is called.
		return nil
	}
	if err := l.store.CheckReplayable(); err != nil {
		return l.discardLog(err)
	}
	return l.raft.open()
}

// run is the membership loop. It calls tick periodically and whenever it is woken.
func (l *lifecycle) run(ctx context.Context) error {
	timer := time.NewTimer(l.tickPeriod())
	defer timer.Stop()
	for {
		if err := l.tick(ctx); err != nil {
			return err
		}
		timer.Reset(l.tickPeriod())
		select {
		case <-ctx.Done():
			return nil
		case <-l.wake:
		case <-timer.C:
		case reply := <-l.takeovers:
			if err := l.takeOver(reply); err != nil {
				return err
			}
		}
	}
}

// tickPeriod returns the tick interval, which is shorter until this sentinel has joined a cluster and
// caught up.
func (l *lifecycle) tickPeriod() time.Duration {
	if _, state := l.raft.current(); state != nil && state.Released() {
		return l.helloPeriod / 2
	}
	return l.helloPeriod / 20
}

// tick runs one iteration of the membership loop. It returns only fatal store errors. A failed write
// changes nothing and is retried on the next tick.
func (l *lifecycle) tick(ctx context.Context) error {
	node, state := l.raft.current()
	var err error
	if reason := l.checkStoreUsable(); reason != nil {
		err = l.replaceStore(reason)
	} else if node == nil {
		err = l.advanceBootstrap()
	} else if node.Timing() != l.raft.timing() && !l.raft.failingOver() {
		err = l.restartNode()
	} else {
		err = l.maintainMembership(ctx, node, state)
	}
	l.store.CheckDiskSpace(l.sawRoom)
	l.prober.SendDue(ctx, l.tasks.spawn)
	if state != nil && state.Released() && l.saver.due(state) {
		l.saver.save()
	}
	l.saveRedisSentinels()
	l.recheckSlowDisk()
	if errors.Is(err, errStateChanged) || errors.Is(err, raftstore.ErrUnwritable) {
		return nil // retry on the next tick
	}
	return err
}

// maintainMembership runs the periodic work of a cluster member.
func (l *lifecycle) maintainMembership(ctx context.Context, node *raftnode.Node, state *raftnode.State) error {
	l.peers.ObserveLeader(node)
	l.peers.WarnLeaderless(node)
	if err := l.markReady(node); err != nil {
		return err
	}
	l.peers.DropRemoved(node)
	steps := membership.Decide(l.peers.View(node, state))
	if len(steps) > 0 && steps[0].Action == membership.Leave {
		return l.leave(steps[0].Reason)
	}
	l.peers.WarnOfRivalClusters()
	if err := l.secrets.finishRotation(node); err != nil {
		return err
	}
	meta := l.local.Meta()
	if meta.Merged && !state.Released() {
		l.raft.releaseReplayed(node, state)
	}
	todo := l.backgroundTasks(node, state, meta, len(steps) > 0)
	if len(todo) > 0 {
		l.runTasks(ctx, todo)
	}
	return nil
}

// backgroundTasks returns the pending work that blocks on RPCs or proposals, in execution order.
func (l *lifecycle) backgroundTasks(node *raftnode.Node, state *raftnode.State, meta *raftstore.Meta, reconfigure bool) (todo []func(context.Context) error) {
	if reconfigure {
		todo = append(todo, func(ctx context.Context) error { return l.reconfigurer.reconfigure(ctx, node, state) })
	}
	if node.IsLeader() && meta.Ready && !state.Formed() {
		todo = append(todo, l.proposeForm)
	}
	if meta.Ready && !meta.Merged && state.Formed() {
		todo = append(todo, func(ctx context.Context) error { return l.merge(ctx, state) })
	}
	if state.Uncompacted() > 0 {
		todo = append(todo, func(context.Context) error { return l.compact(node, state) })
	}
	return todo
}

// runTasks runs todo on a background goroutine, unless one is already running.
func (l *lifecycle) runTasks(ctx context.Context, todo []func(context.Context) error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.busy {
		l.pending = true
		return
	}
	l.busy, l.pending = true, false
	l.tasks.spawn(func() {
		for _, task := range todo {
			if err := task(ctx); err != nil && ctx.Err() == nil {
				l.log.Debug().Err(err).Msg("cannot update the cluster membership")
			}
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		l.busy = false
		if l.pending {
			signal(l.wake)
		}
	})
}

// restartNode puts a new raft-election-timeout into effect.
func (l *lifecycle) restartNode() error {
	if !l.local.Lock() {
		return nil
	}
	defer l.local.Unlock()
	l.saver.saveLocked()
	if err := l.raft.close(); err != nil {
		return err
	}
	return l.raft.open()
}

// slowRecheckInterval is how long a slow disk may be idle before it is measured again.
const slowRecheckInterval = 10 * time.Second

// recheckSlowDisk rewrites the metadata if the disk was slow and has been idle since. Otherwise an idle
// sentinel would never notice that the disk has recovered.
func (l *lifecycle) recheckSlowDisk() {
	if l.store.SlowWrites() == 0 || l.store.Writes.IdleFor() < slowRecheckInterval || l.raft.failingOver() || !l.local.Lock() {
		return
	}
	defer l.local.Unlock()
	_ = l.local.Update(func(*raftstore.Meta) error { return nil }) // the event loop reports faults of the Raft store
}

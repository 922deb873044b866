// Package shutdown sequences a graceful stop of the data server: a master hands its role over, or pauses writes
// until its replicas have caught up; a replica leaves the in-sync set. Only then does the server save and exit.
// shutdown-timeout bounds the waits.
package shutdown

import (
	"slices"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/internal/pauses"
	"github.com/vedette-ha/vedette/server/loop"
	"github.com/vedette-ha/vedette/server/node"
)

// Host is what a [Sequence] needs from the server.
type Host interface {
	HasSentinels() bool
	// NotifySentinels publishes a note on the hello channel, and returns the number of receivers.
	NotifySentinels(note string) int
	// ApplyActions executes the pending actions of replication.Node.
	ApplyActions()
	// WakeReplicas has the replication stream sent at the end of the event-loop iteration.
	WakeReplicas()
	// DisconnectMaster closes the link to the master, if there is one.
	DisconnectMaster()
	// ResumeLink starts the connection attempt that was put off while [Sequence.Stopping].
	ResumeLink()
	// Persist brings the data files up to date, and reports whether the server may exit.
	Persist(config.ShutdownOn) bool
	// Exiting is the last step: it records the stop, and sends what the sockets accept.
	Exiting()
	// Canceled fails the SHUTDOWN commands that are waiting.
	Canceled()
}

// Sequence owns the shutdown in progress. It belongs to the event loop.
type Sequence struct {
	host    Host
	cfg     *config.Config
	log     *zerolog.Logger
	loop    *loop.Loop
	repl    *replication.Node
	paused  *pauses.Set
	cluster *node.Node // nil outside cluster mode

	pending   *pending // nil unless a shutdown is waiting
	finishing bool     // Finish is running
	stopCause error    // set once context cancellation has been handled
}

// pending is a shutdown that waits for a successor, or for replicas to catch up.
type pending struct {
	opt      config.ShutdownOn
	deadline time.Duration      // as server uptime
	target   replication.Offset // offset that replicas must acknowledge
	timer    *loop.Timer
	handover *handover // non-nil while waiting for a planned failover
	leaving  bool      // waiting to be removed from the in-sync set
}

// New returns a sequence that has not begun. cluster is nil outside cluster mode.
func New(host Host, cfg *config.Config, log *zerolog.Logger, l *loop.Loop, repl *replication.Node, paused *pauses.Set, cluster *node.Node) *Sequence {
	return &Sequence{host: host, cfg: cfg, log: log, loop: l, repl: repl, paused: paused, cluster: cluster}
}

// Pending reports whether a shutdown has begun and is waiting.
func (s *Sequence) Pending() bool { return s.pending != nil }

// HandingOver reports whether it waits for a planned failover.
func (s *Sequence) HandingOver() bool { return s.Pending() && s.pending.handover != nil }

// WantsSuccessor reports whether it includes a failover, which demotes this server first.
func (s *Sequence) WantsSuccessor() bool {
	return s.HandingOver() || s.Pending() && s.pending.opt&config.ShutdownFailover != 0
}

// Stopping reports whether the server is about to exit and should start no new work.
func (s *Sequence) Stopping() bool {
	return s.loop.Stopped || s.finishing || s.Pending() && !s.HandingOver()
}

// AppendInfo appends the time left, if a shutdown is waiting, to INFO server.
func (s *Sequence) AppendInfo(b []byte) []byte {
	if !s.Pending() {
		return b
	}
	return info.Append(b, "shutdown_in_milliseconds", (s.pending.deadline - s.loop.Mono()).Milliseconds())
}

// Abort runs SHUTDOWN ABORT.
func (s *Sequence) Abort(out *resp.Writer) error {
	if !s.Pending() {
		return resp.Errorf("ERR No shutdown in progress.")
	}
	s.cancel()
	s.log.Info().Msg("Shutdown manually aborted.")
	out.Status("OK")
	return nil
}

// ParseArgs parses the arguments of SHUTDOWN.
func ParseArgs(args [][]byte) (opt config.ShutdownOn, abort bool, err error) {
	for _, a := range args {
		switch {
		case resp.Is(a, "NOSAVE"):
			opt |= config.ShutdownNoSave
		case resp.Is(a, "SAVE"):
			opt |= config.ShutdownSave
		case resp.Is(a, "NOW"):
			opt |= config.ShutdownNow
		case resp.Is(a, "FORCE"):
			opt |= config.ShutdownForce
		case resp.Is(a, "SAFE"):
			opt |= config.ShutdownSafe
		case resp.Is(a, "FAILOVER"):
			opt |= config.ShutdownFailover
		case resp.Is(a, "ABORT"):
			abort = true
		default:
			return 0, false, resp.ErrSyntax
		}
	}
	const both = config.ShutdownSave | config.ShutdownNoSave
	if abort && opt != 0 || opt&both == both {
		return 0, false, resp.ErrSyntax
	}
	return opt, abort, nil
}

// Begin stops the server, after any failover or replica catch-up. It returns false if the
// shutdown fails.
func (s *Sequence) Begin(opt config.ShutdownOn) bool { return s.begin(opt, true) }

// begin implements Begin. Only a stop that an operator has planned waits for the sentinels in no-loss mode.
func (s *Sequence) begin(opt config.ShutdownOn, planned bool) bool {
	s.log.Warn().Msg("User requested shutdown...")
	if opt&config.ShutdownFailover == 0 && s.unsafeToStop(opt) {
		return false
	}
	if opt&config.ShutdownFailover != 0 && (s.beginHandover(opt) || s.beginFailover(opt)) {
		return true
	}
	timeout := time.Duration(s.cfg.ShutdownTimeout) * time.Second
	if planned && (s.repl.Leads() && s.beginHandover(opt) || s.beginLeave(opt, timeout)) {
		return true
	}
	if s.cluster != nil && opt&config.ShutdownNow == 0 && timeout > 0 && s.cluster.Retire() {
		s.pending = &pending{opt: opt, deadline: s.loop.Mono() + timeout}
		s.pending.timer = s.loop.After(pollInterval, s.awaitSuccessor)
		return true
	}
	return s.drainAndStop(opt, timeout)
}

// awaitSuccessor polls until another server is promoted or the handover is abandoned, then continues
// the shutdown.
func (s *Sequence) awaitSuccessor() {
	p := s.pending
	if s.loop.Mono() < p.deadline && s.expectsSuccessor() {
		p.timer = s.loop.After(pollInterval, s.awaitSuccessor)
		return
	}
	if !s.beginLeave(p.opt, leaveTimeout) {
		s.proceed(p)
	}
}

// proceed continues the shutdown after the wait p.
func (s *Sequence) proceed(p *pending) {
	s.pending = nil
	if !s.drainAndStop(p.opt, max(p.deadline-s.loop.Mono(), 0)) {
		s.pending = p
		s.cancel()
	}
}

// drainAndStop stops the server once the replicas have caught up or timeout expires. It returns false
// if the shutdown fails.
func (s *Sequence) drainAndStop(opt config.ShutdownOn, timeout time.Duration) bool {
	p := &pending{opt: opt, target: s.repl.Stream().Offset()}
	if opt&config.ShutdownNow != 0 || timeout == 0 || s.repl.Gated() || s.replicasHave(p.target) {
		stopped := s.Finish(opt)
		if !stopped {
			s.stay()
		}
		return stopped
	}
	s.pending = p
	s.paused.Writes(pauses.Shutdown)
	s.repl.RequestAcks()
	s.host.WakeReplicas()
	p.deadline = s.loop.Mono() + timeout
	p.timer = s.loop.After(pollInterval, s.awaitReplicas)
	s.log.Info().Msg("Waiting for replicas before shutting down.")
	return true
}

const (
	// pollInterval is how often a pending shutdown checks its progress.
	pollInterval = 10 * time.Millisecond
)

// replicasHave reports whether every replica has acknowledged the given offset. If some are in the in-sync set, the
// others do not count. A distant standby never does.
func (s *Sequence) replicasHave(at replication.Offset) bool {
	replicas := s.repl.AwaitedReplicas()
	if len(replicas) == 0 {
		replicas = slices.DeleteFunc(slices.Clone(s.repl.Replicas()), (*replication.Replica).IsStandby)
	}
	return !slices.ContainsFunc(replicas, func(r *replication.Replica) bool { return !r.Acked(at, false) })
}

// awaitReplicas polls until the replicas catch up or the deadline passes, then finishes the shutdown.
func (s *Sequence) awaitReplicas() {
	p := s.pending
	if s.loop.Mono() < p.deadline && !s.replicasHave(p.target) {
		p.timer = s.loop.After(pollInterval, s.awaitReplicas)
		return
	}
	if !s.Finish(p.opt) {
		s.cancel()
	}
}

// cancel resumes normal operation and sends an error to clients blocked in SHUTDOWN.
func (s *Sequence) cancel() {
	s.loop.Cancel(s.pending.timer)
	s.pending = nil
	s.paused.End(pauses.Shutdown)
	s.notifyCanceled()
	s.stay()
	s.host.Canceled()
}

// unsafeToStop reports whether SAFE forbids the shutdown, and logs why.
func (s *Sequence) unsafeToStop(opt config.ShutdownOn) bool {
	if opt&config.ShutdownSafe == 0 || opt&config.ShutdownForce != 0 || s.cluster == nil ||
		!s.cluster.OwnsSlots() {
		return false
	}
	s.log.Warn().Msg("Refusing a SAFE shutdown: this master has slots. Add FAILOVER or FORCE.")
	return true
}

// logLagging logs the replicas that have not caught up.
func (s *Sequence) logLagging() {
	replicas, synced := s.repl.Replicas(), 0
	at, now := s.repl.Stream().Offset(), s.loop.Now()
	for _, r := range replicas {
		if r.AckOffset() >= s.target(at) {
			synced++
			continue
		}
		s.log.Warn().Msgf("Lagging replica %s reported offset %d behind master, lag=%d, state=%s.",
			r.Name(), at-r.AckOffset(), int64(r.Lag(now)/time.Second), r.State())
	}
	if len(replicas) > 0 {
		s.log.Info().Msgf("%d of %d replicas are in sync when shutting down.", synced, len(replicas))
	}
}

// target returns the offset at which a replica counts as in sync. That is the offset at which
// the shutdown paused writes or, without such a pause, the argument all.
func (s *Sequence) target(all replication.Offset) replication.Offset {
	if s.pending != nil {
		return s.pending.target
	}
	return all
}

// Finish persists the data and stops the event loop. If that fails, it returns false and the server keeps
// running.
func (s *Sequence) Finish(opt config.ShutdownOn) bool {
	if s.unsafeToStop(opt) {
		return false
	}
	if opt&config.ShutdownFailover != 0 && s.repl.IsMaster() {
		s.log.Warn().Msg("Shutting down without a failover: no replica has taken over.")
	}
	s.logLagging()
	s.finishing = true
	if s.repl.Keeping() { // if this server is still a member, its master must not wait for it during the save
		s.host.DisconnectMaster()
	}
	persisted := s.host.Persist(opt)
	if s.finishing = false; !persisted {
		s.host.ResumeLink()
		s.log.Warn().Msg("Errors trying to shut down the server. Check the logs for more information.")
		return false
	}
	if s.cluster != nil && opt&config.ShutdownNow == 0 && s.replicasHave(s.target(s.repl.Stream().Offset())) {
		s.cluster.Farewell()
		s.cluster.EndTurn()
	}
	s.host.Exiting()
	s.log.Warn().Msg("Redis is now ready to exit, bye bye...")
	s.loop.Stopped = true
	return true
}

// stay resumes replication, and makes this cluster node eligible for election again.
func (s *Sequence) stay() {
	s.host.ResumeLink()
	if s.cluster != nil {
		s.cluster.Stay()
	}
}

// Package containment keeps a request that blocks one server from blocking the others, and brings that server back.
//
// Heartbeats name the request. Once it has used up its allowance, every sentinel that sees it takes these steps,
// in this order:
//
//  1. It records the request in the Raft log, before it may claim a failover (incidents.go).
//  2. It sends the resulting quarantine to all servers, before it may promote or confirm one (lists.go).
//  3. It kills the request, or has the server restart if that loses nothing (recovery.go).
package containment

import (
	"time"

	"github.com/vedette-ha/vedette/failover/internal/commands"
	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/failover/internal/promotion"
	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/info"
)

// Host lists everything that a [Supervisor] can cause.
type Host interface {
	CanPropose() bool
	Propose(state.Body) bool
	Send(n *monitor.Server, p commands.Purpose, verifyLeader bool, commands ...[]string) uint64
	// OrderRestart makes n restart if it is still executing that request.
	OrderRestart(n *monitor.Server, requestID string)
	RequestInfo(n *monitor.Server)
	RetryDue(due *time.Time) bool
	ServerEvent(level monitor.Level, event string, n *monitor.Server, more ...string)
	// AgreedTime returns the current time on the clock that the replicated state uses.
	AgreedTime() time.Time
}

// Supervisor contains the stuck requests of one replica set.
type Supervisor struct {
	*monitor.ReplicaSet
	judge *promotion.Judge
	host  Host

	episodes monitor.PerServer[episode]
	lists    lists
}

// episode is the handling of the request that a server has last named.
type episode struct {
	request info.RunningRequest // as of its latest heartbeat
	runID   string
	// failedAttempts is state.Master.Failed when the request was first named.
	failedAttempts int

	blamedAt, restartedAt                 time.Time // the first attempts; zero before them
	recordDue, killDue, infoDue, orderDue time.Time
}

// New returns the supervisor of a replica set.
func New(rs *monitor.ReplicaSet, judge *promotion.Judge, host Host) *Supervisor {
	return &Supervisor{ReplicaSet: rs, judge: judge, host: host}
}

// Reconcile takes the steps that are due. It must precede the proposals and commands that change a role.
func (c *Supervisor) Reconcile() {
	if !c.Replicated().Formed() {
		return
	}
	for _, n := range c.Servers {
		if c.needsList(n) && c.isMember(n) {
			c.sendList(n)
		}
		if !c.Settings().UsesHeartbeats() {
			continue
		}
		c.follow(n)
		if c.episodes.Get(n).request.ID != "" && c.isMember(n) {
			e := c.episodes.At(n)
			c.record(n, e)
			c.recover(n, e)
		}
	}
}

func (c *Supervisor) isMember(n *monitor.Server) bool {
	return !n.Probe && !c.IsAlias(n) && c.Identify(n) != monitor.Foreign && !c.ForeignSupervised(n)
}

// follow begins, updates or ends the episode of n. An episode outlasts the server's process, which the request
// may have crashed, until it is recorded.
func (c *Supervisor) follow(n *monitor.Server) {
	old, beat := c.episodes.Get(n), c.LastBeat(n)
	switch {
	case beat == nil:
	case beat.Request.ID == "" && beat.RunID == old.runID:
		*c.episodes.At(n) = episode{}
	case beat.Request.ID == "":
	case beat.Request.ID == old.request.ID:
		c.episodes.At(n).request = beat.Request
	default:
		*c.episodes.At(n) = episode{request: beat.Request, runID: beat.RunID, failedAttempts: c.Agreed.Failed}
	}
}

package voters

import (
	"time"

	"github.com/vedette-ha/vedette/failover/internal/commands"
	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/failover/internal/promotion"
	"github.com/vedette-ha/vedette/failover/internal/state"
)

// Reconciler maintains the voters of one replica set. All its state is local, and can be lost.
type Reconciler struct {
	*monitor.ReplicaSet
	judge *promotion.Judge
	host  Host

	fences     monitor.PerServer[fence]
	admissions monitor.PerServer[admission]
	retryAt    monitor.PerServer[time.Time] // earliest time to begin an admission again
	killChecks monitor.PerServer[killCheck]
	starts     monitor.PerServer[observedStart]
}

// Host is what the reconciler needs from the rest of the state machine.
type Host interface {
	Propose(state.Body) bool
	Send(n *monitor.Server, p commands.Purpose, verifyLeader bool, cmds ...[]string) uint64
	RequestInfo(n *monitor.Server)
	SetKillRefusal(n *monitor.Server, err string)
	// RetryDue rate-limits a command. *due is the earliest time for it.
	RetryDue(due *time.Time) bool
	WakeAt(time.Time)
	MasterEvent(level monitor.Level, event string, more ...string)
}

// New returns the reconciler for a newly monitored master.
func New(rs *monitor.ReplicaSet, j *promotion.Judge, host Host) *Reconciler {
	return &Reconciler{ReplicaSet: rs, judge: j, host: host}
}

// LinkLost forgets the connection to n, and the command in flight on it.
func (rc *Reconciler) LinkLost(n *monitor.Server) {
	if rc.fences.Get(n) != unconfirmed {
		*rc.fences.At(n) = unconfirmed
	}
	if rc.admissions.Get(n).step == commandSent {
		*rc.admissions.At(n) = admission{}
	}
}

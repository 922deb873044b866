package voters

import (
	"time"

	"github.com/vedette-ha/vedette/failover/internal/commands"
	"github.com/vedette-ha/vedette/failover/internal/monitor"
)

// A role change is no transaction. If a server refused only its CLIENT KILL, a failover would park that server without
// gaining its vote. So each sentinel tries that command regularly, and a member that refuses it does not vote.

const killCheckInterval = 2 * time.Second

type killCheck struct {
	seq uint64 // of the last command
	due time.Time
}

// CheckPermissions sends the checks that are due.
func (rc *Reconciler) CheckPermissions() {
	for _, n := range rc.Servers {
		if v := rc.Agreed.Voting; v == nil || !v.IsMember(n.ID.Addr) || !n.HasLiveInfo() || n.Info.Vedette || n.SDown.Verdict != "" {
			continue
		}
		c := rc.killChecks.At(n)
		if !rc.Now().Before(c.due) {
			c.seq, c.due = rc.host.Send(n, commands.PurposeCheck, false, commands.KillNothing(rc.ReplicaSet)), rc.Now().Add(killCheckInterval)
		}
		rc.host.WakeAt(c.due)
	}
}

func (rc *Reconciler) killChecked(n *monitor.Server, seq uint64, err string) {
	if rc.killChecks.Get(n).seq == seq && !commands.IsTransient(err) {
		rc.host.SetKillRefusal(n, err)
	}
}

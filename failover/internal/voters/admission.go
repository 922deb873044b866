package voters

import (
	"time"

	"github.com/vedette-ha/vedette/failover/internal/commands"
	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/info"
)

// A member becomes a voter after these steps, in order and within one config epoch. The sentinel that has pointed it
// to the master takes them.
type admissionStep int

const (
	notBegun      admissionStep = iota
	commandSent                 // even if it already follows the master, because that cancels delayed commands
	readingMaster               // the master's offset is read after the reply
	catchingUp                  // the same process must reach that offset, under the master's replication ID
)

// admission is the progress of one member.
type admission struct {
	step  admissionStep
	began time.Time
	epoch uint64 // config epoch
	runID string
	seq   uint64 // of the command
	// infos is the count of INFO replies at which one belongs to the step: the master's, and then the member's.
	infos  uint64
	replID string
	offset int64
}

const (
	// A second failover is impossible until a member is admitted, so it is polled often at first. A full sync takes longer.
	fastPoll, fastPollWindow = 10 * time.Millisecond, time.Second
	slowPoll                 = 200 * time.Millisecond
	// handOverDelay lets the leader of a failover complete its admissions before the Raft leader begins its own.
	handOverDelay = 500 * time.Millisecond
)

// Sent is called for every command to a server. One that points a member to the master begins its admission.
func (rc *Reconciler) Sent(n *monitor.Server, p commands.Purpose, seq uint64) {
	repoints := p == commands.PurposeReconf || p == commands.PurposeRepair || p == commands.PurposeAdmit
	if repoints && rc.isApplicant(n) {
		*rc.admissions.At(n) = admission{step: commandSent, began: rc.Now(), epoch: rc.Agreed.ConfigEpoch, runID: n.RunID, seq: seq}
	}
}

// SendReplied processes the reply to a command. It ignores those of other components.
func (rc *Reconciler) SendReplied(n *monitor.Server, seq uint64, err string) {
	rc.killChecked(n, seq, err)
	if a := rc.admissions.Get(n); a.step != commandSent || a.seq != seq {
		return
	}
	a := rc.admissions.At(n)
	if err != "" {
		*a = admission{}
		return
	}
	a.step, a.infos = readingMaster, rc.nextInfo(rc.Master)
}

// nextInfo requests INFO, and returns the count of replies that excludes all earlier requests.
func (rc *Reconciler) nextInfo(n *monitor.Server) uint64 {
	count := n.Infos + uint64(len(n.PendingInfos)) + 1
	rc.host.RequestInfo(n)
	return count
}

// isApplicant reports whether n is a member that could be admitted in the current config epoch.
func (rc *Reconciler) isApplicant(n *monitor.Server) bool {
	v := rc.Agreed.Voting
	return v != nil && !v.Vacant && n != rc.Master && v.IsMember(n.ID.Addr) && !n.Info.Vedette && !rc.IsAlias(n) && !rc.IsListedVoter(n)
}

// Admit advances the admissions. failoverEnded is when the last failover ended.
func (rc *Reconciler) Admit(failoverEnded time.Time) {
	if rc.Agreed.Voting == nil {
		rc.admissions.Clear()
		return
	}
	for _, n := range rc.Servers {
		a := rc.admissions.At(n)
		if !rc.isApplicant(n) || a.epoch != rc.Agreed.ConfigEpoch || a.runID != n.RunID {
			*a = admission{}
		}
		switch a.step {
		case notBegun:
			rc.begin(n, failoverEnded)
		case readingMaster:
			rc.readMaster(n, a)
		case catchingUp:
			rc.awaitCatchUp(n, a)
		}
	}
}

// begin sends the first command to a member that needs no repair.
func (rc *Reconciler) begin(n *monitor.Server, failoverEnded time.Time) {
	if !rc.Raft().IsLeader || rc.Claim() != nil || !rc.isApplicant(n) || !rc.FollowsMaster(n) || n.Info.Loading || n.KillRefusal != "" || !rc.judge.MayOverwrite(n) {
		return
	}
	if due := failoverEnded.Add(handOverDelay); rc.Now().Before(due) {
		rc.host.WakeAt(due)
		return
	}
	if rc.MayChangeRole(n) && rc.host.RetryDue(rc.retryAt.At(n)) {
		rc.host.Send(n, commands.PurposeAdmit, false, commands.RoleChange(rc.ReplicaSet, n, rc.Agreed.Addr)...)
	}
}

func (rc *Reconciler) readMaster(n *monitor.Server, a *admission) {
	master := rc.Master
	if master.Infos < a.infos || master.Info.Role != info.RoleMaster || !rc.IsListedVoter(master) {
		return
	}
	a.step, a.infos = catchingUp, rc.nextInfo(n)
	a.replID, a.offset = master.Info.ReplID, master.Info.MasterOffset
}

func (rc *Reconciler) awaitCatchUp(n *monitor.Server, a *admission) {
	switch in := &n.Info; {
	case n.Infos < a.infos, !rc.FollowsMaster(n), !in.MasterLinkUp, in.Loading:
	case in.ReplID != a.replID: // a master without a backlog takes a new ID for its first replica
		a.step, a.infos = readingMaster, rc.Master.Infos+uint64(len(rc.Master.PendingInfos))+1
	case in.Offset >= a.offset && rc.IsRecordedID(in.ReplID):
		rc.host.Propose(state.AdmitVoter{Name: rc.Name, ConfigEpoch: a.epoch, Master: rc.Master.RunID, Voter: n.Process()})
	}
}

// InfoPeriod returns the INFO interval that an admission needs for n, or 0 for the normal interval.
func (rc *Reconciler) InfoPeriod(n *monitor.Server) (period time.Duration) {
	if rc.Agreed.Voting == nil {
		return 0
	}
	for _, applicant := range rc.Servers {
		a := rc.admissions.Get(applicant)
		awaitsMaster, awaitsMember := a.step == readingMaster && n == rc.Master, a.step == catchingUp && n == applicant
		switch {
		case !awaitsMaster && !awaitsMember:
		case rc.Now().Sub(a.began) < fastPollWindow:
			return fastPoll
		default:
			period = slowPoll
		}
	}
	return period
}

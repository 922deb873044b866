package failover

import (
	"time"

	"github.com/vedette-ha/vedette/failover/internal/commands"
	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/failover/internal/promotion"
	"github.com/vedette-ha/vedette/internal/topology"
)

// This file turns the requests of the components into Actions.

// host implements the monitor's view of the Machine.
type host struct{ m *Machine }

func (h host) State() *Agreed { return h.m.state }

func (h host) Connect(id Node, addr Addr, redial time.Duration, s *Settings) {
	a := Connect{Node: id, Addr: addr, Every: redial}
	if s != nil {
		a.Greeting, a.Heartbeats = handshake(s), s.UsesHeartbeats()
	}
	h.m.emit(a)
}

func (h host) Disconnect(id Node) { h.m.emit(Disconnect{Node: id}) }
func (h host) Reconnect(id Node)  { h.m.emit(Reconnect{Node: id}) }

func (h host) Ping(id Node, command string, patience time.Duration) {
	h.m.emit(Ping{Node: id, Command: command, Patience: patience})
}

func (h host) AskInfo(id Node, command string) { h.m.emit(AskInfo{Node: id, Command: command}) }
func (h host) AskReplicationInfo(id Node, command string) {
	h.m.emit(CallRoll{Node: id, Command: command})
}

func (h host) SayHello(id Node, command string, about *Master) {
	master := h.m.Certain(about)
	h.m.emit(SayHello{Node: id, Command: command, CurrentEpoch: h.m.state.Epoch,
		Master: about.Name, Addr: h.m.Shown(master.Addr), ConfigEpoch: master.ConfigEpoch})
}

func (h host) Report(to string, about *Master, down bool) {
	canPause := down && h.m.watch(about.Name).Master.ServesOldClients()
	h.m.emit(Report{To: to, Master: about.Name, Addr: about.Addr, Epoch: about.ConfigEpoch, Down: down, CanPause: canPause})
}

func (h host) AskMasterDown(to string, about *Master) {
	h.m.emit(AskMasterDown{To: to, Master: about.Name, Addr: about.Addr, CurrentEpoch: h.m.state.Epoch})
}

func (h host) Publish(level Level, event, payload, master string) {
	h.m.publish(level, event, payload, master)
}
func (h host) ConfigChanged() { h.m.dirty = true }

func handshake(s *Settings) Greeting {
	return Greeting{
		User: s.AuthUser, Pass: s.AuthPass,
		Auth: s.Command("AUTH"), Client: s.Command("CLIENT"), Subscribe: s.Command("SUBSCRIBE"),
	}
}

// The following methods of watch, those in proposal.go and those of the monitor implement the hosts of the
// other components.

// Send emits a Send and returns its sequence number.
func (w *watch) Send(n *monitor.Server, p Purpose, verifyLeader bool, commands ...[]string) uint64 {
	w.m.seq++
	w.m.emit(Send{Node: n.ID, Seq: w.m.seq, Purpose: p, Commands: commands, Verify: verifyLeader})
	w.voters.Sent(n, p, w.m.seq)
	return w.m.seq
}

func (w *watch) MayChangeRole(n *monitor.Server) bool { return w.voters.MayChangeRole(n) }

// RetryDue rate-limits a command: it reports whether *due has passed and, if so, moves it to the next retry.
func (w *watch) RetryDue(due *time.Time) bool {
	ready := !w.Now().Before(*due)
	if ready {
		*due = w.Now().Add(commands.RetryInterval)
	}
	w.WakeAt(*due)
	return ready
}

func (w *watch) RenewLease(epoch uint64) {
	w.m.emit(Renew{To: w.m.quorum.Leader, Master: w.Name, Epoch: epoch})
}

func (w *watch) PollShard(name string) {
	shard := w.m.watch(name)
	shard.RequestReplicationInfo(shard.Master)
}

func (w *watch) HasPreFailoverScript() bool { return w.m.scripts[w.Name].PreFailover != "" }

// MayStart reports whether this sentinel may propose an automatic failover now. If not, it records why.
func (w *watch) MayStart() bool {
	if w.Agreed.Voting != nil && !w.CanElect() {
		w.awaitVoters()
		return false
	}
	if w.Agreed.IsVacant() { // a failover that has begun must end
		return true
	}
	if w.Agreed.Voting != nil && w.Master.Info.Role == RoleMaster && w.judge.Best(promotion.Request{}) == nil {
		return false // it would only park and promote servers that have the same fault
	}
	if reason, until := w.m.suppression(w); reason != "" {
		if !until.IsZero() {
			w.WakeAt(until)
		}
		w.m.recordRefusal(w, reason)
		return false
	}
	if w.containment.RestartsMaster() {
		w.m.recordRefusal(w, restartsInPlace)
		return false
	}
	return w.mayClaim() && w.m.scriptApproves(w)
}

// voterWait is how long a failover over Redis servers may lack voters before the history says so. They may only be
// reconnecting.
const voterWait = time.Second

func (w *watch) awaitVoters() {
	if due := w.ODownSince.Add(voterWait); w.Now().Before(due) {
		w.WakeAt(due)
		return
	}
	w.m.recordRefusal(w, topology.UnfitOneVoter)
}

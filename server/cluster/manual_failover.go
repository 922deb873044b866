package cluster

import (
	"errors"
	"fmt"
	"time"

	"github.com/vedette-ha/vedette/server/cluster/wire"
)

// manualFailover is the state of a CLUSTER FAILOVER. The replica asks its master to pause writes,
// catches up, and then starts an election.
type manualFailover struct {
	deadline time.Time // zero if no manual failover is in progress

	// State used on the master during a manual failover.
	replica *Node // the replica to be promoted

	// State used on the replica during a manual failover.
	paused bool  // the master has paused writes
	offset int64 // the master's replication offset at the pause
	ready  bool  // the election may start even though the master is up
}

const (
	manualFailoverTimeout = 5 * time.Second
	// The write pause outlasts the timeout, so that it normally ends with an explicit ResumeWrites
	// rather than by expiring.
	manualFailoverPause = 2 * manualFailoverTimeout
)

// Failover is a mode of CLUSTER FAILOVER.
type Failover int

// The modes of CLUSTER FAILOVER.
const (
	Coordinated Failover = iota // default: the master pauses writes, so none are lost
	Force                       // hold an election without contacting the master
	Takeover                    // promote without an election
)

// Failover starts a manual failover to this replica. A nil error does not mean that the failover has
// completed.
func (s *State) Failover(mode Failover) error {
	m := s.self.Master
	switch {
	case s.self.IsMaster():
		return errors.New("You should send CLUSTER FAILOVER to a replica")
	case m == nil:
		return errors.New("I'm a replica but my master is unknown to me")
	case mode == Coordinated && (m.Flags&Failed != 0 || !m.Connected):
		return errors.New("Master is down or failed, please use CLUSTER FAILOVER FORCE")
	case mode == Coordinated && s.unfit() != nil:
		return fmt.Errorf("Failover refused: %w", s.unfit())
	}
	if !s.manualFailover.deadline.IsZero() && (mode == Coordinated || mode == Force && s.manualFailover.ready) {
		// Keep the current election. If it restarted, masters whose votes are in flight would not vote
		// again.
		return nil
	}
	s.resetManualFailover()
	s.election = election{}
	s.manualFailover.deadline = s.now.Add(manualFailoverTimeout)
	switch mode {
	case Takeover:
		s.logf("Taking over the master (user request).")
		s.currentEpoch = s.highestEpoch() + 1
		s.self.ConfigEpoch = s.currentEpoch
		s.becomeMaster()
	case Force:
		s.logf("Forced failover user request accepted.")
		s.manualFailover.ready = true
	default:
		s.logf("Manual failover user request accepted.")
		s.send(m.outbound, s.packet(wire.ManualStart))
	}
	return nil
}

// handleManualStart handles MFSTART on the master: it pauses writes and sends its offset to replica r.
func (s *State) handleManualStart(r *Node) {
	if !s.self.IsMaster() || r.Master != s.self {
		return
	}
	if s.distrusts(r) {
		s.warnf("Manual failover refused: replica %s may have diverged, and must synchronize fully first.", r)
		return
	}
	// On a repeated request from replica r, keep the existing write pause, since r may rely on the
	// offset already sent to it.
	if s.manualFailover.replica != r {
		s.resetManualFailover()
		s.logf("Manual failover requested by replica %s.", r)
	}
	s.manualFailover = manualFailover{deadline: s.now.Add(manualFailoverTimeout), replica: r}
	s.emit(PauseWrites{Until: s.now.Add(manualFailoverPause)})
	s.ping(r)
}

// handleMasterPaused records, on the replica, the offset at which the master paused writes.
func (s *State) handleMasterPaused(offset int64) {
	if h := &s.manualFailover; !h.deadline.IsZero() && !h.paused {
		h.paused, h.offset = true, offset
		s.logf("Received replication offset for paused master manual failover: %d", offset)
		s.checkCaughtUp()
	}
}

// checkCaughtUp allows the election to start once this replica has reached the paused master's offset.
func (s *State) checkCaughtUp() {
	if h := &s.manualFailover; h.paused && !h.ready && s.opt.Offset() == h.offset && s.unfit() == nil {
		h.ready = true
		s.logf("All master replication stream processed, manual failover can start.")
	}
}

func (s *State) tickManualFailover() {
	if !s.manualFailover.deadline.IsZero() && s.now.After(s.manualFailover.deadline) {
		s.warnf("Manual failover timed out.")
		s.resetManualFailover()
		return
	}
	s.checkCaughtUp()
}

// resetManualFailover clears the manual failover state and resumes writes on a paused master.
func (s *State) resetManualFailover() {
	if s.manualFailover.replica != nil {
		s.emit(ResumeWrites{})
	}
	s.manualFailover = manualFailover{}
}

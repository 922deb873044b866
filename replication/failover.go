package replication

import (
	"errors"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
)

// FailoverState is the phase of a coordinated FAILOVER, shown in INFO as master_failover_state.
type FailoverState int

const (
	NoFailover         FailoverState = iota
	WaitingForSync                   // writes are paused, a replica must catch up
	FailoverInProgress               // the target has been asked to take over
)

// String returns the state as shown in INFO.
func (s FailoverState) String() string {
	switch s {
	case WaitingForSync:
		return "waiting-for-sync"
	case FailoverInProgress:
		return "failover-in-progress"
	}
	return "no-failover"
}

// failover is the state of a coordinated FAILOVER. The zero value means that none is in progress.
type failover struct {
	state    FailoverState
	host     string // target host; "" selects the first replica to catch up
	port     int
	force    bool
	deadline time.Time // zero if there is no timeout

	outcomeUnknown bool // PSYNC FAILOVER was sent but the target did not reply
}

// FailoverRequest is a parsed FAILOVER command.
type FailoverRequest struct {
	Abort   bool
	Host    string // TO host port
	Port    int
	Force   bool
	Timeout time.Duration // 0 means no timeout
}

var (
	errFailoverRunning    = resp.NewError("ERR FAILOVER already in progress.")
	errNoFailover         = resp.NewError("ERR No failover in progress.")
	errFailoverReplica    = resp.NewError("ERR FAILOVER is not valid when server is a replica.")
	errFailoverNoReplicas = resp.NewError("ERR FAILOVER requires connected replicas.")
	errFailoverForce      = resp.NewError("ERR FAILOVER with force option requires both a timeout and target HOST and IP.")
	errFailoverTarget     = resp.NewError("ERR FAILOVER target HOST and PORT is not a replica.")
	errFailoverDiverged   = resp.NewError("ERR FAILOVER target replica may have diverged: it must synchronize fully first.")
	errFailoverNotOnline  = resp.NewError("ERR FAILOVER target replica is not online.")
	errFailoverTimeout    = resp.NewError("ERR FAILOVER timeout must be greater than 0")
	errReplicaofFailover  = resp.NewError("ERR REPLICAOF not allowed while failing over.")
	errReplicaofByReplica = resp.NewError("ERR Command is not valid when client is a replica.")
	errMasterPort         = resp.NewError("ERR Invalid master port")
)

// ParseFailover parses FAILOVER [TO host port [FORCE]] [ABORT] [TIMEOUT ms]. args excludes the command
// name.
func ParseFailover(args [][]byte) (q FailoverRequest, err error) {
	if len(args) == 1 && lower(args[0]) == "abort" {
		return FailoverRequest{Abort: true}, nil
	}
	for len(args) > 0 {
		switch arg := lower(args[0]); {
		case arg == "timeout" && len(args) > 1 && q.Timeout == 0:
			ms, ok := resp.ParseInt(args[1])
			if !ok {
				return q, resp.ErrNotInteger
			}
			if ms <= 0 {
				return q, errFailoverTimeout
			}
			q.Timeout = time.Duration(min(ms, maxFailoverMs)) * time.Millisecond
			args = args[2:]
		case arg == "to" && len(args) > 2 && q.Host == "":
			port, ok := resp.ParseInt(args[2])
			if !ok {
				return q, resp.ErrNotInteger
			}
			q.Host, q.Port = string(args[1]), int(port)
			args = args[3:]
		case arg == "force" && !q.Force:
			q.Force = true
			args = args[1:]
		default:
			return q, resp.ErrSyntax
		}
	}
	return q, nil
}

// maxFailoverMs caps the timeout at about 30 years to avoid overflowing time.Duration.
const maxFailoverMs = 1_000_000_000_000

// Failover executes the FAILOVER command. A nil error means +OK.
func (n *Node) Failover(args [][]byte, now time.Time) error {
	q, err := ParseFailover(args)
	if err != nil {
		return err
	}
	if q.Abort {
		if n.failover.state == NoFailover {
			return errNoFailover
		}
		n.abortFailover("Failover manually aborted", now)
		return nil
	}
	if err := n.failoverAllowed(q); err != nil {
		return err
	}
	n.failover = failover{state: WaitingForSync, host: q.Host, port: q.Port, force: q.Force}
	if q.Timeout > 0 {
		n.failover.deadline = now.Add(q.Timeout)
	}
	if q.Host != "" {
		n.logf(Notice, "FAILOVER requested to %s:%d.", q.Host, q.Port)
	} else {
		n.logf(Notice, "FAILOVER requested to any replica.")
	}
	n.emit(PauseWrites{})
	// With writes paused, only this GETACK is appended to the stream, so a replica that acknowledges
	// everything before it has all the data. See payloadEnd.
	n.stream.appendControl(getAckFrame)
	return nil
}

func (n *Node) failoverAllowed(q FailoverRequest) error {
	switch {
	case n.noLoss.enabled:
		return errNoLossRole
	case n.failover.state != NoFailover:
		return errFailoverRunning
	case !n.IsMaster():
		return errFailoverReplica
	case len(n.replicas) == 0:
		return errFailoverNoReplicas
	case q.Force && (q.Timeout == 0 || q.Host == ""):
		return errFailoverForce
	case q.Host == "":
		return nil
	}
	r := n.findReplica(q.Host, q.Port)
	if r == nil {
		return errFailoverTarget
	}
	if r.state != Online {
		return errFailoverNotOnline
	}
	if !q.Force && !n.trusts(r) {
		return errFailoverDiverged
	}
	return nil
}

func (n *Node) trusts(r *Replica) bool { return n.opt.Trusts == nil || n.opt.Trusts(r) }

// Distrusts reports whether the replica at host:port may have acknowledged writes that it did not apply.
func (n *Node) Distrusts(host string, port int) bool {
	r := n.findReplica(host, port)
	return r != nil && !n.trusts(r)
}

// findReplica returns the replica with the announced address host:port, or nil.
func (n *Node) findReplica(host string, port int) *Replica {
	for _, r := range n.replicas {
		if r.hasAddr(host, port) {
			return r
		}
	}
	return nil
}

// advanceFailover starts the handover once the target (or any replica, if none was named) has caught
// up. At the deadline it aborts the failover, or proceeds anyway with FORCE.
func (n *Node) advanceFailover(now time.Time) {
	f := &n.failover
	if !f.deadline.IsZero() && !now.Before(f.deadline) {
		if !f.force {
			n.abortFailover("Replica never caught up before timeout", now)
			return
		}
		n.logf(Notice, "FAILOVER to %s:%d time out exceeded, failing over.", f.host, f.port)
		n.handOver(now)
		return
	}
	for _, r := range n.replicas {
		if f.host != "" && !r.hasAddr(f.host, f.port) {
			continue
		}
		if r.state == Online && r.ackOffset >= n.stream.payloadEnd() && n.trusts(r) {
			f.host, f.port = r.Addr()
			n.logf(Notice, "Failover target %s:%d is synced, failing over.", f.host, f.port)
			n.handOver(now)
			return
		}
	}
}

// handOver makes this server a replica of the target. The new link sends PSYNC FAILOVER, which promotes
// the target.
func (n *Node) handOver(now time.Time) {
	n.failover.state = FailoverInProgress
	n.setMaster(n.failover.host, n.failover.port, now)
}

// abortFailover restores the master role, with a new replication ID if the target may already have been
// promoted.
func (n *Node) abortFailover(reason string, now time.Time) {
	f := n.failover
	if f.host != "" {
		n.logf(Notice, "FAILOVER to %s:%d aborted: %s", f.host, f.port, reason)
	} else {
		n.logf(Notice, "FAILOVER to any replica aborted: %s", reason)
	}
	if f.state == FailoverInProgress {
		n.promote(now)
	}
	n.endFailover()
}

// handleHandOverResult processes the result of a PSYNC FAILOVER attempt. If the target refused, this
// server becomes a master again. If it did not reply, it may have been promoted, so the request is
// retried until a reply or FAILOVER ABORT. Reverting earlier could leave two masters.
func (n *Node) handleHandOverResult(a *Attempt, err error, now time.Time) {
	f := &n.failover
	switch {
	case a.accepted:
		n.endFailover()
	case errors.Is(err, errTakeOverUnknown):
		f.outcomeUnknown = true
	case errors.Is(err, errTakeOverRefused) && f.outcomeUnknown && strings.Contains(err.Error(), alreadyMaster):
		n.endFailover() // an earlier request promoted the target; reconnect with a plain PSYNC
	case errors.Is(err, errTakeOverRefused):
		n.abortFailover("Failover target rejected psync request", now)
	case !f.outcomeUnknown:
		n.abortFailover("Write error to failover target", now)
	}
}

// alreadyMaster is a substring of a master's error reply to PSYNC … FAILOVER.
const alreadyMaster = "PSYNC FAILOVER can't be sent to a master"

// endFailover clears the failover state and resumes writes.
func (n *Node) endFailover() {
	n.failover = failover{}
	n.emit(ResumeWrites{})
}

// FailoverState returns master_failover_state.
func (n *Node) FailoverState() FailoverState { return n.failover.state }

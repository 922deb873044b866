package replication

import (
	"strconv"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
)

// SendAck sends the replication offset to the master in a REPLCONF ACK.
func (n *Node) SendAck() {
	if ack := n.ackCommand(); ack != nil {
		n.emit(SendAck{ack})
	}
}

// ackCommand returns the encoded REPLCONF ACK, or nil if the link is down or the master supports only
// SYNC.
func (n *Node) ackCommand() []byte {
	if n.link.state != LinkConnected || n.link.legacySync {
		return nil
	}
	n.link.sentAck = n.ackable(n.durableOffset())
	args := []string{"REPLCONF", "ACK", strconv.FormatInt(int64(n.link.sentAck), 10)}
	if n.opt.AOFOffset != nil {
		if at, on := n.opt.AOFOffset(); on {
			args = append(args, "FACK", strconv.FormatInt(int64(n.ackable(at)), 10))
		}
	}
	if n.disk.report && n.noLoss.enabled {
		args, n.disk.report = append(args, "FSYNC", strconv.FormatInt(n.disk.took.Microseconds(), 10)), false
	}
	if n.noLoss.zoneChanged && n.noLoss.enabled {
		args = append(args, "ZONE", n.conf.Zone.String())
	}
	return resp.AppendCommandString(nil, n.opt.appendLeaving(n.appendSeen(n.appendRoom(args)))...)
}

// repeatInitialAck resends the ACK during the first second after a full sync. After a diskless sync the
// master sends nothing until it receives an ACK, but ignores one that arrives before it has noticed the
// end of the snapshot.
func (n *Node) repeatInitialAck(now time.Time) {
	if n.link.awaitingStream && now.Sub(n.link.lastIO) < cronPeriod {
		n.SendAck()
	}
}

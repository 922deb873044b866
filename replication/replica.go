package replication

import (
	"net"
	"strconv"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
)

// ReplicaState is a replica's sync phase, as seen by its master.
type ReplicaState int

const (
	WaitStart ReplicaState = iota // waiting for a snapshot to start
	WaitEnd                       // its snapshot is being written or streamed
	SendBulk                      // the finished file is being sent
	Online                        // receiving the replication stream
)

// String returns the state as shown in INFO.
func (s ReplicaState) String() string {
	switch s {
	case WaitStart, WaitEnd:
		return "wait_bgsave"
	case SendBulk:
		return "send_bulk"
	}
	return "online"
}

// Replica is the master-side state of one connected replica. In every phase, its session writes the
// bytes returned by Next and reports the number written to Advance.
type Replica struct {
	// Owner is the session the replica was registered with.
	Owner any

	peer         Peer
	host         string // remote address without the port
	legacySync   bool   // used SYNC, so it tracks no offset and sends no ACKs
	state        ReplicaState
	waitingSince time.Time // when it entered WaitStart

	preamble  []byte          // protocol lines to send before the snapshot or stream
	transfer  *transferReader // snapshot reader; nil outside a transfer
	sync      *Sync           // the full sync it is attached to, or nil
	cursor    *Cursor         // position in the stream; nil until its snapshot starts
	streaming bool            // the replication stream may be sent
	wantAck   bool            // after a diskless transfer, streaming waits for the first ACK

	progressed bool      // bytes were written since the last tick
	progressAt time.Time // last tick at which output had progressed or was empty
	ackOffset  Offset
	seenOffset Offset // offset received (REPLCONF ACK … SEEN)
	aofOffset  Offset // offset fsynced to its AOF (REPLCONF ACK … FACK)
	ackAt      time.Time
	room       info.Room // of its disk (REPLCONF ACK … ROOM)
	softSince  time.Time // when it exceeded the soft output limit; zero while below it
	large      largeTransfer
	flow       flow
	unpaced    bool // it is an outsider that flow control ignores
	standby    standbyState
	tcp        transport
	written    int64 // bytes sent since SYNC or PSYNC

	copyID        string // identifies its dataset in the in-sync set; "" outside no-loss mode
	hasAcked      bool   // it has sent at least one ACK
	leaving       bool   // its last ACK asked to leave the in-sync set
	toldConfirmed Offset // the confirmed offset that was last announced to it; 0 if none
	addrChecked   bool   // its address has been compared with the one in the in-sync set
}

// Name returns the replica's name for log messages. Addr returns the address used by INFO and FAILOVER.
func (r *Replica) Name() string { return r.peer.name(r.host) }
func (r *Replica) Addr() (ip string, port int) {
	if r.peer.IP != "" {
		return r.peer.IP, r.peer.Port
	}
	return r.host, r.peer.Port
}

// State returns the replica's sync phase.
func (r *Replica) State() ReplicaState { return r.state }

// AckOffset returns the highest offset that the replica has acknowledged.
func (r *Replica) AckOffset() Offset { return r.ackOffset }

// Next returns the next bytes to write to the replica, if any. They are valid until the next call into
// the Node.
func (r *Replica) Next() []byte {
	switch {
	case len(r.preamble) > 0:
		return r.preamble
	case r.transfer != nil:
		return r.transfer.next()
	case r.streaming:
		return r.cursor.Next()
	}
	return nil
}

// Advance records that the first n bytes returned by Next were written.
func (r *Replica) Advance(n int) {
	if n > 0 {
		r.progressed, r.written = true, r.written+int64(n)
	}
	switch {
	case len(r.preamble) > 0:
		r.preamble = r.preamble[n:]
	case r.transfer != nil:
		r.transfer.advance(n)
	default:
		r.cursor.Advance(n)
	}
}

// Pending returns the number of stream bytes not yet sent to the replica. Unless they are retained
// for its return, they count against client-output-buffer-limit.
func (r *Replica) Pending() int64 {
	if r.cursor == nil {
		return int64(len(r.preamble))
	}
	return int64(len(r.preamble)) + r.cursor.Lag()
}

// Memory returns the size of the replica's output buffer: Pending, and the part of a large command that has
// been sent but cannot be freed before the rest.
func (r *Replica) Memory() int64 {
	if r.cursor != nil && r.cursor.catchUp != nil {
		return int64(len(r.preamble))
	}
	n := r.Pending()
	if c := r.cursor; c != nil && c.Lag() > 0 {
		if b := c.s.ring.blockAt(c.pos); b.shared {
			n += int64(c.pos - b.start)
		}
	}
	return n
}

// hasAddr reports whether the replica's announced address is host:port.
func (r *Replica) hasAddr(host string, port int) bool {
	ip, p := r.Addr()
	return ip == host && p == port
}

// release closes the replica's cursor and detaches it from its snapshot transfer.
func (r *Replica) release() {
	if r.transfer != nil {
		r.transfer.detach()
		r.transfer = nil
	}
	if r.cursor != nil {
		r.cursor.Close()
		r.cursor = nil
	}
	r.streaming = false
}

// lag returns the time since the replica's last ACK.
func (r *Replica) lag(now time.Time) time.Duration { return now.Sub(r.ackAt) }

// Lag returns the time since the replica's last ACK.
func (r *Replica) Lag(now time.Time) time.Duration { return r.lag(now) }

// hostOf returns the host part of host:port, or addr itself if it has no port.
func hostOf(addr string) string {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return addr
	}
	return host
}

func addrOf(host string, port int) string { return net.JoinHostPort(host, strconv.Itoa(port)) }

// Acked reports whether the replica is online and has acknowledged the offset at. If aof is true, the
// replica must have fsynced that offset to its AOF.
func (r *Replica) Acked(at Offset, aof bool) bool {
	if aof {
		return r.state == Online && r.aofOffset >= at
	}
	return r.state == Online && r.ackOffset >= at
}

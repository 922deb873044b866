package topology

import (
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
)

// Entry is a server's entry in SENTINEL MASTER or REPLICAS: the part of a [Server] that Redis Sentinel also
// reports. The reply about a master has only the fields of InstanceView.
type Entry struct {
	InstanceView
	MasterLinkDown   time.Duration // master-link-down-time
	MasterLinkUp     bool          // master-link-status ok|err
	MasterHost       string        // "?" if unknown
	MasterPort       int
	Priority         int
	Offset           int64
	ReplicaAnnounced bool
}

// InstanceView holds the fields common to masters, replicas and sentinels.
type InstanceView struct {
	Node          Node // identifies the link
	Name          string
	Addr          info.Addr // announced address
	RunID         string    // empty if unknown
	Flags         string    // comma-joined, in Redis's order
	Pending       int       // link-pending-commands
	LinkRefcount  int
	FailoverState string        // omitted if empty
	LastPingSent  time.Duration // 0 if no PING is outstanding
	LastOKPing    time.Duration // since the last valid reply
	LastPingReply time.Duration // since the last reply
	SDown         bool
	SDownTime     time.Duration
	ODown         bool
	ODownTime     time.Duration
	DownAfter     time.Duration
	InfoRefresh   time.Duration // age of the last INFO; 0 if there was none
	RoleReported  info.Role
	RoleTime      time.Duration // role-reported-time
	Trouble       Trouble       // omitted if TroubleNone
}

// NewServer returns the server that e describes. It is the start of every description, from the state
// machine or from the replies of a Redis Sentinel.
func NewServer(e Entry) Server {
	return Server{Entry: e, Addr: e.Addr.String(), Role: e.RoleReported.String(), Up: e.Connected(), Down: e.SDown,
		Trouble: string(e.Trouble), LinkUp: e.MasterLinkUp, LinkDown: e.MasterLinkDown}
}

// Connected reports whether the sentinel has a link to the server.
func (e *Entry) Connected() bool { return !strings.Contains(e.Flags, "disconnected") }

// Node identifies the remote end of a link. It can be used as a map key.
//
// A data node is identified by master name and address, regardless of role, so its links survive a
// promotion. A sentinel is identified by ID: one link serves all masters, and the address may change.
type Node struct {
	Master   string    // master name of a data node's replica set
	Addr     info.Addr // data node address; zero for a sentinel
	Sentinel string    // sentinel ID; empty for a data node
}

// IsSentinel reports whether n is another sentinel.
func (n Node) IsSentinel() bool { return n.Sentinel != "" }

func (n Node) String() string {
	if n.IsSentinel() {
		return "sentinel " + n.Sentinel
	}
	return n.Master + " " + n.Addr.String()
}

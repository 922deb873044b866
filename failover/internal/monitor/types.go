package monitor

import "github.com/vedette-ha/vedette/internal/info"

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

// Fault is why a link is down.
type Fault int

// Fault values.
const (
	FaultLost        Fault = iota // closed or reset by the node
	FaultRefused                  // connection refused
	FaultTimeout                  // a dial or handshake took too long
	FaultUnreachable              // no route, network down, TLS handshake refused, …
	FaultName                     // the host name never resolved
	FaultAuth                     // the node refuses our credentials or permissions
	FaultClosed                   // closed by us, to reconnect
	FaultCertificate              // one side does not accept the TLS certificate of the other
)

// Reply classifies the reply to PING or INFO.
type Reply int

// Reply values. ReplyPong, ReplyLoading and ReplyMasterDown are valid replies to PING.
const (
	ReplyOther      Reply = iota
	ReplyPong             // +PONG
	ReplyLoading          // -LOADING
	ReplyMasterDown       // -MASTERDOWN
	ReplyBusy             // -BUSY: a script is running
	ReplyMisconf          // -MISCONF: disk error
	ReplyNoAuth           // -NOAUTH, -WRONGPASS
	ReplyNoPerm           // -NOPERM
	ReplyUnknown          // -ERR unknown command: renamed or disabled
)

func (r Reply) valid() bool {
	return r == ReplyPong || r == ReplyLoading || r == ReplyMasterDown
}

// IsAuthError reports whether the server rejects the sentinel's credentials or permissions.
func (r Reply) IsAuthError() bool { return r == ReplyNoAuth || r == ReplyNoPerm }

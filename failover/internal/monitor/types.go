package monitor

import "github.com/vedette-ha/vedette/internal/topology"

// Node identifies the remote end of a link.
type Node = topology.Node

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

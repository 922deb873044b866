package failover

import (
	"time"

	"github.com/vedette-ha/vedette/failover/internal/commands"
	"github.com/vedette-ha/vedette/failover/internal/monitor"
)

// Action is a side effect that the caller must execute, in order. Execution must not block: an Action
// that cannot run immediately is dropped, or its failure is reported later as an Event.
type Action interface{ isAction() }

// Greeting configures the handshake on a new link to a data node. The handshake with a sentinel does
// not depend on the master and is up to the caller.
type Greeting struct {
	User, Pass              string // auth-user and auth-pass; AUTH is skipped if Pass is empty
	Auth, Client, Subscribe string // command names after rename-command
}

// Action types.
type (
	// Connect opens the links to a node: a command link and, for a data node, a Pub/Sub link subscribed
	// to __sentinel__:hello. Every is the redial interval. A later Connect for the same node replaces
	// this one, and reopens the links only if the address or handshake changed.
	Connect struct {
		Node  Node
		Addr  Addr
		Every time.Duration
		// Heartbeats also subscribes to a data node's heartbeats, which arrive as [Heartbeat] events.
		Heartbeats bool
		Greeting
	}
	// Disconnect closes the links to a node and stops redialing. Later Events for the node are ignored.
	Disconnect struct{ Node Node }
	// Reconnect closes a command link that may be broken and redials immediately. The caller reports
	// LinkDown with FaultClosed, then LinkUp or LinkDown.
	Reconnect struct{ Node Node }

	// Ping sends PING if the command link is up. Command is its name after rename-command.
	Ping struct {
		Node    Node
		Command string
		// Patience is the grace period for the reply. Once it expires, the caller must read the socket
		// before it sends a Tick, so that a reply that has already arrived is not mistaken for a
		// timeout.
		Patience time.Duration
	}
	// AskInfo sends INFO if the command link is up.
	AskInfo struct {
		Node    Node
		Command string
	}
	// CallRoll polls a master with INFO replication to list its replicas. The result is a RollCall
	// event.
	CallRoll struct {
		Node    Node
		Command string
	}
	// SayHello publishes the hello message for one master on the command link:
	// "ip,port,runid,CurrentEpoch,Master,Addr.Host,Addr.Port,ConfigEpoch". The first three fields
	// identify the sender.
	SayHello struct {
		Node         Node
		Command      string // name of PUBLISH after rename-command
		CurrentEpoch uint64
		Master       string
		Addr         Addr
		ConfigEpoch  uint64
	}
	// Send pipelines commands on a data node's command link. The result is one SendReply. If Verify is
	// set, the caller first verifies its Raft leadership (VerifyLeader) and sends nothing on failure.
	// If the link is down, the Send fails immediately with ErrLinkDown.
	Send struct {
		Node     Node
		Seq      uint64
		Purpose  Purpose
		Commands [][]string
		Verify   bool
	}
	// OrderRestart tells a data node to restart if it is still executing the request that its heartbeats name. The
	// order goes out on the connection of the heartbeats, because the node reads no other. Delivery is best effort.
	OrderRestart struct {
		Node    Node
		Request string // ID
	}
	// Report tells the sentinel To whether this one considers a master down. An empty To addresses all
	// peers except Redis Sentinels. Delivery is best effort, because reports are repeated.
	Report struct {
		To     string
		Master string
		Addr   Addr
		Epoch  uint64
		Down   bool
		// CanPause means that the master accepts no new connections, but still responds to this sentinel.
		CanPause bool `json:",omitzero"`
	}
	// AskMasterDown sends SENTINEL IS-MASTER-DOWN-BY-ADDR with run ID * to a peer. The result is a
	// PeerReport.
	AskMasterDown struct {
		To           string
		Master       string
		Addr         Addr
		CurrentEpoch uint64
	}

	// Propose submits a command to the Raft leader. The result is a Committed event, or ProposalFailed
	// within two seconds plus Quorum.Slack.
	Propose struct{ Command Command }
	// Renew asks the Raft leader To to renew the lease on a failover. The leader receives a
	// RenewRequest, and this sentinel a Renewed event. If To is this sentinel, the caller runs
	// VerifyLeader and reports Renewed, with Sent set to the time before that check.
	Renew struct {
		To     string
		Master string
		Epoch  uint64
	}
	// AnswerRenew replies to a RenewRequest. Before it sends OK, the caller must verify its Raft
	// leadership or hold the leader lease.
	AnswerRenew struct {
		Token uint64
		OK    bool
	}
	// Answer replies to a FailoverRequest: +OK if Err is empty, otherwise the RESP error Err (given
	// without the leading dash).
	Answer struct {
		Token uint64
		Err   string
	}

	// Publish logs an event and, above level Debug, publishes Payload on the channel Event.
	Publish struct {
		Level   Level
		Event   string
		Payload string
		Master  string // empty if the event is not about an instance
	}
	// RunScript queues the script Path with the arguments Args.
	RunScript struct {
		Master string
		Path   string
		Args   []string
	}
	// RunCheck runs the pre-failover script Path with the arguments Args. The caller reports CheckDone
	// within a few seconds.
	RunCheck struct {
		Token  uint64
		Master string
		Path   string
		Args   []string
	}
	// Sight reports to the Raft leader how many data nodes this sentinel can reach.
	Sight struct {
		To    string
		Nodes int
	}
	// Yield transfers Raft leadership to the sentinel To, which can reach more data nodes (Reaches)
	// than this one (Here). Or it reaches as many, and shares its host with fewer masters.
	Yield struct {
		To            string
		Reaches, Here int
		OffMasterHost bool // the reason is the host, not the reachable nodes
	}
	// TendCluster runs the next step of transferring control of a Redis Cluster's failovers to the
	// sentinels, or back to its nodes: the caller queries the nodes and proposes the result. It is
	// repeated until the transfer is complete.
	TendCluster struct {
		Name   string
		Stage  ClusterStage
		Log    string // ID of the supervising sentinel cluster
		Change uint64 // fencing token (Cluster.Change); unset for ClusterFound
		// For ClusterEnding, Nodes lists the nodes to release from sentinel supervision. Otherwise it
		// lists seed nodes.
		Nodes []Addr
		Parts []Part // final shard map for ClusterEnding; empty if none was committed
		Greeting
	}
	// Rewrite requests a rewrite of sentinel.conf. Step returns at most one.
	Rewrite struct{}
)

// Purpose labels a Send for logging and for SENTINEL SIMULATE-FAILURE.
type Purpose = commands.Purpose

// Purpose values.
const (
	PurposePromote     = commands.PurposePromote
	PurposeReconf      = commands.PurposeReconf
	PurposeRepair      = commands.PurposeRepair
	PurposeScriptKill  = commands.PurposeScriptKill
	PurposeCoordinate  = commands.PurposeCoordinate
	PurposePause       = commands.PurposePause
	PurposeUnpause     = commands.PurposeUnpause
	PurposeKillClients = commands.PurposeKillClients
	PurposeRewrite     = commands.PurposeRewrite
	PurposeAbort       = commands.PurposeAbort
	PurposeCopies      = commands.PurposeCopies
	PurposeGuard       = commands.PurposeGuard
	PurposeRelease     = commands.PurposeRelease
	PurposeQuarantine  = commands.PurposeQuarantine
	PurposeCheck       = commands.PurposeCheck
	PurposeShard       = commands.PurposeShard
)

// Level is the log level of an event.
type Level = monitor.Level

// Log levels. Events above Debug are published. A Warning about an instance also runs the notification
// script.
const (
	Debug   = monitor.Debug
	Verbose = monitor.Verbose
	Notice  = monitor.Notice
	Warning = monitor.Warning
)

func (Connect) isAction()       {}
func (Sight) isAction()         {}
func (Yield) isAction()         {}
func (Disconnect) isAction()    {}
func (Reconnect) isAction()     {}
func (Ping) isAction()          {}
func (AskInfo) isAction()       {}
func (CallRoll) isAction()      {}
func (SayHello) isAction()      {}
func (Send) isAction()          {}
func (Report) isAction()        {}
func (AskMasterDown) isAction() {}
func (Propose) isAction()       {}
func (Renew) isAction()         {}
func (AnswerRenew) isAction()   {}
func (Answer) isAction()        {}
func (Publish) isAction()       {}
func (RunScript) isAction()     {}
func (RunCheck) isAction()      {}
func (Rewrite) isAction()       {}
func (TendCluster) isAction()   {}
func (OrderRestart) isAction()  {}

package failover

import (
	"time"

	"github.com/vedette-ha/vedette/failover/internal/commands"
	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/internal/info"
)

// Event is an input to the state machine. Its At field is the monotonic time of the call to
// [Machine.Step]. Time never goes backward: an earlier At is clamped to the latest one seen.
type Event interface{ when() time.Time }

// Event types.
type (
	// Tick advances the clock. The caller sends it when [Machine.NextDeadline] has passed, after
	// delivering all replies received so far.
	Tick struct{ At time.Time }

	// LinkUp reports that a node's command link is connected and authenticated.
	LinkUp struct {
		At   time.Time
		Node Node
		// LocalIP is this sentinel's address on the link, or its announce-ip if that is an IP address. It may be empty.
		LocalIP string
	}
	// LinkDown reports a lost command link or a failed dial. It is sent for every failed dial, even if
	// the link was already down, because crash detection relies on refused connections.
	LinkDown struct {
		At    time.Time
		Node  Node
		Fault Fault
		// Unresolved means that the host name no longer resolves. Fault then refers to its last known
		// address.
		Unresolved bool
		// Certificate describes the TLS error for FaultCertificate.
		Certificate string
	}
	// PubSubUp and PubSubDown report the state of a data node's Pub/Sub link.
	PubSubUp struct {
		At   time.Time
		Node Node
	}
	PubSubDown struct {
		At   time.Time
		Node Node
	}

	// ConnectionChecked is the result of checking a data node on a new connection. The caller omits it if a
	// failure could be due to a stall of the node or of the sentinel.
	ConnectionChecked struct {
		At     time.Time
		Node   Node
		Result CheckResult
	}
	// PingReply is the result of a [Ping].
	PingReply struct {
		At    time.Time
		Node  Node
		Reply Reply
	}
	// Heartbeat is a data server's heartbeat; see [Connect]. If the server sends none, Refusal says why, as a
	// phrase that follows its address.
	Heartbeat struct {
		At      time.Time
		Node    Node
		Beat    info.Beat
		Refusal string
	}
	// InfoReply is the result of an [AskInfo].
	InfoReply struct {
		At   time.Time
		Node Node
		Info Info
	}
	// RollCall is the reply to INFO replication ([CallRoll]): the master's replicas, no-loss state and
	// shard state.
	RollCall struct {
		At       time.Time
		Node     Node
		Replicas []Addr
		NoLoss   Standing
		Shard    ShardStanding
		Info     Info // all fields of INFO replication
	}
	// Stopped reports that the data server process RunID is shutting down gracefully.
	Stopped struct {
		At    time.Time
		Node  Node
		RunID string
	}
	// HandoverAsked reports that a master requests a failover before it shuts down.
	HandoverAsked struct {
		At   time.Time
		Node Node
	}
	// ClusterView is a Redis Cluster node's reply to CLUSTER NODES, requested to find nodes whose
	// address has changed ([ClusterLocating]).
	ClusterView struct {
		At      time.Time
		Name    string
		Members []ClusterMember
	}
	// Wished reports that a master requests a change to its in-sync set.
	Wished struct {
		At   time.Time
		Node Node
		// Files means instead that a server has lost or rewritten a state file.
		Files bool
	}
	// InfoFailed reports an error or malformed reply to INFO. Reply classifies it.
	InfoFailed struct {
		At    time.Time
		Node  Node
		Reply Reply
	}
	// SendReply is the result of a [Send]. Err is the first error up to and including EXEC, or the
	// error of the transaction's first command. Later errors in the transaction are ignored, because
	// CONFIG REWRITE fails on a server without a config file. Err is ErrNotLeader if the leadership
	// check failed. If the link is lost first, LinkDown is reported instead.
	SendReply struct {
		At   time.Time
		Node Node
		Seq  uint64
		Err  string
	}

	// Hello is a hello message from another sentinel, received on __sentinel__:hello or by a direct
	// PUBLISH.
	Hello struct {
		At           time.Time
		ID           string
		Addr         Addr
		CurrentEpoch uint64
		Name         string
		Master       Addr
		ConfigEpoch  uint64
	}
	// Peer describes another sentinel. It is sent at startup, from the Raft store and known-sentinel
	// directives, and on every change. Addr is zero if unknown.
	Peer struct {
		At      time.Time
		ID      string
		Addr    Addr
		Masters []string // masters it monitors; nil means all (a voter)
		Foreign bool     // a Redis Sentinel, which is not a Raft member
		Refusal string   // its error reply to our join request, if any
		// AtOurAddr is set if Addr is this sentinel's own address, which means that this sentinel has
		// replaced the peer.
		AtOurAddr bool
	}
	// Forget reports that a sentinel is permanently gone: a voter was removed, or RESET dropped a Redis
	// Sentinel.
	Forget struct {
		At time.Time
		ID string
	}
	// PeerReport is a peer's view of a master: its [Report], or its reply to [AskMasterDown], in which
	// case Epoch is 0.
	PeerReport struct {
		At     time.Time
		From   string
		Master string
		Addr   Addr
		Epoch  uint64 // config-epoch
		Down   bool
		// CanPause is as in [Report].
		CanPause bool `json:",omitzero"`
		// Solicited marks a reply to [AskMasterDown].
		Solicited bool
	}

	// PeerSight reports how many data nodes a peer can reach (see [Sight]).
	PeerSight struct {
		At    time.Time
		From  string
		Nodes int
	}

	// Quorum is the state of the Raft cluster, sent whenever any of it changes.
	Quorum struct {
		At     time.Time
		Formed bool
		Behind bool // this member has not caught up since it started
		// Slack extends the wait for a proposal, for a slow disk or a long election timeout.
		Slack  time.Duration
		Leader string   // ID of the Raft leader; empty if unknown
		Voters []string // IDs, including this sentinel's
		// Appointed is set if this sentinel is the Raft leader through a leadership transfer.
		Appointed bool
		// Locations says where the voters run, by ID.
		Locations map[string]Location
		// Joining lists the IDs of non-voting members, which the leader may promote at any time.
		Joining []string
		// Full lists the voters that cannot vote because their disk is full or failing.
		Full []string
		// StoreFaults says which fault each of those has, by ID: "full", "failing" or "stalled".
		StoreFaults map[string]string
		// Mixed is set if some member does not support all Raft commands of this version.
		Mixed bool
		// PreLineage is set if a Raft member runs an older version that ignores [Confirm], and so
		// records no replication history.
		PreLineage bool
		// PreInherit is set if a Raft member runs an older version that ignores [Discard] and the
		// commands that import state from a previous Raft log ([CarriesOver]).
		PreInherit bool
		// PreDetection is set if a Raft member runs an older version without fast-detection.
		PreDetection bool
		// PreConsistency is the address of a Raft member that may not support no-loss-prefer consistency, or "".
		PreConsistency string
		// Outdated is the address of a member that does not support no-loss mode or has not responded
		// yet, if any.
		Outdated string
		// Ahead is the skew of the local wall clock relative to the majority's time, which the Raft log
		// uses.
		Ahead time.Duration
		// Clocks maps the IDs of sentinels with clock skew to their offset from the local clock.
		Clocks map[string]time.Duration
		// Waits describes what bootstrap is waiting for. It is empty afterward.
		Waits string
		// Contested lists the masters that another sentinel cluster also monitors.
		Contested []string
		// Lacking lists the IDs of members with a different or missing cluster-secret. Strangers lists
		// the addresses of sentinels that cannot join for that reason.
		Lacking, Strangers []string
	}
	// Committed delivers a Raft entry, in order and without gaps. Replayed entries predate the process
	// start. They take effect together at ReplayDone, without publishing events.
	Committed struct {
		At       time.Time
		Index    uint64
		Command  Command
		Replayed bool
	}
	// Restored replaces the replicated state with a snapshot. The Machine clones State.
	Restored struct {
		At       time.Time
		State    *Agreed
		Replayed bool
	}
	// ReplayDone marks the end of the Replayed events, if there were any. A live Committed or Restored
	// event implies it.
	ReplayDone struct{ At time.Time }
	// Local applies a command to the local state, which the replicated state replaces at bootstrap.
	Local struct {
		At      time.Time
		Command Command
	}
	// ProposalFailed reports that a proposal timed out or found no leader. The Machine retries if
	// necessary.
	ProposalFailed struct {
		At time.Time
		ID string
	}

	// Renewed is the result of a [Renew]. Sent is when the request was sent, which is when the lease
	// starts.
	Renewed struct {
		At     time.Time
		Sent   time.Time
		Master string
		Epoch  uint64
		OK     bool
	}
	// RenewRequest is a failover leader's request to renew its lease. The reply is an [AnswerRenew]
	// with the same Token.
	RenewRequest struct {
		At     time.Time
		From   string
		Master string
		Epoch  uint64
		Token  uint64
	}

	// FailoverRequest is a SENTINEL FAILOVER command. The reply is an [Answer] with the same Token. A
	// Coordinated failover aborts if the master cannot take part.
	FailoverRequest struct {
		At          time.Time
		Master      string
		Token       uint64
		Coordinated bool
		Force       bool // ignore failover-min-interval
		// Drain announces that the caller drains the proxies once the target is selected. The failover then
		// waits briefly for [Drained].
		Drain bool
		Wanted
		// SiteStopped is the confirmation that the active site of distant-zones acknowledges no more writes.
		SiteStopped bool `json:",omitzero"`
		refreshed   bool // INFO was already refreshed for this request
	}
	// Draining is like [FailoverRequest.Drain] for a planned failover that this sentinel has just taken over.
	Draining struct {
		At     time.Time
		Master string
	}
	// Drained reports that the master's proxies hold new requests, or cannot be made to.
	Drained struct {
		At     time.Time
		Master string
	}
	// CheckDone is the result of the [RunCheck] with the same Token. Text describes the veto or error.
	CheckDone struct {
		At      time.Time
		Token   uint64
		Allowed bool
		Text    string
	}

	// Resolved reports a host name's IP address, so that addresses in INFO can be matched. It is needed
	// only with resolve-hostnames.
	Resolved struct {
		At   time.Time
		Host string
		IP   string
	}
	// SetHostnames changes the announce-hostnames setting.
	SetHostnames struct {
		At    time.Time
		Shown bool
	}
	// Look requests fresh INFO because a user is inspecting a replica set.
	Look struct {
		At     time.Time
		Master string
	}
	// SetTimers changes the timers (SENTINEL DEBUG).
	SetTimers struct {
		At     time.Time
		Timers Timers
	}
)

// Locally generated values of SendReply.Err.
const (
	ErrNotLeader = "not the leader"     // a Send with Verify was dropped
	ErrLinkDown  = commands.ErrLinkDown // nothing was sent; a LinkDown may follow
)

func (e Stopped) when() time.Time         { return e.At }
func (e HandoverAsked) when() time.Time   { return e.At }
func (e ClusterView) when() time.Time     { return e.At }
func (e Tick) when() time.Time            { return e.At }
func (e Look) when() time.Time            { return e.At }
func (e LinkUp) when() time.Time          { return e.At }
func (e LinkDown) when() time.Time        { return e.At }
func (e PubSubUp) when() time.Time        { return e.At }
func (e PubSubDown) when() time.Time      { return e.At }
func (e PingReply) when() time.Time       { return e.At }
func (e Heartbeat) when() time.Time       { return e.At }
func (e InfoReply) when() time.Time       { return e.At }
func (e RollCall) when() time.Time        { return e.At }
func (e InfoFailed) when() time.Time      { return e.At }
func (e Wished) when() time.Time          { return e.At }
func (e SendReply) when() time.Time       { return e.At }
func (e Hello) when() time.Time           { return e.At }
func (e Peer) when() time.Time            { return e.At }
func (e Forget) when() time.Time          { return e.At }
func (e PeerReport) when() time.Time      { return e.At }
func (e PeerSight) when() time.Time       { return e.At }
func (e Quorum) when() time.Time          { return e.At }
func (e Committed) when() time.Time       { return e.At }
func (e Restored) when() time.Time        { return e.At }
func (e ReplayDone) when() time.Time      { return e.At }
func (e Local) when() time.Time           { return e.At }
func (e ProposalFailed) when() time.Time  { return e.At }
func (e Renewed) when() time.Time         { return e.At }
func (e RenewRequest) when() time.Time    { return e.At }
func (e FailoverRequest) when() time.Time { return e.At }
func (e CheckDone) when() time.Time       { return e.At }
func (e Resolved) when() time.Time        { return e.At }
func (e SetHostnames) when() time.Time    { return e.At }
func (e Draining) when() time.Time        { return e.At }
func (e Drained) when() time.Time         { return e.At }
func (e SetTimers) when() time.Time       { return e.At }

func (e ConnectionChecked) when() time.Time { return e.At }

// Node identifies the remote end of a link: a data node by master name and address, or a sentinel by ID.
type Node = monitor.Node

// Fault is why a link is down.
type Fault = monitor.Fault

// Fault values.
const (
	FaultLost        = monitor.FaultLost
	FaultRefused     = monitor.FaultRefused
	FaultTimeout     = monitor.FaultTimeout
	FaultUnreachable = monitor.FaultUnreachable
	FaultName        = monitor.FaultName
	FaultAuth        = monitor.FaultAuth
	FaultClosed      = monitor.FaultClosed
	FaultCertificate = monitor.FaultCertificate
)

// Reply classifies the reply to PING or INFO.
type Reply = monitor.Reply

// Reply values. ReplyPong, ReplyLoading and ReplyMasterDown are valid replies to PING.
const (
	ReplyOther      = monitor.ReplyOther
	ReplyPong       = monitor.ReplyPong
	ReplyLoading    = monitor.ReplyLoading
	ReplyMasterDown = monitor.ReplyMasterDown
	ReplyBusy       = monitor.ReplyBusy
	ReplyMisconf    = monitor.ReplyMisconf
	ReplyNoAuth     = monitor.ReplyNoAuth
	ReplyNoPerm     = monitor.ReplyNoPerm
	ReplyUnknown    = monitor.ReplyUnknown
)

// CheckResult classifies a [ConnectionChecked].
type CheckResult = monitor.CheckResult

// CheckResult values.
const (
	CheckInconclusive = monitor.CheckInconclusive
	CheckServed       = monitor.CheckServed
	CheckUnanswered   = monitor.CheckUnanswered
)

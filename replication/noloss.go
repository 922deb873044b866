package replication

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/failpoint"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/resp"
)

// No-loss mode (synchronous replication): the sentinels' Raft log records the in-sync set, the servers
// that have every acknowledged write. The master replies to a client only after all members have the
// writes that the reply depends on. Any member can therefore be promoted, and a deposed master can no
// longer reply.
//
// Each appointment of a master starts a new no-loss term, and the appointed server is the "active
// master" of that term. A server never acts as master or replica in a term lower than the highest it
// has seen.

// Copy identifies one server's instance of the dataset, which has received every write since it was
// loaded. A server gets a new copy ID when it starts without its complete data or loads another
// dataset.
type Copy struct {
	ID   string
	Addr string // the server's host:port, as known to the sentinels
}

func (c Copy) String() string { return c.Addr + "=" + c.ID }

// noLossMode is a server's state for no-loss mode.
type noLossMode struct {
	enabled     bool
	highestTerm uint64 // highest term seen; never decreases while enabled
	copyID      string // identifies this dataset in the in-sync set; changes if data may have been lost
	// nextCopyID will identify this server's dataset in the in-sync set after the next full sync.
	nextCopyID string
	// inherited is set if copyID comes from a data directory that another server wrote. That server may
	// still be running, so this one takes nextCopyID before it acknowledges anything to a master. Until
	// then it keeps copyID, so that a replica set whose directories were all moved can resume.
	inherited bool
	// restored is set if the server restarted with all its data, and so kept its copyID, and no
	// sentinel has assigned it a role since.
	restored      bool
	recovery      recovery
	waiver        rescueWaiver
	peers         string    // comma-separated addresses of its in-sync replicas when it was master
	promisedUntil time.Time // the master's read lease forbids promotion before this time
	zoneChanged   bool      // the zone in the handshake may be outdated, so ACKs repeat it

	// masterState is set only while this server is the master that the sentinels appointed.
	masterState
}

// masterState is the state of the active master, the server that the sentinels appointed for the
// current no-loss term. It is the zero value on any other server.
type masterState struct {
	// term is the term in which the sentinels appointed this master, or 0. A nonzero term equals
	// highestTerm, because a master that sees a higher one steps down.
	term        uint64
	version     uint64 // in-sync set version within this term; older versions are ignored
	minReplicas int    // replicas that must have a write before it is acknowledged
	ackTimeout  time.Duration
	localReads  bool
	leasedReads bool
	sites       info.Sites

	// members lists the servers whose ACKs the master waits for: the committed in-sync set plus any
	// server that may have been added since. A server omitted here could be promoted without having
	// every acknowledged write.
	members   []*member
	confirmed Offset // offset acknowledged by all members; monotonic within a term
	seen      Offset // likewise, the offset received by all members; see Node.Seen
	// barrier is an offset that all in-sync replicas must acknowledge before the confirmed offset
	// advances again. It is set when one of them reconnects; see renewAcks.
	barrier        Offset
	proposal       []Copy // requested in-sync set; nil if no change is needed
	proposalReason string // why the proposal removes members, shown in INFO
	lease          lease
	backoffs       map[string]*backoff
	disks          map[string]*replicaDisk // by copy ID
	losses         map[string]*linkLoss    // by copy ID

	stalledAt [maxExcusedStalls]time.Time // when the latest stalls of the event loop ended, oldest first
	overruns  overruns

	acks          ackHistory
	lastCheck     time.Time // when members were last checked for ACK timeouts
	lastConfirmed Offset    // confirmed at that time
	progressAt    time.Time // see Node.ProgressAt
}

// member is a current or joining member of the in-sync set, including the master itself.
type member struct {
	Copy
	// committed is set if the sentinels' Raft log lists this server as in sync. The master waits for
	// its ACKs until its removal is committed.
	committed bool
	// proposed is set once the master has asked the sentinels to add this server to the in-sync set.
	// They may already have done so, so the master waits for its ACKs.
	proposed bool
	// joinOffset is the end of the writes acknowledged without this replica. The replica must reach it
	// before being proposed for the in-sync set.
	joinOffset  Offset
	addrChanged bool // its address differs from the one in the Raft log
	ackProgress
}

// backoff keeps a slow replica out of the in-sync set for an exponentially growing delay.
type backoff struct {
	delay time.Duration
	until time.Time
}

const (
	// minBackoff and maxBackoff bound a backoff's delay, in multiples of ackTimeout.
	minBackoff, maxBackoff = 2, 120
	// maxMembers is the maximum size of the in-sync set.
	maxMembers = 16
	// maxJoinLag is the maximum lag, in bytes, at which a replica may start joining the in-sync set.
	maxJoinLag = 64 << 10
	// divergedResyncDelay is how long a replica waits to resync after a replicated command failed. A
	// full sync is expensive for the master, and the failure may recur.
	divergedResyncDelay = 10 * time.Second
	// stallThreshold is the gap between two member checks above which the master assumes that its own
	// event loop stalled.
	stallThreshold = 250 * time.Millisecond
	// maxTermJump is how far the term that a replica reports may be ahead of this server's. A larger
	// gap is implausible and is rejected. Each time no-loss mode is enabled, terms skip ahead to a new
	// range (see package generation); the limit allows for about 1,000 such skips.
	maxTermJump = 1 << 40
	// removalGracePeriod is how long the master keeps executing commands, and holding their replies,
	// after an in-sync replica has exceeded ackTimeout. It gives the sentinels enough time to remove
	// that replica from the in-sync set, even on a busy host.
	removalGracePeriod = time.Second
)

// Errors returned by NOLOSS and by commands that no-loss mode disallows.
var (
	errNoLossRole          = resp.NewError("ERR sentinels choose the master in no-loss mode: use SENTINEL FAILOVER, or SENTINEL SET name no-loss no")
	errCopyIDMismatch      = resp.NewError("ERR NOLOSS LEAD copy ID does not match this server")
	errLeaseActive         = resp.NewError("NOTYET this server cannot be promoted until its master's read lease expires (no-loss-reads lease)")
	errTermSuperseded      = resp.NewError("ERR NOLOSS a newer term has begun")
	errAlreadyActiveMaster = resp.NewError("ERR NOLOSS this server is the active master of that term")
	errNotActiveMaster     = resp.NewError("ERR NOLOSS this server is not the active master of that term")
)

// rotateCopyID gives this server's dataset a new ID (see [Copy]). It must be called whenever data may
// have been lost or may differ from the master's, because sentinels take the old ID as proof that this
// server has every acknowledged write.
func (n *Node) rotateCopyID() {
	n.noLoss.copyID, n.noLoss.nextCopyID, n.noLoss.recovery = n.noLoss.nextCopyID, n.opt.NewCopy(), recovery{}
	n.noLoss.inherited = false
}

// NewCopy returns a random copy ID, which identifies one server's instance of the dataset.
func NewCopy() string { return string(NewReplID())[:16] }

// RestoreNoLoss re-enables no-loss mode at startup. The server does not serve clients as a master until
// a sentinel assigns it a term. p is the saved state if the disk has everything the server
// acknowledged, and the zero value otherwise.
func (n *Node) RestoreNoLoss(p Possession, now time.Time) {
	n.noLoss.enabled = true
	if p.Copy == "" {
		return
	}
	n.noLoss.copyID, n.noLoss.highestTerm, n.noLoss.restored = p.Copy, p.Promised, true
	n.noLoss.recovery, n.noLoss.peers, n.noLoss.inherited = recovery{pending: true, fenced: true}, p.Peers, p.Inherited
	if p.Bound && !failpoint.Enabled(failpoint.ForgetPromise) {
		n.Promise(now)
	}
}

// Possession is the no-loss state that a server persists across restarts.
type Possession struct {
	Copy     string
	Promised uint64 // highest term seen
	Bound    bool   // a read lease granted by this server may still be active
	Peers    string // comma-separated addresses of its in-sync replicas when it was master
	// Inherited is set if Copy comes from another server's data directory, and so may not be unique.
	Inherited bool
}

// Possession returns the value to save for RestoreNoLoss.
func (n *Node) Possession() Possession {
	return Possession{n.noLoss.copyID, n.noLoss.highestTerm, !n.noLoss.promisedUntil.IsZero(), n.noLoss.peers, n.noLoss.inherited}
}

// handshakeCommand returns the REPLCONF noloss command that a replica sends. See [Node.Meet].
func (k *noLossMode) handshakeCommand(keepsCopy bool) []string {
	id, next := k.copyID, k.nextCopyID
	switch {
	case k.inherited:
		id = next
	case keepsCopy:
		next = id
	}
	return []string{"REPLCONF", "noloss", strconv.FormatUint(k.highestTerm, 10), id, next}
}

// withSameNextCopyID returns a result of handshakeCommand as if keepsCopy had been set.
func withSameNextCopyID(command []string) []string {
	return append(slices.Clone(command[:4]), command[3])
}

// Meet executes REPLCONF noloss term copy next, which a replica sends before PSYNC. The arguments are
// the highest term the replica has seen, the ID of its dataset (see [Copy]), and the ID it will take
// after a full sync. Meet returns this server's term, or 0 if it is not the appointed master of a term.
func (n *Node) Meet(p *Peer, args [][]byte) (term uint64, err error) {
	if len(args) != 3 {
		return 0, resp.ErrSyntax
	}
	replicaTerm, err := strconv.ParseUint(string(args[0]), 10, 63)
	if err != nil {
		return 0, resp.ErrNotInteger
	}
	if len(args[1]) > replIDLen || len(args[2]) > replIDLen {
		return 0, resp.ErrSyntax
	}
	if n.noLoss.enabled && replicaTerm > n.noLoss.highestTerm && !failpoint.Enabled(failpoint.OldStream) {
		if replicaTerm > n.noLoss.highestTerm+maxTermJump {
			return 0, errTermSuperseded
		}
		n.stepDown(replicaTerm)
	}
	p.copyID, p.nextCopyID = string(args[1]), string(args[2])
	return n.noLoss.term, nil
}

// Keeping reports whether no-loss mode (synchronous replication) is enabled. Leads reports whether the
// sentinels have appointed this server as the master in that mode.
func (n *Node) Keeping() bool { return n.noLoss.enabled }
func (n *Node) Leads() bool   { return n.noLoss.term != 0 }

// LocalReads reports whether reads are served without confirmation from the replicas.
func (n *Node) LocalReads() bool {
	return n.noLoss.localReads || failpoint.Enabled(failpoint.LocalRead)
}

// Obstacle returns the reason why a master in no-loss mode cannot serve clients, or "" if it can.
// Either it has too few in-sync replicas, or one has been unresponsive for longer than the sentinels
// should need to remove it.
func (n *Node) Obstacle(now time.Time) string {
	k := &n.noLoss
	if k.term == 0 {
		return ""
	}
	if k.committedSize() <= k.minReplicas {
		return fmt.Sprintf("the in-sync set has too few members (%d)", k.committedSize())
	}
	if k.hasStalled(now) {
		now = k.lastCheck
	}
	for _, m := range k.members {
		late := now.Sub(m.waitingSince)
		switch {
		case m.ID == k.copyID || m.waitingSince.IsZero() || late < k.ackTimeout+removalGracePeriod:
		case n.replicaByCopyID(m.ID) == nil:
			return fmt.Sprintf("in-sync replica %s has not been connected for %d ms", m.Addr, late.Milliseconds())
		default:
			return fmt.Sprintf("in-sync replica %s has acknowledged nothing for %d ms", m.Addr, late.Milliseconds())
		}
	}
	return ""
}

// noLossState returns the value of the INFO field noloss_state.
func (n *Node) noLossState(now time.Time) string {
	switch k := &n.noLoss; {
	case !k.enabled:
		return "off"
	case !n.IsMaster():
		return "following"
	case k.term == 0:
		return "no_term"
	case k.committedSize() <= k.minReplicas:
		return "too_few_copies"
	case n.Obstacle(now) != "":
		return "unsure"
	}
	return "leading"
}

// appendInSyncStatus appends to a replica's INFO line whether it is in the in-sync set. Only the master
// that the sentinels appointed reports this.
func (n *Node) appendInSyncStatus(b []byte, r *Replica) []byte {
	if n.noLoss.term == 0 {
		return b
	}
	switch m := n.noLoss.member(r.copyID); {
	case m == nil && r.standby.is:
		return append(b, ",copy=standby"...)
	case m == nil:
		return append(b, ",copy=out"...)
	case m.committed:
		return append(b, ",copy=in"...)
	}
	return append(b, ",copy=joining"...)
}

func (n *Node) appendNoLossInfo(b []byte, now time.Time) []byte {
	k := &n.noLoss
	line := func(name, value string) { b = append(append(append(append(b, name...), ':'), value...), "\r\n"...) }
	line("noloss_state", n.noLossState(now))
	line("noloss_copy", k.copyID)
	term := k.highestTerm
	if k.recovery.fenced && !n.IsMaster() && term > 0 {
		// This restarted replica may not sync until it receives NOLOSS FOLLOW. Reporting an older term
		// makes sentinels of every version send that command.
		term--
	}
	line("noloss_term", strconv.FormatUint(term, 10))
	if n.conf.Zone != 0 {
		line("noloss_sites", k.sites.String())
	}
	if k.enabled && n.IsMaster() {
		line("noloss_waivable", "1")
	}
	switch {
	case k.recovery.fenced:
		line("noloss_recovered", "fenced")
	case n.isRecovering():
		line("noloss_recovered", "following")
	}
	if k.term == 0 {
		return b
	}
	line("noloss_version", strconv.FormatUint(k.version, 10))
	var set, joining []Copy
	for _, m := range k.members {
		if m.committed {
			set = append(set, m.Copy)
		} else {
			joining = append(joining, m.Copy)
		}
	}
	line("noloss_set", joinCopies(set))
	if joining != nil {
		line("noloss_joining", joinCopies(joining))
	}
	line("noloss_min_copies", strconv.Itoa(k.minReplicas+1))
	if k.minReplicas == 0 && n.conf.Durable {
		line("noloss_unsynced", strconv.FormatInt(int64(n.stream.Offset()-n.durableOffset()), 10))
	}
	if slow := n.slowReplicas(now); slow != nil {
		line("noloss_slow", joinCopies(slow))
	}
	if lossy := n.lossyReplicas(); lossy != nil {
		line("noloss_lossy", joinCopies(lossy))
	}
	if lagging := laggingOutsiders(n.replicas, n.stream.Offset()); lagging != nil {
		line("noloss_lagging", joinCopies(lagging))
	}
	if k.proposal != nil {
		line("noloss_wish", joinCopies(k.proposal))
		if k.proposalReason != "" {
			line("noloss_wish_reason", k.proposalReason)
		}
	}
	return b
}

func joinCopies(set []Copy) string {
	parts := make([]string, len(set))
	for i, c := range set {
		parts[i] = c.String()
	}
	return strings.Join(parts, ",")
}

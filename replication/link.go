package replication

import (
	"errors"
	"math"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/failpoint"
	"github.com/vedette-ha/vedette/internal/lineage"
	"github.com/vedette-ha/vedette/internal/resp"
)

// LinkState is the state of the connection to the master.
type LinkState int

const (
	LinkNone       LinkState = iota // this server is a master
	LinkConnect                     // waiting to reconnect
	LinkConnecting                  // dialing
	LinkHandshake                   // replication handshake in progress
	LinkTransfer                    // receiving or loading a snapshot
	LinkConnected                   // receiving the replication stream
)

// String returns the state as shown by ROLE.
func (s LinkState) String() string {
	return [...]string{"none", "connect", "connecting", "handshake", "sync", "connected"}[s]
}

// link is the replica-side state of a Node. It is the zero value on a master.
type link struct {
	host string
	port int

	state          LinkState
	attempt        *Attempt  // the running attempt, or nil
	loading        *FullSync // the snapshot being loaded, or nil
	nextTry        time.Time // when to reconnect, in state LinkConnect
	failedSyncs    int       // consecutive snapshots that could not be received or loaded
	failedAttempts int       // consecutive failed attempts; counted only in no-loss mode
	lastError      linkError
	refused        bool // the last attempt rejected the master for lacking local writes

	cached         bool      // a partial resync can be requested (Redis's "cached master")
	legacySync     bool      // the master supports only SYNC, so no ACKs are sent
	readOffset     Offset    // slave_read_repl_offset: received, but not necessarily applied
	lastIO         time.Time // when data last arrived from the master
	awaitingStream bool      // no data has arrived since the full sync
	// term is the term in which the sentinels appointed the master (no-loss mode).
	term      uint64
	downSince time.Time // zero if the link is up or has never been up
	sentAck   Offset    // the offset of the last ACK
	check     linkCheck
	stall     linkStall
	id        string // identifies this replica to its master across connections; see Node.Syncs

	ackRequested bool // a REPLCONF GETACK has arrived since the last ACK
}

const (
	// reconnectDelay is the delay after a failed attempt.
	reconnectDelay = time.Second
	// minReconnectDelay is the initial reconnect delay in no-loss mode. It is short because the
	// master's clients may be waiting for this replica's ACK. The delay doubles up to reconnectDelay.
	minReconnectDelay = 100 * time.Millisecond
	// maxBackoffDoublings limits the exponential backoff after unusable snapshots. Backoff is needed
	// because each attempt costs the master a full sync.
	maxBackoffDoublings = 6
)

// IsMaster reports whether this server has no master.
func (n *Node) IsMaster() bool { return n.link.state == LinkNone }

// Loads reports whether the dataset is being replaced, by a snapshot from the master or by a restore.
// The role must not change until that ends.
func (n *Node) Loads() bool { return n.link.loading != nil || n.restore.running }

// Master returns the master's address, or zero values if this server is a master.
func (n *Node) Master() (host string, port int) { return n.link.host, n.link.port }

// LinkState returns the state of the link to the master, including the progress of a running attempt.
func (n *Node) LinkState() LinkState {
	if n.link.attempt != nil {
		return n.link.attempt.State()
	}
	return n.link.state
}

// MasterSilence returns the time since the last contact with the master, or the maximum Duration if the
// link has never been up.
func (n *Node) MasterSilence(now time.Time) time.Duration {
	l := &n.link
	switch {
	case l.state == LinkConnected:
		return now.Sub(l.lastIO)
	case l.downSince.IsZero():
		return math.MaxInt64
	}
	return now.Sub(l.downSince)
}

// Replicaof executes REPLICAOF and SLAVEOF and returns the status reply. args excludes the command name
// and is NO ONE, a host and port, or a GUARD subcommand. byReplica is true if the client is a replica;
// info is the client's CLIENT LIST line.
func (n *Node) Replicaof(args [][]byte, byReplica bool, info string, now time.Time) (string, error) {
	if lower(args[0]) == "guard" { // "guard" followed by a port is a host name
		if known, err := n.execGuardCommand(lower(args[1]), now); known {
			return "OK", err
		}
	}
	if n.failover.state != NoFailover {
		return "", errReplicaofFailover
	}
	if n.noLoss.enabled {
		return "", errNoLossRole
	}
	if lower(args[0]) == "no" && lower(args[1]) == "one" {
		if n.Damaged() {
			return "", errDamaged
		}
		n.confirmRole()
		if !n.IsMaster() {
			n.promote(now)
			n.logf(Notice, "MASTER MODE enabled (user request from '%s')", info)
		}
		return "OK", nil
	}
	if byReplica {
		return "", errReplicaofByReplica
	}
	port, ok := resp.ParseInt(args[1])
	if !ok || port < 0 || port > 65535 {
		return "", errMasterPort
	}
	host := string(args[0])
	if !n.IsMaster() && strings.EqualFold(host, n.link.host) && int(port) == n.link.port {
		refusing := n.refusing()
		if n.permitSync(anyMaster, now); refusing {
			return "OK", nil
		}
		n.logf(Notice, "REPLICAOF would result into synchronization with the master "+
			"we are already connected with. No operation performed.")
		return "OK Already connected to specified master", nil
	}
	n.setMaster(host, int(port), now)
	n.logf(Notice, "REPLICAOF %s:%d enabled (user request from '%s')", host, port, info)
	return "OK", nil
}

// FollowAfterLoad makes a starting server a replica without connecting to the master yet. Call
// FollowAtStart once the dataset is loaded.
func (n *Node) FollowAfterLoad(host string, port int) {
	n.link = link{host: host, port: port, state: LinkConnect}
}

// FollowAtStart connects a starting server to its configured master. continued is true if the
// replication ID and offset were restored from disk (Stream.Restore), in which case a partial resync is
// requested.
func (n *Node) FollowAtStart(host string, port int, continued bool, now time.Time) {
	n.link = link{host: host, port: port, cached: continued, readOffset: n.stream.Offset()}
	n.logConnecting()
	n.connect(now)
}

// setMaster makes this server a replica of host:port. Its own replicas stay connected until the PSYNC
// reply shows whether their replication history remains valid.
func (n *Node) setMaster(host string, port int, now time.Time) {
	wasMaster := n.IsMaster()
	if wasMaster {
		n.guard.demoted = n.stream.Dataset()
	}
	if n.Gated() {
		// Revert to the replication ID from before the restart, which the new master knows.
		n.stream.unshift()
	}
	if wasMaster && n.Stale(FullSyncs, now) != NotStale {
		n.dropReplicas(now) // our replicas are waiting for a snapshot of possibly stale data
	}
	n.confirmRole()
	// Allow a sync from any master to discard local writes. A sentinel restricts this permission to one
	// master's replication ID by sending REPLICAOF GUARD in the same transaction as REPLICAOF.
	n.guard.permit.Store(anyMaster)
	if n.link.state == LinkConnected {
		n.emit(CloseMaster{})
		n.logf(Notice, "Connection with master lost.")
		n.logf(Notice, "Caching the disconnected master state.")
	}
	n.cancelAttempt()
	cached := n.link.cached
	if wasMaster {
		n.logf(Notice, "Before turning into a replica, using my own master parameters to synthesize "+
			"a cached master: I may be able to synchronize with the new master with just a partial transfer.")
		n.stream.Activate()
		cached = true
	}
	n.link = link{host: host, port: port, cached: cached, readOffset: n.stream.Offset()}
	if wasMaster {
		n.emit(RoleChanged{Master: false})
	}
	n.logConnecting()
	n.connect(now)
}

func (n *Node) logConnecting() {
	n.logf(Notice, "Connecting to MASTER %s:%d", n.link.host, n.link.port)
}

// promote makes this server a master, continuing the stream under a new replication ID.
func (n *Node) promote(now time.Time) {
	if n.IsMaster() {
		return
	}
	if n.link.state == LinkConnected {
		n.emit(CloseMaster{})
		n.logf(Notice, "Connection with master lost.")
		n.logf(Notice, "Caching the disconnected master state.")
	}
	n.logf(Notice, "Discarding previously cached master state.")
	n.cancelAttempt()
	if n.link.loading != nil {
		n.stream.Renew() // the dataset is being replaced, so the old ID no longer describes it
	}
	predecessor := Copy{Addr: addrOf(n.link.host, n.link.port)}
	n.link = link{}
	n.confirmRole()
	n.stream.Shift()
	n.stream.setRetaining(n.guard.monitored || n.noLoss.enabled)
	n.stream.retainFor(predecessor)
	n.logf(Notice, "Setting secondary replication ID to %s, valid up to offset: %d. New replication ID is %s",
		n.stream.id2, n.stream.secondOffset(), n.stream.id)
	n.dropReplicas(now) // replicas learn the new ID through a partial resync
	n.noConsumersSince = now
	n.emit(RoleChanged{Master: true})
}

func (n *Node) cancelAttempt() {
	if n.link.attempt != nil {
		n.emit(Cancel{n.link.attempt})
		n.link.attempt = nil
	}
}

// connect starts a connection attempt to the master. The caller logs the reason.
func (n *Node) connect(now time.Time) {
	n.logf(Notice, "MASTER <-> REPLICA sync started")
	if n.link.state = LinkConnecting; n.link.id == "" {
		n.link.id = NewCopy()
	}
	n.link.attempt = newAttempt(n, now)
	n.emit(Connect{n.link.attempt})
}

// retryLater schedules the next attempt, with backoff.
func (n *Node) retryLater(now time.Time) {
	n.link.state = LinkConnect
	delay := reconnectDelay
	if n.noLoss.enabled && n.link.failedSyncs == 0 {
		delay = min(minReconnectDelay<<min(n.link.failedAttempts, 4), reconnectDelay)
		n.link.failedAttempts++
	}
	if n.link.failedSyncs > 1 {
		delay <<= min(n.link.failedSyncs-1, maxBackoffDoublings)
		n.logf(Notice, "Next attempt to synchronize with MASTER in %s", delay)
	}
	n.link.nextTry = now.Add(delay)
}

// Attempted processes the outcome of an attempt. It must be called on the event loop.
func (n *Node) Attempted(a *Attempt, o Outcome, err error, now time.Time) {
	if a != n.link.attempt {
		o.Discard() // the attempt was canceled
		return
	}
	n.link.attempt = nil
	if n.failover.state == FailoverInProgress {
		n.handleHandOverResult(a, err, now)
		if n.IsMaster() {
			return
		}
	}
	if err == nil && !n.acceptTerm(a) {
		o.Discard()
		err = errStaleTerm
	}
	if err == nil && a.seek != nil && n.stream.Dataset().String() != a.local.String() {
		o.Discard()
		err = errors.New("the local replication history changed during the handshake")
	}
	n.noteStoredAfter(a, err)
	n.link.lastError.record(err)
	n.link.refused = errors.Is(err, errMasterLacksData)
	// A broken snapshot transfer normally causes a backoff. In no-loss mode it does not, because the
	// master's writes may be waiting for this replica.
	broken := err != nil && a.State() == LinkTransfer && !n.noLoss.enabled
	switch {
	// Back off, because each of these failures made the master produce a snapshot.
	case broken, errors.Is(err, errUnusableSnapshot), errors.Is(err, errRescueFailed), n.link.refused && a.accepted:
		n.link.failedSyncs++
		n.retryLater(now)
	case err != nil:
		n.retryLater(now)
	case o.Full != nil:
		if a.inherited || !a.keepsCopyID() {
			n.rotateCopyID()
		}
		n.beginLoad(o.Full, now)
	default:
		if a.inherited {
			n.rotateCopyID()
		}
		n.continueStream(o, a, now)
	}
}

// acceptTerm reports whether the master that attempt a reached has an up-to-date term, and if so
// records it. In no-loss mode, a term starts each time the sentinels appoint a master.
func (n *Node) acceptTerm(a *Attempt) bool {
	k := &n.noLoss
	if !k.enabled || failpoint.Enabled(failpoint.OldStream) {
		return true
	}
	if a.term == 0 || a.term < k.highestTerm {
		return false
	}
	k.highestTerm, n.link.term = a.term, a.term
	return true
}

// continueStream resumes replication after the master has accepted a partial resync.
func (n *Node) continueStream(o Outcome, a *Attempt, now time.Time) {
	master := a.master
	n.logf(Notice, "MASTER <-> REPLICA sync: Master accepted a Partial Resynchronization.")
	if a.seek != nil {
		n.logf(Notice, "Continuing from offset %d instead of %d: no write lies between them", a.seek.to, n.stream.Offset())
		n.dropReplicas(now)
		n.sync = nil
		n.stream.seek(a.seek)
		n.emit(SelectDB{a.seek.db})
	}
	if n.isRecovering() {
		n.noLoss.recovery = recovery{pending: true, connected: true, target: Offset(master.Offset)}
	}
	if o.NewID != "" && o.NewID != n.stream.id {
		n.logf(Notice, "Master replication ID changed to %s", o.NewID)
		before := n.stream.chain
		n.stream.switchID(o.NewID)
		// Prefer the master's replication history, which has the exact offset at which its ID changed.
		if master.Chain.ID() == string(o.NewID) {
			n.stream.chain = master.Chain.Graft(before).Newest(lineage.MaxBranches)
		}
		n.dropReplicas(now) // sub-replicas must reconnect to learn the new ID
	}
	n.startStreaming(o.Conn, now)
}

// beginLoad discards the old replication state and asks the event loop to load the received snapshot.
func (n *Node) beginLoad(f *FullSync, now time.Time) {
	if f.discardsWrites {
		n.recordDiscard(now)
	}
	if n.link.cached {
		n.logf(Notice, "Discarding previously cached master state.")
	}
	n.link.state, n.link.loading, n.link.cached = LinkTransfer, f, false
	n.dropReplicas(time.Time{}) // sub-replicas need a full sync too
	n.logf(Notice, "MASTER <-> REPLICA sync: Flushing old data")
	n.logf(Notice, "MASTER <-> REPLICA sync: Loading DB in memory")
	n.emit(Load{f})
}

// Loaded processes the result of a Load action. If err is non-nil, the caller should have emptied the
// dataset.
func (n *Node) Loaded(f *FullSync, err error, now time.Time) {
	if f != n.link.loading {
		f.Conn.close()
		return
	}
	n.link.loading = nil
	if err != nil {
		n.logf(Warning, "Failed trying to load the MASTER synchronization DB from disk: %s", err)
		f.Conn.close()
		n.stream.Renew()
		n.rotateCopyID()
		n.link.failedSyncs++
		n.link.lastError.record(unusableSnapshot(err))
		n.retryLater(now)
		return
	}
	n.guard.damaged = false
	n.link.legacySync, n.noLoss.recovery = f.Offset < 0, recovery{}
	switch {
	case n.link.legacySync:
		n.stream.Adopt(n.opt.NewID(), n.stream.Offset())
	case f.Dataset != nil && f.Dataset.Chain.ID() == string(f.ReplID) && f.Dataset.Offset == int64(f.Offset):
		n.stream.RestoreDataset(*f.Dataset, false)
		// The snapshot may record that a replicated command failed on our master, itself a replica. Do
		// not inherit that flag: the master will resync and then disconnect us.
		n.stream.skipped = false
	default:
		n.stream.Adopt(f.ReplID, f.Offset)
	}
	n.logf(Notice, "MASTER <-> REPLICA sync: Finished with success")
	n.startStreaming(f.Conn, now)
	n.link.awaitingStream = true
}

// startStreaming marks the link as up and starts receiving the master's stream.
func (n *Node) startStreaming(c *MasterConn, now time.Time) {
	l := &n.link
	l.state, l.cached, l.downSince, l.failedSyncs, l.failedAttempts = LinkConnected, !l.legacySync, time.Time{}, 0, 0
	l.readOffset, l.lastIO, l.awaitingStream = n.stream.Offset(), now, false
	n.guard.permit.Store(ReplID(""))
	n.emit(OpenMaster{c})
	n.SendAck() // after a diskless sync, the master waits for an ACK
}

// Received records that size bytes of the master's stream have arrived.
func (n *Node) Received(size int, now time.Time) {
	n.link.readOffset += Offset(size)
	n.link.lastIO = now
	n.link.awaitingStream = false
}

// Applied records that the bytes p of the master's stream have been executed, and forwards them
// verbatim to sub-replicas. p must consist of whole commands and whole transactions. db is the database
// selected after p.
func (n *Node) Applied(p []byte, db int) {
	n.stream.Append(p)
	n.stream.SetDB(db)
}

// AppliedMessages is like Applied for commands that change no data, such as PING and PUBLISH.
func (n *Node) AppliedMessages(p []byte, db int) {
	n.stream.AppendMessages(p)
	n.stream.SetDB(db)
}

// MasterLost records that the master's session has closed, and reconnects. desync indicates a protocol
// error in the stream, which forces a full sync.
func (n *Node) MasterLost(desync bool, now time.Time) {
	if n.link.state != LinkConnected {
		return
	}
	n.logf(Notice, "Connection with master lost.")
	if desync {
		n.link.cached = false
		n.logf(Notice, "Discarding previously cached master state.")
	} else if n.link.cached {
		n.logf(Notice, "Caching the disconnected master state.")
	}
	n.link.downSince = now
	n.link.readOffset = n.stream.Offset() // the master will resend the unapplied bytes
	n.logf(Notice, "Reconnecting to MASTER %s:%d", n.link.host, n.link.port)
	n.connect(now)
}

// linkCron runs the replica's periodic tasks, once per second.
func (n *Node) linkCron(now time.Time) {
	l := &n.link
	switch l.state {
	case LinkConnect:
		n.reconnectIfDue(now)
	case LinkConnected:
		if now.Sub(l.lastIO) > n.conf.Timeout {
			n.logf(Warning, "MASTER timeout: no data nor PING received...")
			n.emit(CloseMaster{})
			n.MasterLost(false, now)
			return
		}
		n.SendAck()
	}
}

// reconnectIfDue reconnects to the master once the retry delay has elapsed.
func (n *Node) reconnectIfDue(now time.Time) {
	if !now.Before(n.link.nextTry) {
		n.logConnecting()
		n.connect(now)
	}
}

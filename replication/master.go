package replication

import (
	"fmt"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/resp"
)

var (
	errFailoverToMaster = resp.NewError("ERR PSYNC FAILOVER can't be sent to a master.")
	errFailoverReplID   = resp.NewError("ERR PSYNC FAILOVER replid must match my replid.")
	errSyncFailingOver  = resp.NewError("NOMASTERLINK Can't SYNC while failing over")
	errSyncNoMaster     = resp.NewError("NOMASTERLINK Can't SYNC while not connected with my master")
	errSyncPending      = resp.NewError("ERR SYNC and PSYNC are invalid with pending output")
	errSyncFiltered     = resp.NewError("ERR Filtered replica requires EOF capability")
)

// Caller describes the client that sent SYNC or PSYNC.
type Caller struct {
	Owner   any    // the client's session
	Addr    string // remote host:port
	Info    string // CLIENT LIST line, for logging
	Pending bool   // the client has unsent output
}

// Sync executes SYNC and PSYNC; args includes the command name. On success the client becomes a
// replica: its session must write only what Replica.Next returns, and must call Disconnected when it
// closes.
func (n *Node) Sync(c Caller, p Peer, args [][]byte, now time.Time) (*Replica, error) {
	q, err := ParseRequest(args)
	if q.Failover {
		if err := n.takeOver(c, q, now); err != nil {
			return nil, err
		}
	}
	switch {
	case n.failover.state != NoFailover:
		return nil, errSyncFailingOver
	case !n.IsMaster() && n.link.state != LinkConnected:
		return nil, errSyncNoMaster
	case c.Pending:
		return nil, errSyncPending
	case p.filtered() && !p.EOF:
		return nil, errSyncFiltered
	}
	if err := n.checkBackup(&p, now); err != nil {
		return nil, err
	}
	r := &Replica{Owner: c.Owner, peer: p, host: hostOf(c.Addr), legacySync: q.Old, progressAt: now}
	n.noLoss.classify(r, n.conf.Zone, n.stream.Offset(), now)
	if wait := n.noLoss.overruns.wait(r, now); wait > 0 && n.stream.Decide(q) != Continues && (r.standby.is || n.canSpareOutsiders(now)) {
		return nil, resp.Errorf("NOMASTERLINK %s: retry in %d s", info.SyncPostponed, wholeSeconds(wait)+1)
	}
	n.logf(Notice, "Replica %s asks for synchronization", r.Name())
	if err != nil {
		n.logf(Warning, "Replica %s asks for synchronization but with a wrong offset", r.Name())
		return nil, err
	}
	if reason := n.stream.Decide(q); reason != Continues {
		n.logRefusal(reason, q, r.Name())
		n.startFull(r, q, now)
	} else {
		n.startPartial(r, q, now)
	}
	return r, nil
}

// checkBackup returns an error if p is not a replica, and this server may be stale. The startup gate
// normally opens within moments, so it only delays the snapshot.
func (n *Node) checkBackup(p *Peer, now time.Time) error {
	if !p.Observer && !p.RDBOnly && (p.Port != 0 || p.copyID != "") {
		return nil
	}
	if reason := n.Stale(Backups, now); reason != NotStale && reason != GateClosed {
		return resp.Errorf("MASTERDOWN Can't SYNC because %s", reason)
	}
	return nil
}

// register adds r to the consumers and, unless it is an observer, to the replicas.
func (n *Node) register(r *Replica, now time.Time) {
	n.consumers = append(n.consumers, r)
	n.stream.retention.onConnect(r)
	if r.peer.Observer {
		return
	}
	for _, old := range slices.Clone(n.replicas) {
		if r.peer.copyID != "" && old.copyID == r.peer.copyID || r.peer.linkID != "" && old.peer.linkID == r.peer.linkID {
			// Drop the same replica's earlier connection, which would mask the ACKs on the new one, or block its snapshot.
			n.drop(old, now)
		}
	}
	n.replicas = append(n.replicas, r)
	n.expected.onConnect(r)
	delete(n.guard.waiting, addrOf(r.Addr()))
}

// statsOf returns the counters for r's syncs. An observer's syncs are not counted, because frequent
// backups would look like a replica in a sync loop.
func (n *Node) statsOf(r *Replica) *Stats {
	if r.peer.Observer {
		return new(Stats)
	}
	return &n.stats
}

// startPartial registers a replica for a partial resync.
func (n *Node) startPartial(r *Replica, q Request, now time.Time) {
	c, ok := n.stream.open(Offset(q.Offset-1), r.resumes())
	if !ok {
		panic("replication: accepted an offset outside the backlog")
	}
	n.statsOf(r).PartialOK++
	r.cursor, r.streaming, r.state, r.ackAt = c, true, Online, now
	r.copyID = r.peer.copyID
	if r.peer.PSYNC2 {
		r.preamble = fmt.Appendf(nil, "+CONTINUE %s\r\n", n.stream.id)
	} else {
		r.preamble = []byte("+CONTINUE\r\n")
	}
	n.register(r, now)
	n.logf(Notice, "Partial resynchronization request from %s accepted. "+
		"Sending %d bytes of backlog starting from offset %d.", r.Name(), c.Lag(), q.Offset)
	n.renewAcks(r)
}

// startFull registers a replica that waits for a snapshot.
func (n *Node) startFull(r *Replica, q Request, now time.Time) {
	if !q.wantsFullSync() {
		n.statsOf(r).PartialFailed++
	}
	n.statsOf(r).FullSyncs++
	r.state, r.waitingSince, r.copyID = WaitStart, now, r.peer.nextCopyID
	n.register(r, now)
	if !n.stream.Active() {
		// Writes were not recorded while there was no backlog, so a new replication ID is needed.
		// Otherwise a replica with the old ID could partially resync and miss those writes.
		n.stream.Renew()
		n.stream.Activate()
		n.logf(Notice, "Replication backlog created, my new replication IDs are '%s' and '%s'",
			n.stream.id, n.stream.id2.orZeros())
	}
	if n.Stale(FullSyncs, now) == NotStale {
		n.attachToRunningSync(r)
	}
}

// takeOver handles PSYNC … FAILOVER, with which the master promotes this replica.
func (n *Node) takeOver(c Caller, q Request, now time.Time) error {
	n.logf(Warning, "Failover request received for replid %s.", q.ID)
	if n.noLoss.enabled {
		return errNoLossRole
	}
	if n.IsMaster() {
		return errFailoverToMaster
	}
	if n.Loads() {
		return resp.ErrLoading
	}
	if q.ID != n.stream.id {
		return errFailoverReplID
	}
	n.promote(now)
	n.logf(Notice, "MASTER MODE enabled (failover request from '%s')", c.Info)
	return nil
}

// Disconnected unregisters a replica whose session has closed.
func (n *Node) Disconnected(r *Replica, now time.Time) {
	if !n.remove(r, now) {
		return
	}
	if r.state == Online || r.sync != nil {
		n.logf(Notice, "Connection with replica %s lost.", r.Name())
	}
}

// drop unregisters a replica and closes its session.
func (n *Node) drop(r *Replica, now time.Time) {
	if n.remove(r, now) {
		n.emit(CloseReplica{r})
	}
}

func (n *Node) remove(r *Replica, now time.Time) bool {
	i := slices.Index(n.consumers, r)
	if i < 0 {
		return false
	}
	n.consumers = slices.Delete(n.consumers, i, i+1)
	if i := slices.Index(n.replicas, r); i >= 0 {
		n.replicas = slices.Delete(n.replicas, i, i+1)
		n.expected.onDisconnect(r, now)
	}
	n.stream.retention.onDisconnect(r, n.consumers)
	r.release()
	if len(n.consumers) == 0 {
		n.noConsumersSince = now
	}
	return true
}

// dropReplicas disconnects all replicas and observers, which will reconnect and resync.
func (n *Node) dropReplicas(now time.Time) {
	n.eachConsumer(func(r *Replica) { n.drop(r, now) })
}

// DropWithoutFieldTTL disconnects the replicas that do not support hash field TTLs. Call it when the
// dataset first contains one. While it does, the caller must reject new replicas for which
// [Peer.KnowsFieldTTL] is false.
func (n *Node) DropWithoutFieldTTL(now time.Time) { n.DropBelow(rdb.VersionFieldTTL, now) }

// DropBelow disconnects the replicas not known to support the given RDB version. See [Peer.RDBVersion].
func (n *Node) DropBelow(version int, now time.Time) {
	n.eachConsumer(func(r *Replica) {
		if r.peer.RDBVersion() < version {
			n.logf(Warning, "Replica %s is disconnected until it is known to support the data set, which now holds %s",
				r.Name(), rdb.Requirement(version))
			n.drop(r, now)
		}
	})
}

// eachConsumer calls fn for every replica and observer; fn may drop the one it is called for.
func (n *Node) eachConsumer(fn func(*Replica)) {
	for i := 0; i < len(n.consumers); {
		r := n.consumers[i]
		fn(r)
		if i < len(n.consumers) && n.consumers[i] == r {
			i++
		}
	}
}

// handleAck processes REPLCONF ACK offset [FACK offset] [FSYNC microseconds] [SEEN offset] [ZONE id].
func (n *Node) handleAck(r *Replica, args [][]byte, now time.Time) {
	for i := 0; i+1 < len(args); i += 2 {
		offset, ok := resp.ParseInt(args[i+1])
		if !ok {
			return
		}
		switch lower(args[i]) {
		case "ack":
			r.ackOffset, r.room = max(r.ackOffset, Offset(offset)), info.RoomOK
			if r.hasAcked, r.leaving = true, false; r.cursor != nil {
				r.cursor.acked = max(r.cursor.acked, r.ackOffset)
			}
		case "leaving":
			r.leaving = offset == 1
		case "room":
			r.room = info.Room(min(max(offset, 0), int64(info.RoomNone)))
		case "zone":
			r.peer.zone = info.ZoneID(offset)
		case "fack":
			r.aofOffset = max(r.aofOffset, Offset(offset))
		case "seen":
			r.seenOffset = max(r.seenOffset, Offset(offset))
		case "fsync":
			n.noteFsync(r, time.Duration(min(max(offset, 0), time.Hour.Microseconds()))*time.Microsecond, now)
		}
	}
	r.ackAt = now
	if r.wantAck && r.state == Online {
		r.wantAck, r.streaming = false, true
	}
}

// Heard records a keepalive newline from a replica that is busy loading.
func (n *Node) Heard(r *Replica, now time.Time) { r.ackAt = now }

// AckedBy returns the number of replicas that have acknowledged the offset at (for WAIT). AOFAckedBy
// counts those that have also fsynced it to their AOF (for WAITAOF).
func (n *Node) AckedBy(at Offset) int {
	return n.countOnline(func(r *Replica) bool { return r.Acked(at, false) })
}
func (n *Node) AOFAckedBy(at Offset) int {
	return n.countOnline(func(r *Replica) bool { return r.Acked(at, true) })
}

// GoodReplicas counts the replicas whose last acknowledgement is no older than
// min-replicas-max-lag, in whole seconds.
func (n *Node) GoodReplicas(now time.Time) int {
	return n.countOnline(func(r *Replica) bool { return wholeSeconds(r.lag(now)) <= wholeSeconds(n.conf.MaxLag) })
}

// EnoughReplicas reports whether min-replicas-to-write allows writes now.
func (n *Node) EnoughReplicas(now time.Time) bool {
	return !n.IsMaster() || n.conf.MinReplicas == 0 || n.conf.MaxLag == 0 ||
		n.GoodReplicas(now) >= n.conf.MinReplicas
}

func (n *Node) countOnline(good func(*Replica) bool) (c int) {
	for _, r := range n.replicas {
		if r.state == Online && good(r) {
			c++
		}
	}
	return c
}

// replicasCron runs the master's periodic tasks, once per second.
func (n *Node) replicasCron(now time.Time) {
	n.expected.cron(now)
	n.guard.expireReports(now)
	n.noLoss.overruns.expire(n.replicas, now)
	n.ping(now)
	n.eachConsumer(func(r *Replica) {
		if r.state == WaitStart || (r.state == WaitEnd && r.sync.Target == ToFile) {
			r.preamble = append(r.preamble, '\n') // keepalive while the replica waits for the snapshot
		}
		n.dropTimedOut(r, now)
	})
	n.expireBacklog(now)
}

// dropTimedOut disconnects r if it has sent no ACK, or read none of its snapshot, for repl-timeout.
func (n *Node) dropTimedOut(r *Replica, now time.Time) {
	if r.progressed || len(r.Next()) == 0 {
		r.progressed, r.progressAt = false, now
	}
	switch {
	case r.state == Online && !r.legacySync && r.lag(now) > n.conf.Timeout:
		n.logf(Warning, "Disconnecting timedout replica (streaming sync): %s", r.Name())
	case r.transfer != nil && now.Sub(r.progressAt) > n.conf.Timeout:
		n.logf(Warning, "Disconnecting timedout replica (full sync): %s", r.Name())
	default:
		return
	}
	n.drop(r, now)
}

// enforceOutputLimits disconnects replicas that exceed client-output-buffer-limit.
func (n *Node) enforceOutputLimits(now time.Time) {
	n.eachConsumer(func(r *Replica) {
		if n.exceedsOutputLimit(r, now) {
			n.logf(Warning, "Client %s closed for overcoming of output buffer limits.", r.Name())
			n.stats.Overruns++
			n.noLoss.overruns.add(r, n.opt.Log, now)
			if n.drop(r, now); r.lag(now) <= absentAfter {
				n.stream.retention.close(r.Name()) // it is too slow, not absent
				n.stream.trim()
			}
		}
	})
}

// backlog returns the unsent bytes that count toward r's output limit. One large command is exempt,
// because its size says nothing about whether r is keeping up. So is what is retained for r.
func (r *Replica) backlog() int64 {
	if r.cursor == nil || r.cursor.catchUp != nil {
		return r.Memory()
	}
	return r.Pending() - r.cursor.s.large.largestAfter(r.cursor.pos)
}

// exceedsOutputLimit is false while flow control makes the lag of r shrink.
func (n *Node) exceedsOutputLimit(r *Replica, now time.Time) bool {
	lim, pending := n.conf.Output, r.backlog()
	above := func(limit int64) bool {
		return limit > 0 && pending > max(limit, n.conf.BacklogSize) && !r.flow.shrinksLag(limit)
	}
	if above(lim.Hard) {
		return true
	}
	if !above(lim.Soft) {
		r.softSince = time.Time{}
		return false
	}
	if r.softSince.IsZero() {
		r.softSince = now
	}
	return now.Sub(r.softSince) > lim.SoftFor
}

// expireBacklog frees the backlog after repl-backlog-ttl without replicas. It also changes the
// replication ID, because later writes are not recorded.
func (n *Node) expireBacklog(now time.Time) {
	if !n.IsMaster() || len(n.consumers) > 0 || n.conf.BacklogTTL == 0 || n.RecordsLineage() ||
		!n.stream.Active() || len(n.stream.cursors) > 0 {
		return
	}
	if n.noConsumersSince.IsZero() {
		n.noConsumersSince = now
	}
	if now.Sub(n.noConsumersSince) <= n.conf.BacklogTTL {
		return
	}
	n.stream.Renew()
	n.stream.Deactivate()
	n.logf(Notice, "Replication backlog freed after %d seconds without connected replicas.",
		wholeSeconds(n.conf.BacklogTTL))
}

func wholeSeconds(d time.Duration) int64 { return int64(d / time.Second) }

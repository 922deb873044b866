package replication

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Target is the destination of a full sync's snapshot.
type Target int

const (
	ToSockets Target = iota // diskless: streamed directly to the replicas
	ToFile                  // written to an RDB file, which is then sent
)

func (t Target) String() string {
	if t == ToFile {
		return "disk"
	}
	return "replicas sockets"
}

// Sync is a full sync: one snapshot shared by one or more replicas.
type Sync struct {
	Target     Target
	ReplID     ReplID
	Offset     Offset // replication offset at which the snapshot was taken
	StreamDB   int    // repl-stream-db; -1 if a SELECT will precede the next write
	NoData     bool   // omit keys
	NoFunction bool   // omit functions
	Valkey     bool   // use the Valkey 9 RDB format, needed for hashes with field TTLs

	// Transfer receives the RDB bytes: immediately with ToSockets, after Node.SyncFile with ToFile.
	Transfer *Transfer

	fieldTTLs bool // the dataset contains hashes with field TTLs
	offered   bool // it runs even without replicas; see OfferSnapshot
	eofMark   string
	replicas  []*Replica
}

// startDueSync starts the next full sync if one is due.
func (n *Node) startDueSync(now time.Time) {
	n.eachConsumer(func(r *Replica) {
		if r.state == WaitStart && n.checkBackup(&r.peer, now) != nil {
			n.drop(r, now)
		}
	})
	if n.restore.running || !n.syncDue(now) || n.Stale(FullSyncs, now) != NotStale {
		return
	}
	if n.opt.Source.SyncBusy() {
		if n.opt.Preempt != nil && n.writesAwaitSync(now) {
			n.opt.Preempt()
			n.eachConsumer(func(r *Replica) {
				if r.standby.is && r.transfer != nil {
					n.logf(Notice, "Interrupting the full sync of the standby %s, because writes wait for another", r.Name())
					n.drop(r, now)
				}
			})
		}
		return
	}
	s := n.planSync()
	n.logf(Notice, "Starting BGSAVE for SYNC with target: %s", s.Target)
	group := s.replicas
	for _, r := range group {
		n.attachToSync(s, r)
	}
	if err := n.opt.Source.StartSync(s); err != nil {
		n.logf(Warning, "BGSAVE for replication failed")
		n.failSync(s, err)
		return
	}
	n.sync = s
}

// writesAwaitSync reports whether a no-loss master can acknowledge no write, and a replica that could change
// that is waiting for a snapshot. An absent member that the sentinels are about to remove does not count.
func (n *Node) writesAwaitSync(now time.Time) bool {
	if !n.Leads() || !slices.ContainsFunc(n.replicas, func(r *Replica) bool { return r.state == WaitStart && n.noLoss.mayConfirm(r) }) {
		return false
	}
	online := n.countOnline(n.noLoss.mayConfirm)
	return online < n.noLoss.minReplicas || n.Obstacle(now) != ""
}

// delaysSync reports whether repl-diskless-sync-delay applies. It does not while the clients of a no-loss
// master are waiting for a replica.
func (n *Node) delaysSync(now time.Time) bool {
	k := &n.noLoss
	absent := func(m *member) bool { return m.ID != k.copyID && n.replicaByCopyID(m.ID) == nil }
	blocked := n.Leads() && (k.committedSize() <= k.minReplicas || slices.ContainsFunc(k.members, absent))
	return !blocked && n.expected.shouldWait(n.conf.DisklessDelay, now)
}

// syncDue reports whether a snapshot should start: either a replica has waited long enough for others
// to share it, or no other replica is expected.
func (n *Node) syncDue(now time.Time) bool {
	waiting := 0
	due := !n.delaysSync(now)
	for _, r := range n.consumers {
		if r.state == WaitStart {
			waiting++
			due = due || !r.peer.EOF || now.Sub(r.waitingSince) >= n.conf.DisklessDelay
		}
	}
	maxReplicas := n.conf.DisklessMaxReplicas
	return waiting > 0 && (due || !n.conf.Diskless || (maxReplicas > 0 && waiting >= maxReplicas))
}

// planSync returns a Sync at the current offset for the first waiting replica and all others that
// requested the same contents.
func (n *Node) planSync() *Sync {
	s := &Sync{ReplID: n.stream.id, StreamDB: -1}
	first := true
	eof := true
	for _, r := range standbysLast(n.consumers) {
		if r.state != WaitStart {
			continue
		}
		if first {
			first = false
			s.NoData, s.NoFunction = r.peer.NoData, r.peer.NoFunction
			s.fieldTTLs = n.opt.FieldTTLs != nil && n.opt.FieldTTLs()
			s.Valkey = s.fieldTTLs && r.peer.isValkey9()
		}
		if s.matchesContent(&r.peer) {
			s.replicas = append(s.replicas, r)
			eof = eof && r.peer.EOF
		}
	}
	n.stream.Activate()
	if n.IsMaster() {
		n.stream.SetDB(-1) // force a SELECT before the first command after the snapshot
	}
	s.StreamDB = n.stream.db
	s.Offset = n.stream.Offset()
	s.Target = ToFile
	// A snapshot that is filtered, or may not have the configured format, is sent diskless so that it does
	// not overwrite dump.rdb.
	otherFormat := s.Valkey || s.fieldTTLs && n.conf.ValkeyFiles
	if eof && (n.conf.Diskless || s.NoData || s.NoFunction || otherFormat) {
		s.Target = ToSockets
		s.eofMark = string(n.opt.NewID())
	}
	s.Transfer = newTransfer(n.opt.Wake, []byte(s.eofMark))
	return s
}

// attachToSync adds r to s, whose snapshot is starting or running. It queues the +FULLRESYNC reply and
// opens a cursor that pins the backlog at the snapshot's offset.
func (n *Node) attachToSync(s *Sync, r *Replica) bool {
	c, ok := n.stream.open(s.Offset, r.resumes())
	if !ok {
		return false
	}
	r.cursor, r.sync, r.state = c, s, WaitEnd
	r.transfer = s.Transfer.attach()
	if !r.legacySync {
		r.preamble = fmt.Appendf(r.preamble, "+FULLRESYNC %s %d\r\n", s.ReplID, s.Offset)
	}
	if s.Target == ToSockets {
		r.preamble = fmt.Appendf(r.preamble, "$EOF:%s\r\n", s.eofMark)
	}
	if !slices.Contains(s.replicas, r) {
		s.replicas = append(s.replicas, r)
	}
	return true
}

// attachToRunningSync lets a new replica share the snapshot in progress. This is possible until a
// disk-based snapshot is complete, or until the first block of a diskless one has been sent.
func (n *Node) attachToRunningSync(r *Replica) {
	if n.sync != nil && n.sync.Transfer.isFinished() {
		n.sync = nil
	}
	s := n.sync
	switch {
	case s == nil && n.opt.Source.SyncBusy():
		n.logf(Notice, "No BGSAVE in progress, but another BG operation is active. BGSAVE for replication delayed")
	case s == nil:
		if n.conf.Diskless && r.peer.EOF && n.conf.DisklessDelay > 0 && n.delaysSync(r.waitingSince) {
			n.logf(Notice, "Delay next BGSAVE for diskless SYNC")
		}
	case !s.canServe(&r.peer) || !s.offered && !s.Transfer.joinable(), len(s.replicas) > 0 && s.replicas[0].standby.is != r.standby.is:
		if s.Target == ToSockets {
			n.logf(Notice, "Current BGSAVE has socket target. Waiting for next BGSAVE for SYNC")
		} else {
			n.logf(Notice, "Can't attach the replica to the current BGSAVE. Waiting for next BGSAVE for SYNC")
		}
	case n.attachToSync(s, r):
		n.logf(Notice, "Waiting for end of BGSAVE for SYNC")
	}
}

// SyncFile records that the RDB file of s is complete and size bytes long. It reports whether any
// replica is still waiting. If so, the caller writes the file to s.Transfer (see CopyFrom).
func (n *Node) SyncFile(s *Sync, size int64) bool {
	n.closeToNewReplicas(s)
	for _, r := range s.attachedReplicas() {
		r.preamble = fmt.Appendf(r.preamble, "$%d\r\n", size)
		r.state = SendBulk
	}
	return len(s.attachedReplicas()) > 0
}

// SyncFailed records that the RDB file of s could not be written.
func (n *Node) SyncFailed(s *Sync, err error) {
	n.logf(Warning, "SYNC failed. BGSAVE child returned an error")
	n.failSync(s, err)
}

// failSync disconnects the replicas of s, which will reconnect and retry.
func (n *Node) failSync(s *Sync, err error) {
	n.closeToNewReplicas(s)
	s.Transfer.Finish(err)
	for _, r := range s.attachedReplicas() {
		n.drop(r, time.Time{})
	}
}

func (n *Node) closeToNewReplicas(s *Sync) {
	if n.sync == s {
		n.sync = nil
	}
}

// canServe reports whether the snapshot has the contents that p requested, in a framing that p
// supports.
func (s *Sync) canServe(p *Peer) bool {
	return s.matchesContent(p) && (p.EOF || s.Target == ToFile)
}

// matchesContent reports whether the snapshot has the filters and RDB format that p needs.
func (s *Sync) matchesContent(p *Peer) bool {
	return p.NoData == s.NoData && p.NoFunction == s.NoFunction && s.Valkey == (s.fieldTTLs && p.isValkey9())
}

// attachedReplicas returns the replicas that are still waiting for s.
func (s *Sync) attachedReplicas() (rs []*Replica) {
	for _, r := range s.replicas {
		if r.sync == s {
			rs = append(rs, r)
		}
	}
	return rs
}

// joinable reports whether a new reader would still receive every byte. With no readers left, the
// producer may already have aborted without calling Finish yet.
func (t *Transfer) joinable() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.ring.first == 0 && !t.finished && len(t.readers) > 0
}

// isFinished reports whether the producer has called Finish.
func (t *Transfer) isFinished() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.finished
}

// finishTransfers puts replicas online once their whole snapshot is sent, and disconnects those whose
// snapshot failed.
func (n *Node) finishTransfers(now time.Time) {
	n.eachConsumer(func(r *Replica) {
		if r.transfer == nil {
			return
		}
		done, err := r.transfer.outcome()
		switch {
		case err != nil:
			n.closeToNewReplicas(r.sync)
			n.logf(Warning, "Diskless rdb transfer, read error sending DB to replicas: %s", err)
			n.drop(r, now)
		case done && len(r.preamble) == 0:
			n.closeToNewReplicas(r.sync)
			n.putOnline(r, now)
		}
	})
}

// putOnline completes a full sync after the whole snapshot has been sent to r.
func (n *Node) putOnline(r *Replica, now time.Time) {
	diskless := r.sync.Target == ToSockets
	r.transfer.detach()
	r.transfer, r.sync = nil, nil
	if diskless {
		n.logf(Notice, "Streamed RDB transfer with replica %s succeeded (socket). "+
			"Waiting for REPLCONF ACK from slave to enable streaming", r.Name())
	}
	if r.peer.RDBOnly {
		n.logf(Notice, "RDB transfer completed, rdb only replica (%s) should be disconnected asap", r.Name())
		n.drop(r, now)
		return
	}
	r.state, r.ackAt = Online, now
	r.wantAck, r.streaming = diskless, !diskless
	if n.noLoss.member(r.copyID) != nil {
		// The snapshot may have carried this member past the pending lease marker, so its ACK is no promise.
		n.noLoss.lease.markerEnd = 0
	}
	n.logf(Notice, "Synchronization with replica %s succeeded", r.Name())
}

func lower(b []byte) string { return strings.ToLower(string(b)) }

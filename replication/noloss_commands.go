package replication

import (
	"cmp"
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/failpoint"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/lineage/generation"
	"github.com/vedette-ha/vedette/internal/resp"
)

// NoLoss executes a NOLOSS command from a sentinel. args excludes the command name:
//
//	LEAD term copy-id version min-replicas timeout-ms confirm|lease|local host:port=copy-id … [SITES sites]
//	SET term version min-replicas timeout-ms confirm|lease|local host:port=copy-id … [SITES sites]
//	FOLLOW term host port
//	WAIVE term master-replid fork-replid
//	OFF [term]
func (n *Node) NoLoss(args [][]byte, now time.Time) error {
	argv := make([]string, len(args))
	for i, a := range args {
		argv[i] = string(a)
	}
	term := uint64(0)
	if len(argv) > 1 {
		var err error
		if term, err = strconv.ParseUint(argv[1], 10, 63); err != nil {
			return resp.ErrNotInteger
		}
	}
	switch subcommand := strings.ToUpper(argv[0]); {
	case subcommand == "LEAD" && len(argv) >= 8:
		set, err := parseSet(argv[3:])
		if err != nil {
			return err
		}
		return n.becomeActiveMaster(term, argv[2], set, now)
	case subcommand == "SET" && len(argv) >= 7:
		set, err := parseSet(argv[2:])
		if err != nil {
			return err
		}
		return n.applyInSyncSet(term, set, now)
	case subcommand == "FOLLOW" && len(argv) == 4:
		port, ok := resp.ParseInt(args[3])
		if !ok || port < 1 || port > 65535 {
			return errMasterPort
		}
		return n.becomeReplicaInTerm(term, argv[2], int(port), now)
	case subcommand == "WAIVE" && len(argv) == 4:
		if n.IsMaster() {
			n.noLoss.waive(rescueWaiver{term: term, master: argv[2], fork: argv[3]})
		}
		return nil
	case subcommand == "OFF" && len(argv) <= 2:
		return n.disableNoLoss(term, len(argv) == 2)
	}
	return resp.ErrSyntax
}

// parseSet parses an in-sync set: version, minimum replicas, ACK timeout, read mode and members.
func parseSet(args []string) (l masterState, err error) {
	version, err1 := strconv.ParseUint(args[0], 10, 63)
	minReplicas, err2 := strconv.ParseUint(args[1], 10, 8)
	ackTimeout, err3 := strconv.ParseUint(args[2], 10, 31)
	if cmp.Or(err1, err2, err3) != nil {
		return l, resp.ErrNotInteger
	}
	l = masterState{version: version, minReplicas: int(minReplicas), ackTimeout: time.Duration(ackTimeout) * time.Millisecond}
	switch strings.ToLower(args[3]) {
	case "confirm":
	case "lease":
		l.leasedReads = true
	case "local":
		l.localReads = true
	default:
		return l, resp.ErrSyntax
	}
	if last := len(args) - 1; last > 5 && strings.EqualFold(args[last-1], "SITES") {
		var ok bool
		if l.sites, ok = info.ParseSites(args[last]); !ok {
			return l, resp.ErrSyntax
		}
		args = args[:last-1]
	}
	if len(args)-4 > maxMembers {
		return l, resp.ErrSyntax
	}
	for _, w := range args[4:] {
		addr, id, ok := strings.Cut(w, "=")
		if !ok || addr == "" || id == "" {
			return l, resp.ErrSyntax
		}
		l.members = append(l.members, &member{Copy: Copy{ID: id, Addr: addr}, committed: true})
	}
	return l, nil
}

// becomeActiveMaster executes NOLOSS LEAD, with which a sentinel appoints this server master for a
// term. It forces all replicas to reconnect, because a replication connection is valid for only one
// term.
func (n *Node) becomeActiveMaster(term uint64, id string, l masterState, now time.Time) error {
	k := &n.noLoss
	switch {
	case id != k.copyID:
		return errCopyIDMismatch
	case n.Damaged():
		return errDamaged
	case k.enabled && k.term == term:
		return nil // duplicate command
	case k.isSuperseded(term), term == k.highestTerm && !failpoint.Enabled(failpoint.ResumeTerm):
		return errTermSuperseded
	case n.link.loading != nil:
		return resp.ErrLoading
	case now.Before(k.promisedUntil):
		n.disconnectForPromotion(now)
		return resp.NewError(errLeaseActive.Error() + info.RetryHint(k.promisedUntil.Sub(now)))
	}
	if n.failover.state != NoFailover {
		n.endFailover()
	}
	if n.IsMaster() {
		if !n.stream.Active() {
			// Change the replication ID to rule out partial resyncs, which would miss the writes that
			// no backlog recorded.
			n.stream.Renew()
			n.stream.Activate()
		}
		// A master that restarted with all its data keeps its replication IDs, so that replicas can
		// partially resync.
		if !k.restored {
			n.stream.Shift()
		}
		n.dropReplicas(now)
		n.noConsumersSince = now
	} else {
		n.promote(now)
	}
	n.confirmRole()
	k.recovery, k.waiver = recovery{}, rescueWaiver{}
	l.term, l.backoffs = term, map[string]*backoff{}
	k.enabled, k.highestTerm, k.masterState, k.restored = true, term, l, false
	n.trackMemberAcks(now)
	k.recordPeers()
	n.stream.setRetaining(true)
	for _, m := range k.members {
		if m.ID != k.copyID {
			n.stream.retainFor(m.Copy)
		} else {
			n.stream.retention.close(m.Addr) // a fenced master is its own predecessor
		}
	}
	n.logf(Notice, "No-loss mode: active master in term %d", term)
	n.emit(TermChanged{})
	return nil
}

// applyInSyncSet executes NOLOSS SET, which installs a newly committed version of the in-sync set.
func (n *Node) applyInSyncSet(term uint64, l masterState, now time.Time) error {
	k := &n.noLoss
	switch {
	case k.term == 0 || term != k.term:
		return errNotActiveMaster
	case l.version <= k.version:
		return nil // stale version
	}
	l.lease = k.lease
	for _, m := range l.members {
		if old := k.member(m.ID); old != nil {
			m.ackProgress = old.ackProgress
		} else {
			// Drop the read lease, because the new in-sync replica has not granted it.
			l.lease = lease{}
		}
	}
	for _, m := range k.members {
		if !m.committed && !m.proposed && l.member(m.ID) == nil {
			l.members = append(l.members, m)
		}
	}
	k.version, k.minReplicas, k.ackTimeout, k.members = l.version, l.minReplicas, l.ackTimeout, l.members
	k.localReads, k.leasedReads, k.lease, k.sites = l.localReads, l.leasedReads, l.lease, l.sites
	n.trackMemberAcks(now)
	k.recordPeers()
	return nil
}

// becomeReplicaInTerm executes NOLOSS FOLLOW, which makes this server a replica of the given term's
// master.
func (n *Node) becomeReplicaInTerm(term uint64, host string, port int, now time.Time) error {
	k := &n.noLoss
	switch {
	case k.isSuperseded(term):
		return errTermSuperseded
	case k.term != 0 && k.term == term:
		return errAlreadyActiveMaster
	case k.recovery.fenced:
		k.recovery.fenced = false
	case k.enabled && k.highestTerm == term && !n.IsMaster() && strings.EqualFold(host, n.link.host) && port == n.link.port &&
		(n.link.state != LinkConnected || n.link.term == term):
		return nil // already connected or connecting to that master
	}
	if n.failover.state != NoFailover {
		n.endFailover()
	}
	n.stepDown(term)
	k.enabled, k.highestTerm, k.restored = true, term, false
	n.setMaster(host, port, now)
	n.logf(Notice, "No-loss mode: replicating from %s:%d in term %d", host, port, term)
	n.emit(TermChanged{})
	return nil
}

// isSuperseded reports whether this server has seen a term later than term.
//
// Each activation of no-loss mode uses its own range of terms (see package generation). While the mode
// is disabled, only terms of the same range are compared, because the server may have moved to another
// replica set with lower terms.
func (k *noLossMode) isSuperseded(term uint64) bool {
	return term < k.highestTerm && (k.enabled || generation.Of(term) == generation.Of(k.highestTerm))
}

// stepDown records a later term, in which this server is no longer the appointed master. Client replies
// that are waiting for replica ACKs are never sent.
func (n *Node) stepDown(term uint64) {
	k := &n.noLoss
	k.highestTerm = max(k.highestTerm, term)
	if k.term != 0 {
		n.logf(Notice, "No-loss mode: term %d has ended", k.term)
		k.masterState = masterState{}
		n.emit(Deposed{})
	}
}

// disableNoLoss executes NOLOSS OFF. A sentinel passes the latest term it knows; an operator passes
// none.
func (n *Node) disableNoLoss(term uint64, hasTerm bool) error {
	k := &n.noLoss
	if hasTerm && term < k.highestTerm {
		return errTermSuperseded
	}
	if k.enabled {
		n.logf(Notice, "No-loss mode disabled")
	}
	k.enabled, k.highestTerm, k.masterState = false, max(k.highestTerm, term), masterState{}
	k.recovery, k.waiver = recovery{}, rescueWaiver{}
	n.emit(TermChanged{})
	return nil
}

// LeaveSet disables no-loss mode on a server that is leaving its replica set. A replica also gives its
// dataset a new ID (see [Copy]), so that it no longer counts as in sync. The highest term seen is
// reset, because it would make a master with a lower term step down in the next replica set that the
// server joins.
func (n *Node) LeaveSet() {
	_ = n.disableNoLoss(0, false) // cannot fail without a term
	n.noLoss.highestTerm = 0
	if !n.IsMaster() {
		n.rotateCopyID()
	}
}

// Spoiled records that a replicated command failed, so this replica has diverged. In no-loss mode the
// replica disconnects and schedules a full sync. It also gives its dataset a new ID (see [Copy]), so
// that it no longer counts as in sync.
func (n *Node) Spoiled(now time.Time) {
	if !n.noLoss.enabled || n.IsMaster() {
		return
	}
	n.rotateCopyID()
	if n.link.state == LinkConnected {
		n.emit(CloseMaster{})
	}
	n.cancelAttempt()
	n.link.cached, n.link.downSince = false, now
	n.link.state, n.link.nextTry = LinkConnect, now.Add(divergedResyncDelay)
}

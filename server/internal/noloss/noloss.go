// Package noloss is the server side of no-loss mode (synchronous replication). Package replication decides which
// replicas must acknowledge a write. This package says what each reply must wait for, requests the ACKs that
// confirm reads, and keeps the marker file that makes a restarted server wait for a sentinel.
package noloss

import (
	"math"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/failpoint"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/platform/durable"
	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/appendonly"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/internal/admission"
	"github.com/vedette-ha/vedette/server/internal/held"
	"github.com/vedette-ha/vedette/server/loop"
)

// Host is what a [Mode] needs from the server.
type Host interface {
	HasSentinelContact() bool
	// NotifySentinels publishes a note on the hello channel.
	NotifySentinels(note string)
	// WakeReplicas has the replication stream sent at the end of the event-loop iteration.
	WakeReplicas()
	// CloseOverdue disconnects the clients whose replies have been held for too long.
	CloseOverdue()
	Allows(admission.Activity) bool
}

// Mode is a server's no-loss state. It belongs to the event loop.
type Mode struct {
	host Host
	cfg  *config.Config
	log  *zerolog.Logger
	loop *loop.Loop
	repl *replication.Node
	aof  *appendonly.File

	isMaster    bool
	alone       bool // there are no in-sync replicas, so replies are not held
	rejecting   bool // commands that access keys fail
	partitioned bool // rejecting, and no recent contact with a sentinel

	// keyReads is set if key reads have executed since barrier was last raised. Once the in-sync replicas have
	// received barrier, no other server was master during the earlier ones.
	keyReads      bool
	barrier       replication.Offset
	requestedAcks bool
	lastRead      replication.Offset // replication offset at the last read; 0 if none
	proposedAt    time.Duration      // when an in-sync set change was last requested

	marker     *durable.File
	markerPath string // file written by WriteMarker, or ""
	loaded     replPosition
	loadedAOF  bool
	durable    replication.Possession // no-loss state that the marker file records for the AOF
	settings   durabilitySettings
}

// proposalInterval is how often a request to change the in-sync set is repeated until the sentinels decide.
const proposalInterval = 100 * time.Millisecond

// maxOffset is larger than any real replication offset.
const maxOffset replication.Offset = math.MaxInt64

// New returns a disabled mode, and registers its marker file.
func New(h Host, cfg *config.Config, log *zerolog.Logger, l *loop.Loop, repl *replication.Node, aof *appendonly.File, files *durable.Set) *Mode {
	return &Mode{host: h, cfg: cfg, log: log, loop: l, repl: repl, aof: aof,
		marker: files.File(durable.FileOptions{Name: info.FileNoLossMarker, Perm: 0o644, Follow: true})}
}

// IsMaster reports whether sentinels have made this server a master in no-loss mode.
func (n *Mode) IsMaster() bool { return n.isMaster }

// Replicated reports whether, in addition, its replies wait for at least one replica.
func (n *Mode) Replicated() bool { return n.isMaster && !n.alone }

// Conditions returns why commands that access keys are refused, if they are.
func (n *Mode) Conditions() admission.State {
	switch {
	case !n.rejecting:
		return 0
	case !n.isMaster:
		return 1 << admission.NoTerm
	case n.partitioned:
		return 1 << admission.Partitioned
	}
	return 1 << admission.Unconfirmed
}

// Depose ends the master role, and calls disconnect for the clients before it recomputes the state.
func (n *Mode) Depose(disconnect func()) {
	n.isMaster = false
	disconnect()
	n.Refresh()
}

// NoteRead records a reply that depends on the whole stream so far.
func (n *Mode) NoteRead() { n.lastRead = n.repl.Stream().Offset() }

// NoteKeyRead records a reply that depends only on the keys that its command looked up.
func (n *Mode) NoteKeyRead() { n.keyReads = n.isMaster }

// RequestedAcks reports whether reads wait for a GETACK from this event-loop iteration.
func (n *Mode) RequestedAcks() bool { return n.requestedAcks }

// RequiredOffset returns the replication offset that must be durable before any reply produced so far can be
// sent. Key reads may need less.
func (n *Mode) RequiredOffset() replication.Offset {
	at := n.repl.Stream().Offset()
	if n.needsReadBarrier(at) {
		at++
	}
	return at
}

// Reached returns how far the replication stream is durable, and has been received by the in-sync replicas.
func (n *Mode) Reached() held.Point {
	safe := n.aof.Safe()
	safe.At = min(safe.At, n.ConfirmedOffset())
	return held.Point{Place: safe, Seen: n.seenOffset()}
}

// Step runs once per event-loop iteration, before output is flushed. On a master it requests the replica ACKs
// that prove it was still the master when it served reads. It also requests any pending change of the in-sync set.
func (n *Mode) Step() {
	n.requestedAcks = false
	if n.markerPath != "" {
		n.updateDurable()
	}
	if !n.isMaster {
		n.keyReads, n.barrier = false, 0
		return
	}
	n.alone = n.repl.Alone()
	if !n.host.Allows(admission.Control) {
		return // reads wait, and the in-sync set stays as it is
	}
	if n.repl.LeasedReads() && (n.keyReads && n.confirmsReads() || n.needsReadBarrier(n.repl.Stream().Offset())) {
		n.useLease()
	}
	if end := n.repl.Stream().Offset(); n.ReadBarrier() > end || n.needsReadBarrier(end) {
		// ACKs sent after the reads prove that this server was still the master. Key reads need a request even
		// if a write follows them, because its ACK waits for the disk.
		n.repl.RequestAcks()
		n.host.WakeReplicas()
		n.requestedAcks = true
	}
	if n.repl.Wishes() && n.loop.TurnMono-n.proposedAt >= proposalInterval {
		n.proposedAt = n.loop.TurnMono
		n.host.NotifySentinels("noloss")
	}
}

// Refresh recomputes n from the replication state. It also runs periodically to apply timeouts.
func (n *Mode) Refresh() {
	repl := n.repl
	if !repl.Keeping() {
		n.removeMarker()
		n.isMaster, n.rejecting = false, false
		return
	}
	n.checkSettings()
	if n.markerPath != "" { // dir or dbfilename may have changed
		_ = n.WriteMarker()
	}
	stale := repl.Stale(replication.Reads, n.loop.Now()) != replication.NotStale
	if n.isMaster = repl.Leads(); !n.isMaster {
		n.rejecting = stale
		return
	}
	n.alone = repl.Alone()
	n.setRejecting(stale)
	n.partitioned = n.rejecting && !n.host.HasSentinelContact()
	n.host.CloseOverdue()
}

// setRejecting starts or stops rejecting commands that access keys.
func (n *Mode) setRejecting(rejecting bool) {
	if rejecting != n.rejecting {
		n.rejecting = rejecting
		if rejecting {
			n.log.Warn().Msg("No-loss mode: rejecting reads and writes: " + n.repl.Obstacle(n.loop.Now()))
		} else {
			n.log.Info().Msg("No-loss mode: accepting reads and writes again")
		}
	}
}

// useLease lets this iteration's reads skip the wait for replica ACKs if the read lease granted by the
// replicas is valid. The clock is checked after the reads executed, which proves that no other server
// was master at the time.
func (n *Mode) useLease() {
	now := n.loop.Started.Add(n.loop.Mono())
	leased := n.repl.Leased(now)
	if n.repl.RenewLease(now) {
		n.host.WakeReplicas()
	}
	if leased {
		n.lastRead, n.keyReads = 0, false
	}
}

// needsReadBarrier reports whether reads at the given offset still need confirmation. An ACK for a
// later offset proves that this server was still the master when they executed.
func (n *Mode) needsReadBarrier(at replication.Offset) bool {
	return n.lastRead == at && n.confirmsReads()
}

// confirmsReads reports whether reads need proof that this server was still the master.
func (n *Mode) confirmsReads() bool {
	return n.isMaster && !n.alone && !n.repl.LocalReads() && !failpoint.Enabled(failpoint.SeenOnly)
}

// ReadBarrier returns the offset that the in-sync replicas must receive to confirm all key reads so far.
func (n *Mode) ReadBarrier() replication.Offset {
	switch {
	case !n.confirmsReads():
		n.keyReads = false
		return 0
	case n.keyReads:
		n.keyReads, n.barrier = false, n.repl.Stream().Offset()+1
	}
	return n.barrier
}

// ConfirmedOffset returns the offset acknowledged by all in-sync replicas, or maxOffset if replies do
// not wait for replicas.
func (n *Mode) ConfirmedOffset() replication.Offset {
	if !n.isMaster || n.alone {
		return maxOffset
	}
	return n.repl.Confirmed()
}

// seenOffset is like ConfirmedOffset for the offset that they have received.
func (n *Mode) seenOffset() replication.Offset {
	if !n.isMaster || n.alone {
		return maxOffset
	}
	return n.repl.Seen()
}

// AwaitsReplicas reports whether a batch that waits for await is delayed by an in-sync replica.
func (n *Mode) AwaitsReplicas(await held.Point) bool {
	return n.ConfirmedOffset() < await.At || n.seenOffset() < await.Seen
}

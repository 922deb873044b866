package cluster

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/failpoint"
	"github.com/vedette-ha/vedette/server/cluster/wire"
)

// persistState tracks writes of nodes.conf. Peers must not rely on state that a crash could undo, so
// votes, vote requests and slot claims are sent only once they are durable. Other traffic continues
// meanwhile: a slow disk does not make this node look dead, and a full disk keeps it from voting.
type persistState struct {
	dirty bool // there are unsaved changes
	// urgent is true if a packet or a client reply is waiting for nodes.conf to be saved.
	urgent    bool
	busy      bool // a rewrite of nodes.conf or an append to it is in flight
	failed    bool
	notBefore time.Time // earliest time for a non-urgent save or a retry

	// Slot changes waiting to be appended to nodes.conf.
	taken  []int        // slots migrated to this node
	opened map[int]bool // slots whose migrating or importing state was changed by CLUSTER SETSLOT

	appending []int // imported slots now being appended to nodes.conf

	// next holds the packets to send once the next save of nodes.conf completes.
	next deferredSends
	// inFlight holds the packets to send once the current save of nodes.conf completes.
	inFlight deferredSends

	saved   claim // last persisted role, epoch and slots, which packets advertise
	writing claim // role, epoch and slots being written to nodes.conf
}

// deferredSends lists the packets that are held back until nodes.conf is durable.
type deferredSends struct {
	votes        []*Node // replicas to send a vote to
	requestVotes bool    // broadcast a vote request
	announce     bool    // broadcast our configuration
}

// claim is a snapshot of the role, config epoch and slots that this node advertises.
type claim struct {
	master string // ID of our master; empty if this node is a master
	epoch  uint64
	slots  wire.Slots // slots of our shard

	// outdated holds the slots lost to another master whose local keys must be deleted. It is persisted
	// but not advertised.
	outdated wire.Slots
	// decisionEpoch is the epoch in which the sentinels were asked to commit a slot migration; see
	// AskLog. It is persisted but not advertised.
	decisionEpoch uint64
}

func (s *State) claim() (c claim) {
	master := s.self.shardMaster()
	if master != s.self {
		c.master = master.ID
	}
	c.epoch, c.slots, c.outdated, c.decisionEpoch = master.ConfigEpoch, s.withoutDisowned(master.claims), s.slots.outdated, s.authority.decisionEpoch
	return c
}

// Saving reports whether any changes have not yet been written to nodes.conf.
func (s *State) Saving() bool { return s.persist.dirty || s.persist.busy }

// saveRetryDelay is the delay after a failed write of nodes.conf.
const saveRetryDelay = time.Second

// minSaveInterval rate-limits non-urgent saves, so that resharding does not rewrite the file for every
// slot.
const minSaveInterval = 100 * time.Millisecond

func (s *State) save() {
	f := &s.persist
	if f.busy || s.now.Before(f.notBefore) && (f.failed || !f.urgent) {
		return
	}
	f.dirty, f.urgent, f.busy, f.taken = false, false, true, nil
	clear(f.opened)
	f.notBefore = s.now.Add(minSaveInterval)
	f.inFlight, f.next = f.next, deferredSends{}
	f.writing = s.claim()
	s.emit(Save{Text: s.File()})
}

// Saved must be called with the result of each Save. On success it sends the deferred packets.
func (s *State) Saved(err error, now time.Time) {
	s.now = now
	f := &s.persist
	done := f.inFlight
	f.busy, f.inFlight = false, deferredSends{}
	if err != nil {
		if !f.failed {
			s.warnf("Cannot write the cluster config file: %s. This node cannot take part in elections until the write succeeds", err)
		}
		f.dirty, f.failed, f.notBefore = true, true, now.Add(saveRetryDelay)
		f.next.announce = f.next.announce || done.announce
		return
	}
	stepsDown := f.saved.master == "" && f.writing.master != "" && f.saved.slots != (wire.Slots{})
	if stepsDown && !failpoint.Enabled(failpoint.QuietSuccessor) {
		s.announceNewMaster()
	}
	newRole := f.saved.master != f.writing.master
	f.failed, f.saved = false, f.writing
	for _, n := range done.votes {
		s.send(n.outbound, s.packet(wire.AuthAck))
	}
	if done.requestVotes {
		s.requestVotes()
	}
	if done.announce {
		s.broadcastPong(newRole)
	}
}

// announceNewMaster broadcasts an UPDATE with the new owner of our slots before any packet shows us as
// a replica. Otherwise a node that has not heard from the new master would see the slots as unassigned.
func (s *State) announceNewMaster() {
	writing := &s.persist.writing
	p := s.packet(wire.Update)
	p.Claim = &wire.Claim{Owner: writing.master, ConfigEpoch: writing.epoch, Slots: writing.slots}
	others := func(n *Node) bool { return n.ID != writing.master }
	s.broadcast(p, others)
	s.broadcastInbound(p, others)
}

// Hurry makes the next save bypass the rate limit, because a caller is waiting for it. It does nothing
// if the save in flight already covers all changes.
func (s *State) Hurry() { s.persist.urgent = s.persist.dirty }

// SaveAgain schedules a save although nothing has changed, because nodes.conf is no longer on disk.
func (s *State) SaveAgain() { s.persist.dirty = true }

// saveAndAnnounce schedules an urgent save, followed by a broadcast of this node's configuration.
func (s *State) saveAndAnnounce() {
	s.persist.dirty, s.persist.urgent, s.persist.next.announce = true, true, true
}

// persistImportedSlot persists and announces ownership of a slot after a key-by-key migration. If our
// epoch is already durable, it avoids an fsync per slot by appending a line, which survives a process
// crash. With Config.SyncMoves it always does a full save.
func (s *State) persistImportedSlot(slot int) {
	f := &s.persist
	if s.conf.SyncMoves || f.failed || f.saved.master != "" || f.saved.epoch != s.self.ConfigEpoch {
		s.saveAndAnnounce()
		return
	}
	f.taken = append(f.taken, slot)
	// The line in nodes.conf that records ownership of the slot also clears its importing state, so no
	// separate line is needed.
	delete(f.opened, slot)
}

// persistOpenSlot persists a change of a slot's migrating or importing state, which the node needs to
// locate keys after a restart. Like persistImportedSlot, it normally appends a line. A full save is
// also needed if the file still marks the slot's keys for deletion.
func (s *State) persistOpenSlot(slot int) {
	s.changedSlot(slot)
	f := &s.persist
	if s.conf.SyncMoves || f.failed || f.saved.outdated.Has(slot) {
		s.Hurry()
		return
	}
	if f.opened == nil {
		f.opened = map[int]bool{}
	}
	f.opened[slot] = true
}

// appendChanges asks the event loop to append two kinds of change to nodes.conf: imported slots that
// this node still owns, and changed migrating and importing states.
func (s *State) appendChanges() {
	f := &s.persist
	f.appending = slices.DeleteFunc(f.taken, func(slot int) bool { return s.slots.owner[slot] != s.self })
	var text []byte
	if len(f.appending) > 0 {
		text = append(text, takenSlotsPrefix+FormatSlots(f.appending)+"\n"...)
	}
	for slot := range f.opened {
		text = append(s.appendOpenSlot(append(text, openSlotPrefix...), slot), '\n')
	}
	clear(f.opened)
	if f.taken = nil; len(text) > 0 {
		f.busy = true
		s.emit(Note{Text: text})
	}
}

// Noted must be called with the result of each append to nodes.conf that a [Note] action requested.
func (s *State) Noted(err error, now time.Time) {
	s.now = now
	f := &s.persist
	appended := f.appending
	f.busy, f.appending = false, nil
	if err != nil {
		// The failed append may have left a partial line in nodes.conf, so rewrite the whole file.
		f.dirty, f.urgent = true, true
		return
	}
	for _, slot := range appended {
		if s.slots.owner[slot] == s.self {
			f.saved.slots.Add(slot)
			f.writing.slots.Add(slot)
		}
	}
	s.broadcastPong(false)
}

// Keeps reports whether nodes.conf records this node as the owner of slot in its current config epoch.
func (s *State) Keeps(slot int) bool {
	saved := &s.persist.saved
	return saved.master == "" && saved.epoch == s.self.ConfigEpoch && saved.slots.Has(slot)
}

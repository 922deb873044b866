package cluster

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/failpoint"
	"github.com/vedette-ha/vedette/server/cluster/wire"
)

// saving is what has to do with nodes.conf. Others must not rely on what a crash could undo:
// a vote, a request for votes and a claim to slots leave when they are on disk. Everything
// else goes on meanwhile, so a slow disk does not make this server look dead, and a full one
// means no vote.
type saving struct {
	due    bool // the file no longer says what we know
	urgent bool // somebody waits for it
	busy   bool // the loop is writing it
	failed bool
	after  time.Time // when the next try may begin, if this is not urgent or the last one failed

	// What the end of the file is to say.
	taken  []int        // slots that have moved here
	opened map[int]bool // slots that were opened or closed by hand

	noted []int // of taken, what is being written there

	next promises // what the next file makes safe
	now  promises // what the one that is being written makes safe

	shown claim // what the last file says of us, and we to others
	made  claim // what the one that is being written says
}

// promises are packets that wait for the disk.
type promises struct {
	votes   []*Node // for these
	request bool    // ask for votes
	tell    bool    // tell everybody about us
}

// claim is what our packets say of our role.
type claim struct {
	master string // empty: we are one
	epoch  uint64
	slots  wire.Slots // ours, or our master's

	outdated wire.Slots // no packet has them
	asked    uint64     // nor this: see AskLog
}

func (s *State) claim() (c claim) {
	leader := s.self.leader()
	if leader != s.self {
		c.master = leader.ID
	}
	c.epoch, c.slots, c.outdated, c.asked = leader.ConfigEpoch, s.claimedBy(leader.claims), s.slots.outdated, s.authority.asked
	return c
}

// Saving tells whether the file does not say yet what we know.
func (s *State) Saving() bool { return s.saving.due || s.saving.busy }

// retrySave is the pause after a disk refused nodes.conf.
const retrySave = time.Second

// savePause keeps a move of thousands of slots from writing the file for each of them.
const savePause = 100 * time.Millisecond

func (s *State) save() {
	f := &s.saving
	if f.busy || s.now.Before(f.after) && (f.failed || !f.urgent) {
		return
	}
	f.due, f.urgent, f.busy, f.taken = false, false, true, nil
	clear(f.opened)
	f.after = s.now.Add(savePause)
	f.now, f.next = f.next, promises{}
	f.made = s.claim()
	s.do(Save{Text: s.File()})
}

// Saved must be called when the text of a Save is on disk, or could not be written.
func (s *State) Saved(err error, now time.Time) {
	s.now = now
	f := &s.saving
	done := f.now
	f.busy, f.now = false, promises{}
	if err != nil {
		if !f.failed {
			s.warnf("Cannot write the cluster config file: %s. This node takes part in no election until it can", err)
		}
		f.due, f.failed, f.after = true, true, now.Add(retrySave)
		f.next.tell = f.next.tell || done.tell
		return
	}
	stepsDown := f.shown.master == "" && f.made.master != "" && f.shown.slots != (wire.Slots{})
	if stepsDown && !failpoint.Made(failpoint.QuietSuccessor) {
		s.nameHeir()
	}
	newRole := f.shown.master != f.made.master
	f.failed, f.shown = false, f.made
	for _, n := range done.votes {
		s.send(n.to, s.packet(wire.AuthAck))
	}
	if done.request {
		s.requestVotes()
	}
	if done.tell {
		s.tellAll(newRole)
	}
}

// nameHeir tells all others who has our slots now, before any packet says that we are a replica. The
// slots would have no owner for a node that has not heard of the new one yet.
func (s *State) nameHeir() {
	made := &s.saving.made
	p := s.packet(wire.Update)
	p.Claim = &wire.Claim{Owner: made.master, ConfigEpoch: made.epoch, Slots: made.slots}
	others := func(n *Node) bool { return n.ID != made.master }
	s.broadcast(p, others)
	s.broadcastBack(p, others)
}

// Hurry has the file written as soon as it can be: somebody waits for that. What is being written already
// is enough if nothing has changed since.
func (s *State) Hurry() { s.saving.urgent = s.saving.due }

// tell makes what we claim known to everybody, once it is on disk.
func (s *State) tell() { s.saving.due, s.saving.urgent, s.saving.next.tell = true, true, true }

// take makes known that a slot has moved here, key by key. A move of many slots must not wait for the disk at
// each of them: our epoch is there already, so a note is enough for our claim to outlive this process.
// Who wants the keys themselves on disk before an answer gets that for the slot, too.
func (s *State) take(slot int) {
	f := &s.saving
	if s.conf.SyncMoves || f.failed || f.shown.master != "" || f.shown.epoch != s.self.ConfigEpoch {
		s.tell()
		return
	}
	f.taken = append(f.taken, slot)
	delete(f.opened, slot) // that closes it
}

// opened makes known that a slot was opened or closed by hand: from now on keys move, and after a restart
// this server must still know where they are. It waits for the disk as take does, or if the file says that
// what is in the slot is to be deleted.
func (s *State) opened(slot int) {
	s.changedSlot(slot)
	f := &s.saving
	if s.conf.SyncMoves || f.failed || f.shown.outdated.Has(slot) {
		s.Hurry()
		return
	}
	if f.opened == nil {
		f.opened = map[int]bool{}
	}
	f.opened[slot] = true
}

// note writes the slots that have moved here, and are still ours, and those that are open now, or no longer,
// to the end of nodes.conf.
func (s *State) note() {
	f := &s.saving
	f.noted = slices.DeleteFunc(f.taken, func(slot int) bool { return s.slots.owner[slot] != s.self })
	var text []byte
	if len(f.noted) > 0 {
		text = append(text, takenLine+FormatSlots(f.noted)+"\n"...)
	}
	for slot := range f.opened {
		text = append(s.appendOpenSlot(append(text, openLine...), slot), '\n')
	}
	clear(f.opened)
	if f.taken = nil; len(text) > 0 {
		f.busy = true
		s.do(Note{Text: text})
	}
}

// Noted must be called when the text of a Note was written, or could not be.
func (s *State) Noted(err error, now time.Time) {
	s.now = now
	f := &s.saving
	noted := f.noted
	f.busy, f.noted = false, nil
	if err != nil {
		f.due, f.urgent = true, true // a whole file has no half a line at its end
		return
	}
	for _, slot := range noted {
		if s.slots.owner[slot] == s.self {
			f.shown.slots.Add(slot)
			f.made.slots.Add(slot)
		}
	}
	s.tellAll(false)
}

// Keeps tells whether nodes.conf says that a slot is ours, with our present epoch.
func (s *State) Keeps(slot int) bool {
	shown := &s.saving.shown
	return shown.master == "" && shown.epoch == s.self.ConfigEpoch && shown.slots.Has(slot)
}

package quorum

import (
	"bytes"
	"maps"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/sentinel/internal/peers"
	"github.com/vedette-ha/vedette/sentinel/internal/raftnode"
	"github.com/vedette-ha/vedette/sentinel/internal/raftstore"
)

// saver keeps the store's copy of the replicated state current, without delaying failovers. It is safe for
// concurrent use.
type saver struct {
	local *raftstore.Local
	raft  *raftServer
	peers *peers.Table
	log   zerolog.Logger

	mu sync.Mutex // guards the fields below; never held during I/O
	// lastDecision is the Raft index of the last committed command as of the previous tick, and is used
	// to detect an idle log. Commands that only record replication offsets (failover.Progress) do not
	// count.
	lastDecision uint64
	savedState   *raftnode.State // state machine from which meta.Local was last saved
	savedIndex   uint64          // applied index of savedState when it was saved
	// savedEpochSum is the sum of all masters' config epochs at the last save. A different sum means
	// that a master's address has changed.
	savedEpochSum uint64
	nextSave      time.Time // earliest time of the next save
}

// progressSaveDelay is how long the Raft log must be idle before the state is saved locally, if only
// replication offsets (failover.Progress) have changed. Offset updates stop when a master dies, so
// saving as soon as they stop would compete with the failover for the disk.
const progressSaveDelay = time.Minute

// due reports whether to save the local copy of the state now. A new master address is saved
// as soon as no other failover needs the disk; other changes wait until the write is unlikely to delay a
// commit. Saving is expensive with 1,000 masters, so it is limited to a 10% duty cycle.
func (s *saver) due(state *raftnode.State) bool {
	switched, failingOver := state.EpochSum(), s.raft.failingOver()
	decision, progressAt := s.raft.activity.last()
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Now().Before(s.nextSave) {
		return false
	}
	idle := s.lastDecision == decision && !failingOver
	s.lastDecision = decision
	onlyProgress := s.savedState == state && decision <= s.savedIndex && time.Since(progressAt) < progressSaveDelay &&
		maps.Equal(s.peers.Addrs(), s.local.Meta().Peers)
	return s.savedEpochSum != switched && !failingOver || idle && !onlyProgress
}

// saveSwitches calls save if a master's address has changed since the last save.
func (s *saver) saveSwitches() {
	_, state := s.raft.current()
	s.mu.Lock()
	due := state != nil && state.Released() && state.EpochSum() != s.savedEpochSum
	s.mu.Unlock()
	if due {
		s.save()
	}
}

// After the local state is saved, the next save waits saveDelayFactor times as long as that save took,
// up to maxSaveDelay. The cap keeps a single disk stall from delaying the save of a new master address
// for long.
const (
	saveDelayFactor = 9
	maxSaveDelay    = 2 * time.Second
)

// save persists a copy of the replicated state and the peer addresses if they changed. The
// sentinel serves this copy if it restarts without a quorum.
func (s *saver) save() {
	if !s.local.Lock() {
		return
	}
	defer s.local.Unlock()
	s.saveLocked()
}

// saveLocked is save for callers that hold the store lock.
func (s *saver) saveLocked() {
	start := time.Now()
	_, state := s.raft.current()
	var index, switched uint64
	due := state != nil && state.Released()
	if due {
		index, switched = state.Index(), state.EpochSum()
	}
	s.mu.Lock()
	due = due && (s.savedState != state || s.savedIndex != index || s.savedEpochSum != switched)
	s.mu.Unlock()
	meta, addrs := s.local.Meta(), s.peers.Addrs()
	local := meta.Local
	if due {
		agreed := state.Clone()
		b, err := agreed.Snapshot()
		if err != nil {
			s.log.Error().Err(err).Msg("cannot encode the replicated state")
			return
		}
		s.local.SetState(agreed)
		local = b
	}
	if !bytes.Equal(local, meta.Local) || !maps.Equal(addrs, meta.Peers) {
		err := s.local.Update(func(m *raftstore.Meta) error { m.Local, m.Peers = local, addrs; return nil })
		if err != nil {
			// Log at debug level only, because the event loop already reports faults of the Raft store.
			s.log.Debug().Err(err).Msg("cannot save the replicated state")
			return
		}
	}
	if due {
		s.mu.Lock()
		s.savedState, s.savedIndex, s.savedEpochSum = state, index, switched
		s.nextSave = time.Now().Add(min(saveDelayFactor*time.Since(start), maxSaveDelay))
		s.mu.Unlock()
	}
}

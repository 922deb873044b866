package server

import (
	"github.com/vedette-ha/vedette/internal/fairshare"
	"github.com/vedette-ha/vedette/server/command"
)

// With fair-client-limits, the server names the client that fills maxmemory. It reads the size of the dataset before
// each command anyway, and charges the difference from the previous reading to the client that has written since.

const (
	// minRecordedGrowth is how many bytes a session adds or frees before they are entered in the ledger.
	minRecordedGrowth = 4 << 10
	// While keys are evicted, a client is named if it has added 1/evictorDivisor of maxmemory.
	evictorDivisor = 8
)

// datasetGrowth attributes changes in the size of the dataset to clients.
type datasetGrowth struct {
	ledger  fairshare.Ledger
	size    int64            // at the latest reading
	writer  *session         // has written since then, or nil
	cmd     *command.Command // of writer
	evicted uint64           // number of evicted keys at the latest reading

	evictedAtTend uint64
}

// datasetSize returns the bytes that keys and indexes use, and charges the latest writer.
func (s *Server) datasetSize() int64 {
	g, size := &s.buffers.growth, s.space.Used()+s.indexes.Memory()
	if c := g.writer; c != nil {
		c.share.grown += size - g.size
		c.share.grownBy = g.cmd
		g.writer = nil
		if c.closed || max(c.share.grown, -c.share.grown) >= minRecordedGrowth {
			c.recordGrowth()
		}
	}
	g.size, g.evicted = size, s.stats.Evicted
	return size
}

// beginWrite is called before a command runs. It excludes the evictions that have made room for it, and returns the
// number of changes so far.
func (s *Server) beginWrite() (changes int) {
	if s.buffers.growth.evicted != s.stats.Evicted && s.sharesDataset() {
		s.datasetSize()
	}
	return s.snap.Changes
}

// noteWrite is called after a command of c, with the result of beginWrite.
func (c *session) noteWrite(cmd *command.Command, changes int) {
	if s := c.srv; s.snap.Changes > changes && s.sharesDataset() && c.class != classMaster {
		s.buffers.growth.writer, s.buffers.growth.cmd = c, cmd
	}
}

func (c *session) recordGrowth() {
	if c.share.grown != 0 {
		c.srv.buffers.growth.ledger.Add(c.usage(0).Client, c.share.grownBy.Full, c.share.grown)
		c.share.grown = 0
	}
}

// tendGrowth runs once a second. It names the client that has added most, if writes are about to fail, or if keys are
// evicted for it.
func (s *Server) tendGrowth() {
	g := &s.buffers.growth
	evicting := s.stats.Evicted > g.evictedAtTend
	g.evictedAtTend = s.stats.Evicted
	if !s.sharesDataset() || s.isReplica() {
		g.ledger, g.writer = fairshare.Ledger{}, nil
		return
	}
	full := s.memoryBesideBudget() >= s.maxMemory()-s.maxMemory()/freeDivisor && !s.canEvict()
	if full || evicting {
		top := g.ledger.Top()
		if top.Amount > 0 && (full || top.Amount >= s.maxMemory()/evictorDivisor) {
			s.signals.ClientData(top.Client, top.Conn, top.Amount, !full)
		}
	}
	if !s.evictor.OutOfMemory() { // otherwise no client can add anything, and the culprit would be forgotten
		g.ledger.Decay()
	}
}

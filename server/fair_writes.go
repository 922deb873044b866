package server

import (
	"math"
	"strings"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/human"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/internal/clients"
	"github.com/vedette-ha/vedette/server/script"
)

// With fair-client-limits, one write may neither use up maxmemory nor evict most keys. admitWrite has the rule. Its
// callers know the size of a write before it changes anything.

const (
	// A write leaves 1/freeDivisor of the free memory to other clients, and may evict 1/evictedDivisor of maxmemory.
	freeDivisor, evictedDivisor = 10, 4
	writeTooLarge               = "OOM command not allowed: the write is too large for 'maxmemory'"
)

// maxMemory returns maxmemory in bytes, or 0.
func (s *Server) maxMemory() int64 { return int64(min(s.cfg.MaxMemory, math.MaxInt64/4)) }

// sharesDataset reports whether the dataset has a limit that clients share fairly.
func (s *Server) sharesDataset() bool { return s.cfg.FairClientLimits && s.cfg.MaxMemory > 0 }

// canEvict reports whether maxmemory-policy applies to any key.
func (s *Server) canEvict() bool {
	policy := s.cfg.MaxMemoryPolicy
	return policy != config.NoEviction && (strings.HasPrefix(policy.String(), "allkeys") || s.space.Stats().Volatile > 0)
}

// admitWrite returns an error if c may not add size bytes to the dataset. lenient is set if a refusal would leave a
// transaction or script incomplete, or if the script may exceed maxmemory.
func (c *session) admitWrite(size int64, lenient bool) error {
	s := c.srv
	if size < minLargeSize || !s.sharesDataset() || c.replaysWrites() || s.isReplica() || s.loads.Active() {
		return nil
	}
	free := max(s.maxMemory()-s.memoryBesideBudget(), 0)
	room := max(free-free/freeDivisor, minLargeSize-1)
	if lenient || s.canEvict() {
		room = max(room, s.maxMemory()/evictedDivisor)
	}
	if size <= room {
		return nil
	}
	s.signals.ClientWrite(c.asCulprit(), size, room)
	return resp.Errorf("%s: it needs %s, and one write may add %s now", writeTooLarge, human.Size(size), human.Size(room))
}

// admitGrowth implements command.Options.AdmitGrowth for the running command.
func (s *Server) admitGrowth(size int64) error {
	if run := &s.scripts.run; run.client != nil {
		return run.client.admitWrite(size, run.wroteBefore || run.client.inExec || run.flags&script.AllowOOM != 0)
	}
	if s.running == nil {
		return nil
	}
	return s.running.admitWrite(size, s.running.inExec)
}

// admitScriptArguments applies admitWrite to a command that the running script calls.
func (s *Server) admitScriptArguments(cmd *command.Command, args [][]byte) error {
	if !s.sharesDataset() || !cmd.Has(command.DenyOOM) {
		return nil
	}
	s.scripts.run.wroteBefore = s.scripts.run.wrote
	return s.admitGrowth(int64(argumentBytes(args)))
}

// makeRoomFor evicts keys before a large command or one in a transaction. A write must fit itself.
func (c *session) makeRoomFor(cmd *command.Command, flags command.Flags) error {
	s, size := c.srv, int64(0)
	if flags&command.DenyOOM != 0 && s.hasBudget() && !c.replaysWrites() {
		size = int64(len(c.ctx.Given))
		if c.multi != nil && cmd.Name == "EXEC" {
			size = int64(c.multi.bytes)
		}
	}
	err := c.admitWrite(size, false)
	if err != nil {
		return err
	}
	if c.share.charge.Pool == clients.Evictable {
		s.buffers.incoming = size
	}
	s.evictor.MakeRoom()
	s.buffers.incoming = 0
	return nil
}

// isWriteTooLarge reports whether err is from admitWrite, which has recorded its own signal.
func isWriteTooLarge(err error) bool { return strings.HasPrefix(err.Error(), writeTooLarge) }

package server

import (
	"math"

	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/memory"
)

// measureMemory sums the memory counters. It does not iterate over sessions or keys.
func (s *Server) measureMemory() *memory.Use {
	// These buffers do not count toward maxmemory, because eviction cannot free them.
	aof, links := int64(s.aof.Buffered()), int64(0)
	if s.cluster != nil {
		links = s.cluster.Unsent()
	}
	m := memory.Measure(s.space, s.usedMemory()+aof+links)
	m.AOF, m.ClusterLinks, m.Cgroup = aof, links, s.collector.MemoryLimit()
	s.stats.PeakMemory = max(s.stats.PeakMemory, uint64(m.Used))
	m.Peak, m.NotCounted, m.Stream = int64(s.stats.PeakMemory), s.notCounted()+aof+links, s.repl.Stream().Memory()
	m.Replicas, m.Backlog = s.replicationMemory()
	m.Clients, m.Sessions = s.buffers.Clients(), s.sessions.Len()
	m.ReplicaBuffers = s.buffers.Replicas() / int64(max(len(s.repl.Consumers()), 1))
	m.Lua, m.Indexes, m.LazyFreedBefore = s.code.Engine.Memory(), s.indexes.Memory(), s.stats.LazyFreedBefore
	return m
}

// usedMemory returns the bytes used by data, session buffers, the replication backlog and process
// overhead. The counters are maintained incrementally, so it is cheap enough to call for every command.
func (s *Server) usedMemory() int64 {
	return s.space.Used() + s.buffers.Total() + s.tracker.Memory() + s.repl.Stream().Memory() + s.code.Memory() + s.indexes.Memory() +
		s.proxies.TableMemory() + s.pubsub.history.Memory() + memory.Startup
}

// footprint returns the keyspace statistics, including search index memory, for GC tuning.
func (s *Server) footprint() keyspace.Stats {
	st := s.space.Stats()
	mapped, heap := s.indexes.Footprint()
	st.ChunkBytes, st.ObjectBytes = st.ChunkBytes+mapped, st.ObjectBytes+heap
	return st
}

// notCounted returns the part of usedMemory that is exempt from maxmemory: pending replica output, which
// evicting keys would only increase, and the receipts and messages kept for proxies, which have their own limits.
// So has the memory of clients, with fair-client-limits.
func (s *Server) notCounted() int64 {
	if s.hasBudget() {
		return s.usedMemory() - s.memoryBesideBudget()
	}
	return s.buffers.Replicas() + max(s.repl.Stream().Memory()-s.repl.Stream().Size(), 0) + s.proxies.ReceiptMemory() + s.pubsub.history.Memory()
}

// memoryBesideBudget returns the part of usedMemory that counts toward maxmemory while clients have a budget.
func (s *Server) memoryBesideBudget() int64 {
	backlog := min(s.repl.Stream().Memory(), s.repl.Stream().Size())
	return s.datasetSize() + s.buffers.Exempt() + backlog + s.code.Memory() + memory.Startup
}

// replicationMemory returns the bytes used by replica sessions and by the backlog. If there are
// replicas, backlog memory beyond repl-backlog-size is attributed to them.
func (s *Server) replicationMemory() (replicas, backlog int64) {
	stream := s.repl.Stream()
	beyond := stream.Memory() - stream.Size()
	if beyond <= 0 || len(s.repl.Consumers()) == 0 {
		return s.buffers.Replicas(), stream.Memory()
	}
	return s.buffers.Replicas() + beyond, stream.Size()
}

// sampleMemory updates the peak reported by INFO memory.
func (s *Server) sampleMemory() {
	s.code.Engine.Settle()
	s.measureMemory()
}

// memoryOver returns the number of bytes in use above maxmemory.
func (s *Server) memoryOver() int64 {
	limit := int64(min(s.cfg.MaxMemory, math.MaxInt64))
	if s.hasBudget() {
		return max(s.memoryBesideBudget()+s.buffers.incoming-limit, 0)
	}
	return max(s.usedMemory()-s.notCounted()-limit, 0)
}

// valueLimit implements command.Options.ValueLimit: maxmemory, less what eviction cannot free.
func (s *Server) valueLimit() int64 {
	fixed := memory.Startup + s.code.Memory() + min(s.repl.Stream().Memory(), s.repl.Stream().Size())
	return int64(min(s.cfg.MaxMemory, math.MaxInt64)) - fixed
}

package server

import (
	"fmt"

	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/memory"
	"github.com/vedette-ha/vedette/server/process"
)

// measureMemory sums the memory counters. It does not iterate over sessions or keys.
func (s *Server) measureMemory() *memory.Use {
	// These buffers do not count toward maxmemory, because eviction cannot free them.
	aof, links := int64(s.aof.Buffered()), int64(0)
	if s.cluster != nil {
		links = s.cluster.Unsent()
	}
	m := memory.Measure(s.space, s.usedMemory()+aof+links)
	m.AOF, m.ClusterLinks = aof, links
	s.stats.peakMemory = max(s.stats.peakMemory, uint64(m.Used))
	m.Peak, m.NotCounted, m.Stream = int64(s.stats.peakMemory), s.notCounted()+aof+links, s.repl.Stream().Memory()
	m.Replicas, m.Backlog = s.replicationMemory()
	m.Clients, m.Sessions = s.buffers.clients, s.sessions.Len()
	m.ReplicaBuffers = s.buffers.replicas / int64(max(len(s.repl.Consumers()), 1))
	m.Lua, m.Indexes, m.LazyFreedBefore = s.code.Engine.Memory(), s.indexes.Memory(), s.stats.lazyFreedBefore
	return m
}

// usedMemory returns the bytes used by data, session buffers, the replication backlog and process
// overhead. The counters are maintained incrementally, so it is cheap enough to call for every command.
func (s *Server) usedMemory() int64 {
	return s.space.Used() + s.buffers.total() + s.caches.keys.Memory() + s.repl.Stream().Memory() + s.code.Memory() + s.indexes.Memory() +
		s.proxies.TableMemory() + memory.Startup
}

// footprint returns the keyspace statistics, including search index memory, for GC tuning.
func (s *Server) footprint() keyspace.Stats {
	st := s.space.Stats()
	mapped, heap := s.indexes.Footprint()
	st.ChunkBytes, st.ObjectBytes = st.ChunkBytes+mapped, st.ObjectBytes+heap
	return st
}

// notCounted returns the part of usedMemory that is exempt from maxmemory: pending replica output, which
// evicting keys would only increase, and the receipts of proxy sessions, which have their own limit.
func (s *Server) notCounted() int64 {
	return s.buffers.replicas + max(s.repl.Stream().Memory()-s.repl.Stream().Size(), 0) + s.proxies.ReceiptMemory()
}

// replicationMemory returns the bytes used by replica sessions and by the backlog. If there are
// replicas, backlog memory beyond repl-backlog-size is attributed to them.
func (s *Server) replicationMemory() (replicas, backlog int64) {
	stream := s.repl.Stream()
	beyond := stream.Memory() - stream.Size()
	if beyond <= 0 || len(s.repl.Consumers()) == 0 {
		return s.buffers.replicas, stream.Memory()
	}
	return s.buffers.replicas + beyond, stream.Size()
}

// sampleMemory updates the peak reported by INFO memory.
func (s *Server) sampleMemory() {
	s.code.Engine.Settle()
	s.measureMemory()
}

func (s *Server) infoMemory(b []byte) []byte { return s.measureMemory().AppendInfo(b, s.cfg) }

func (s *Server) infoCPU(b []byte) []byte {
	for _, u := range []struct {
		name string
		of   process.Usage
	}{{"", process.Own()}, {"_children", process.Children()}, {"_main_thread", process.Thread()}} {
		b = fmt.Appendf(b, "used_cpu_sys%s:%.6f\r\n", u.name, u.of.System.Seconds())
		b = fmt.Appendf(b, "used_cpu_user%s:%.6f\r\n", u.name, u.of.User.Seconds())
	}
	return s.infoThreads(b)
}

package server

import (
	"fmt"

	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/memory"
	"github.com/vedette-ha/vedette/server/process"
)

// measureMemory adds up the known parts. It walks neither sessions nor keys.
func (s *Server) measureMemory() *memory.Use {
	aof, links := int64(s.aof.Buffered()), int64(0) // no eviction frees these, so maxmemory leaves them out
	if s.cluster != nil {
		links = s.cluster.Unsent()
	}
	m := memory.Measure(s.space, s.usedMemory()+aof+links)
	m.AOF, m.ClusterLinks = aof, links
	s.stats.peakMemory = max(s.stats.peakMemory, uint64(m.Used))
	m.Peak, m.NotCounted, m.Stream = int64(s.stats.peakMemory), s.notCounted()+aof+links, s.repl.Stream().Memory()
	m.Replicas, m.Backlog = s.replicationMemory()
	m.Clients, m.Sessions = s.buffers.clients, s.sessions.Len()
	m.ReplicaBuffers = s.buffers.replicas / int64(max(len(s.repl.Replicas()), 1))
	m.Lua, m.Indexes, m.LazyFreedBefore = s.code.Engine.Memory(), s.indexes.Memory(), s.stats.lazyFreedBefore
	return m
}

// usedMemory returns how many bytes are in use: data, sessions' buffers, replication
// history, and the process itself. All is counted as it changes, so the call is cheap
// enough for every command.
func (s *Server) usedMemory() int64 {
	return s.space.Used() + s.buffers.total() + s.caches.keys.Memory() + s.repl.Stream().Memory() + s.code.Memory() + s.indexes.Memory() + memory.Startup
}

// footprint returns the statistics of the keyspace, plus the memory of search indexes, for the garbage collector.
func (s *Server) footprint() keyspace.Stats {
	st := s.space.Stats()
	mapped, heap := s.indexes.Footprint()
	st.ChunkBytes, st.ObjectBytes = st.ChunkBytes+mapped, st.ObjectBytes+heap
	return st
}

// notCounted is the part of usedMemory that maxmemory does not limit: what replicas
// have yet to read. Evicting keys would add to it, not free any of it.
func (s *Server) notCounted() int64 {
	return s.buffers.replicas + max(s.repl.Stream().Memory()-s.repl.Stream().Size(), 0)
}

// replicationMemory is what the sessions of replicas and the replication history take.
// What is kept beyond repl-backlog-size is there for replicas, if there are any.
func (s *Server) replicationMemory() (replicas, backlog int64) {
	stream := s.repl.Stream()
	beyond := stream.Memory() - stream.Size()
	if beyond <= 0 || len(s.repl.Replicas()) == 0 {
		return s.buffers.replicas, stream.Memory()
	}
	return s.buffers.replicas + beyond, stream.Size()
}

// sampleMemory notes the peak for INFO memory.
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

package server

import (
	"fmt"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/process"
)

// memoryUse is where the process's memory is, in bytes.
type memoryUse struct {
	used     int64 // what counts for maxmemory: data, sessions' buffers, replication history
	dataset  int64
	overhead int64 // used that is not keys and values
	heap     process.Heap
	chunks   int64 // mapped for the data set outside the heap
	rss      int64
	keyspace keyspace.Stats
}

// allocated, active and resident are the figures that Redis has from its allocator:
// what is in use, with what is lost between, with what is held in reserve.
func (m *memoryUse) allocated() int64 {
	return m.keyspace.CellBytes + m.keyspace.TableBytes + m.heap.Objects
}
func (m *memoryUse) active() int64   { return max(m.chunks+m.heap.Spans, m.allocated()) }
func (m *memoryUse) resident() int64 { return max(min(m.chunks+m.heap.Held, m.rss), m.active()) }

// measureMemory adds up the known parts. It walks the sessions, not the keys.
func (s *Server) measureMemory() memoryUse {
	ks := s.space.Stats()
	m := memoryUse{dataset: ks.CellBytes + ks.BigBytes + ks.ObjectBytes, rss: process.Resident(), keyspace: ks}
	m.used = s.usedMemory()
	m.chunks = ks.ChunkBytes + ks.TableBytes
	m.heap = process.MeasureHeap()
	m.overhead = m.used - m.dataset
	return m
}

// startupBytes stands for the process itself in used_memory: code tables, the
// command table, the loop's buffers.
const startupBytes = 900 << 10

// usedMemory returns how many bytes are in use: data, sessions' buffers, replication
// history, and the process itself. All is counted as it changes, so the call is cheap
// enough for every command.
func (s *Server) usedMemory() int64 {
	return s.space.Used() + s.buffers.total() + s.caches.keys.Memory() + s.repl.Stream().Memory() + s.code.Memory() + s.indexes.Memory() + startupBytes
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
	s.stats.peakMemory = max(s.stats.peakMemory, uint64(s.measureMemory().used))
}

func (s *Server) infoMemory(b []byte) []byte {
	m := s.measureMemory()
	s.stats.peakMemory = max(s.stats.peakMemory, uint64(m.used))
	ks, total := m.keyspace, process.Installed()
	ratio := func(a, b int64) string { return fmt.Sprintf("%.2f", float64(a)/float64(max(b, 1))) }
	percent := func(a, b int64) string { return fmt.Sprintf("%.2f%%", float64(a)*100/float64(max(b, 1))) }
	peak := int64(s.stats.peakMemory)
	replicas, backlog := s.replicationMemory()
	allocated, active, resident := m.allocated(), m.active(), m.resident()
	lua := s.code.Engine.Memory()
	return info.Append(b,
		"used_memory", m.used, "used_memory_human", human(m.used),
		"used_memory_rss", m.rss, "used_memory_rss_human", human(m.rss),
		"used_memory_peak", peak, "used_memory_peak_human", human(peak),
		"used_memory_peak_perc", percent(m.used, peak),
		"used_memory_overhead", m.overhead,
		"used_memory_startup", startupBytes,
		"used_memory_dataset", m.dataset,
		"used_memory_dataset_perc", percent(m.dataset, m.used-startupBytes),
		"allocator_allocated", allocated, "allocator_active", active, "allocator_resident", resident,
		"allocator_muzzy", 0,
		"total_system_memory", total, "total_system_memory_human", human(total),
		"used_memory_lua", lua.ScriptVM, "used_memory_vm_eval", lua.ScriptVM, "used_memory_lua_human", human(int64(lua.ScriptVM)),
		"used_memory_scripts_eval", lua.ScriptBytes, "number_of_cached_scripts", lua.Scripts, "number_of_functions", lua.Functions,
		"number_of_libraries", lua.Libraries, "used_memory_vm_functions", lua.FunctionVM,
		"used_memory_vm_total", lua.ScriptVM+lua.FunctionVM, "used_memory_vm_total_human", human(int64(lua.ScriptVM+lua.FunctionVM)),
		"used_memory_functions", lua.LibraryBytes, "used_memory_scripts", lua.ScriptBytes+lua.LibraryBytes,
		"used_memory_scripts_human", human(int64(lua.ScriptBytes+lua.LibraryBytes)),
		"maxmemory", s.cfg.MaxMemory, "maxmemory_human", human(int64(s.cfg.MaxMemory)),
		"maxmemory_policy", s.directive("maxmemory-policy"),
		"allocator_frag_ratio", ratio(active, allocated), "allocator_frag_bytes", active-allocated,
		"allocator_rss_ratio", ratio(resident, active), "allocator_rss_bytes", resident-active,
		"rss_overhead_ratio", ratio(m.rss, resident), "rss_overhead_bytes", m.rss-resident,
		"mem_fragmentation_ratio", ratio(m.rss, m.used), "mem_fragmentation_bytes", m.rss-m.used,
		"mem_not_counted_for_evict", s.notCounted(),
		"mem_replication_backlog", backlog,
		"mem_total_replication_buffers", s.repl.Stream().Memory(),
		"mem_clients_slaves", replicas, "mem_clients_normal", s.buffers.clients,
		"mem_search_indexes", s.indexes.Memory(),
		"mem_cluster_links", 0, "mem_aof_buffer", 0,
		"mem_overhead_db_hashtable_rehashing", 0,
		"mem_allocator", "go", "mem_chunk_bytes", ks.ChunkBytes, "mem_chunks", ks.Chunks,
		"mem_chunks_max", ks.ChunksMax, "mem_table_bytes", ks.TableBytes, "mem_big_values_bytes", ks.BigBytes,
		"mem_objects_bytes", ks.ObjectBytes, "mem_heap_live", m.heap.Objects, "mem_heap_held", m.heap.Held,
		"active_defrag_running", b2i(ks.Compacting),
		"lazyfree_pending_objects", ks.LazyPending, "lazyfreed_objects", ks.LazyFreed-s.stats.lazyFreedBefore,
	)
}

// directive is a directive's value as CONFIG GET shows it.
func (s *Server) directive(name string) string {
	if p := s.cfg.Get(name); len(p) > 0 {
		return p[0].Value
	}
	return ""
}

// human prints bytes as INFO does: 1023B, 1.50K, 2.00M, …
func human(n int64) string {
	if n < 1024 {
		return fmt.Sprintf("%dB", n)
	}
	f, unit := float64(n), ""
	for _, unit = range []string{"K", "M", "G", "T", "P"} {
		if f /= 1024; f < 1024 {
			break
		}
	}
	return fmt.Sprintf("%.2f%s", f, unit)
}

func b2i(b bool) int {
	if b {
		return 1
	}
	return 0
}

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

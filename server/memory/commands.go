package memory

import (
	"fmt"
	"runtime/debug"
	"strings"

	"github.com/vedette-ha/vedette/internal/replyversion"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/loop"
)

// commands holds the handlers' dependencies beyond command.Ctx.
type commands struct {
	loop    *loop.Loop
	measure func() *Use
}

// Commands returns the MEMORY subcommands. See https://redis.io/docs/latest/commands/memory/
func Commands(cfg *config.Config, l *loop.Loop, measure func() *Use) []command.Row {
	s := &commands{l, measure}
	return []command.Row{
		{Name: "MEMORY USAGE", Run: s.cmdMemoryUsage},
		{Name: "MEMORY STATS", Run: s.cmdMemoryStats},
		{Name: "MEMORY DOCTOR", Run: s.cmdMemoryDoctor},
		{Name: "MEMORY PURGE", Run: s.cmdMemoryPurge},
		{Name: "MEMORY MALLOC-STATS", Run: func(ctx *command.Ctx) error {
			ctx.Out.Verbatim("txt", string(s.measure().AppendInfo(nil, cfg)))
			return nil
		}},
		{Name: "MEMORY HELP", Run: cmdMemoryHelp},
	}
}

// MEMORY USAGE key [SAMPLES count]
func (s *commands) cmdMemoryUsage(ctx *command.Ctx) error {
	samples := int64(5)
	for args := ctx.Args[3:]; len(args) > 0; args = args[2:] {
		if len(args) < 2 || !resp.Is(args[0], "SAMPLES") {
			return resp.ErrSyntax
		}
		var ok bool
		if samples, ok = resp.ParseInt(args[1]); !ok {
			return resp.ErrNotInteger
		}
		if samples < 0 {
			return resp.ErrSyntax
		}
	}
	e, ok := ctx.Space.DB(ctx.DBIndex).Stored(ctx.Args[2])
	if !ok {
		ctx.Out.Null()
		return nil
	}
	ctx.Out.Int(e.MemoryUsage(int(min(samples, 1<<30))))
	return nil
}

// MEMORY STATS
func (s *commands) cmdMemoryStats(ctx *command.Ctx) error {
	m := s.measure()
	ks := m.keyspace
	o, version := ctx.Out, ctx.Opt.ReplyVersion
	ints := func(name string, v int64) {
		o.BulkString(name)
		o.Int(v)
	}
	since := func(release replyversion.Version, name string, v int64) {
		if version.Has(release) {
			ints(name, v)
		}
	}
	ratio := func(name string, a, b int64) {
		o.BulkString(name)
		o.Double(float64(a) / float64(max(b, 1)))
	}
	var dbs []int
	for i := range ctx.Space.Databases() {
		if ctx.Space.DB(i).Len() > 0 {
			dbs = append(dbs, i)
		}
	}
	replicas, backlog := m.Replicas, m.Backlog
	lua := m.Lua
	o.Map(25 + version.Count(replyversion.Redis70, 2) + version.Count(replyversion.Redis74, 4) + len(dbs))
	ints("peak.allocated", m.Peak)
	ints("total.allocated", m.Used)
	ints("startup.allocated", Startup)
	ints("replication.backlog", backlog)
	ints("clients.slaves", replicas)
	ints("clients.normal", m.Clients)
	since(replyversion.Redis70, "cluster.links", m.ClusterLinks)
	ints("aof.buffer", m.AOF)
	ints("lua.caches", int64(lua.ScriptBytes))
	since(replyversion.Redis70, "functions.caches", int64(lua.LibraryBytes))
	for _, i := range dbs {
		db := ctx.Space.DB(i)
		o.BulkString(fmt.Sprintf("db.%d", i))
		o.Map(2 + version.Count(replyversion.Redis70, 1))
		ints("overhead.hashtable.main", ks.TableBytes*int64(db.Len())/int64(max(ks.Keys+ks.Volatile, 1)))
		ints("overhead.hashtable.expires", ks.TableBytes*int64(db.Volatile())/int64(max(ks.Keys+ks.Volatile, 1)))
		since(replyversion.Redis70, "overhead.hashtable.slot-to-keys", 0)
	}
	since(replyversion.Redis74, "overhead.db.hashtable.lut", ks.TableBytes)
	// Always 0: hash tables grow in place, without a second table.
	since(replyversion.Redis74, "overhead.db.hashtable.rehashing", 0)
	ints("overhead.total", m.overhead)
	since(replyversion.Redis74, "db.dict.rehashing.count", 0)
	ints("keys.count", int64(ks.Keys))
	ints("keys.bytes-per-key", m.bytesPerKey())
	ints("dataset.bytes", m.dataset)
	ratio("dataset.percentage", 100*m.dataset, m.Used-Startup)
	ratio("peak.percentage", 100*m.Used, m.Peak)
	allocated, active, resident := m.allocated(), m.active(), m.resident()
	ints("allocator.allocated", allocated)
	ints("allocator.active", active)
	ints("allocator.resident", resident)
	since(replyversion.Redis74, "allocator.muzzy", 0) // freed memory is returned to the OS immediately
	ratio("allocator-fragmentation.ratio", active, allocated)
	ints("allocator-fragmentation.bytes", active-allocated)
	ratio("allocator-rss.ratio", resident, active)
	ints("allocator-rss.bytes", resident-active)
	ratio("rss-overhead.ratio", m.rss, resident)
	ints("rss-overhead.bytes", m.rss-resident)
	ratio("fragmentation", m.rss, m.Used)
	ints("fragmentation.bytes", m.rss-m.Used)
	return nil
}

func (m *Use) bytesPerKey() int64 {
	if m.keyspace.Keys == 0 {
		return 0
	}
	return (m.Used - Startup) / int64(m.keyspace.Keys)
}

// minDoctorBytes is the memory usage below which MEMORY DOCTOR gives no advice.
const minDoctorBytes = 5 << 20

// MEMORY DOCTOR
func (s *commands) cmdMemoryDoctor(ctx *command.Ctx) error {
	m := s.measure()
	if m.Used < minDoctorBytes {
		ctx.Out.Verbatim("txt", "The dataset is too small for a useful memory analysis.\n")
		return nil
	}
	found := m.diagnose()
	if len(found) == 0 {
		ctx.Out.Verbatim("txt", "No memory problem was found.\n")
		return nil
	}
	ctx.Out.Verbatim("txt", strings.Join(found, "\n\n")+"\n")
	return nil
}

// diagnose returns the MEMORY DOCTOR findings, using Redis's thresholds.
func (m *Use) diagnose() (found []string) {
	const minExcess = 10 << 20
	exceeds := func(a, b int64, factor float64) bool {
		return float64(a) > factor*float64(b) && a-b > minExcess
	}
	for _, d := range []struct {
		is   bool
		says string
	}{
		{exceeds(m.Peak, m.Used, 1.5), "Peak memory: peak usage was more than 1.5 times the current usage, and the process may still hold some of that memory. MEMORY PURGE releases what it can."},
		{exceeds(m.rss, m.Used, 1.4), "Fragmentation: RSS is more than 1.4 times the used memory. Compaction reduces this incrementally; see mem_chunk_bytes and mem_heap_held in INFO memory."},
		{exceeds(m.active(), m.allocated(), 1.1), "Allocator fragmentation: more than 10% of data memory is wasted between allocations. Compaction reduces this incrementally."},
		{exceeds(m.resident(), m.active(), 1.1), "Unused heap: the heap retains over 10% more memory than it uses. MEMORY PURGE returns it to the OS."},
		{exceeds(m.rss, m.resident(), 1.1), "Process overhead: more than 10% of RSS is neither data nor heap."},
		{m.ReplicaBuffers > minExcess, "Big replica buffers: replica output buffers exceed 10 MB on average. INFO replication shows each replica's lag."},
		{m.Clients/int64(max(m.Sessions, 1)) > 200<<10, "Big client buffers: clients use more than 200 KB each on average. CLIENT LIST shows qbuf and omem."},
	} {
		if d.is {
			found = append(found, d.says)
		}
	}
	return found
}

// MEMORY PURGE
func (s *commands) cmdMemoryPurge(ctx *command.Ctx) error {
	s.loop.Go(debug.FreeOSMemory) // a full GC would stall the event loop
	ctx.Out.Status("OK")
	return nil
}

// MEMORY HELP
func cmdMemoryHelp(ctx *command.Ctx) error {
	ctx.Help(
		"DOCTOR",
		"    Report memory problems.",
		"MALLOC-STATS",
		"    Show allocator statistics.",
		"PURGE",
		"    Return unused memory to the operating system.",
		"STATS",
		"    Show a breakdown of the server's memory usage.",
		"USAGE <key> [SAMPLES <count>]",
		"    Show the memory used by <key>, in bytes. Large values are estimated from",
		"    <count> sampled elements (default 5; 0 samples all).",
	)
	return nil
}

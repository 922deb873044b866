package memory

import (
	"fmt"
	"runtime/debug"
	"strings"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/loop"
)

// commands is what they use besides their command.Ctx.
type commands struct {
	loop    *loop.Loop
	measure func() *Use
}

// Commands: https://redis.io/docs/latest/commands/memory/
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
	perKey := int64(0)
	if ks.Keys > 0 {
		perKey = (m.Used - Startup) / int64(ks.Keys)
	}
	o := ctx.Out
	ints := func(name string, v int64) {
		o.BulkString(name)
		o.Int(v)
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
	o.Map(31 + len(dbs))
	ints("peak.allocated", m.Peak)
	ints("total.allocated", m.Used)
	ints("startup.allocated", Startup)
	ints("replication.backlog", backlog)
	ints("clients.slaves", replicas)
	ints("clients.normal", m.Clients)
	ints("cluster.links", m.ClusterLinks)
	ints("aof.buffer", m.AOF)
	ints("lua.caches", int64(lua.ScriptBytes))
	ints("functions.caches", int64(lua.LibraryBytes))
	for _, i := range dbs {
		db := ctx.Space.DB(i)
		o.BulkString(fmt.Sprintf("db.%d", i))
		o.Map(3)
		ints("overhead.hashtable.main", ks.TableBytes*int64(db.Len())/int64(max(ks.Keys+ks.Volatile, 1)))
		ints("overhead.hashtable.expires", ks.TableBytes*int64(db.Volatile())/int64(max(ks.Keys+ks.Volatile, 1)))
		ints("overhead.hashtable.slot-to-keys", 0)
	}
	ints("overhead.db.hashtable.lut", ks.TableBytes)
	ints("overhead.db.hashtable.rehashing", 0) // tables grow in place
	ints("overhead.total", m.overhead)
	ints("db.dict.rehashing.count", 0)
	ints("keys.count", int64(ks.Keys))
	ints("keys.bytes-per-key", perKey)
	ints("dataset.bytes", m.dataset)
	ratio("dataset.percentage", 100*m.dataset, m.Used-Startup)
	ratio("peak.percentage", 100*m.Used, m.Peak)
	allocated, active, resident := m.allocated(), m.active(), m.resident()
	ints("allocator.allocated", allocated)
	ints("allocator.active", active)
	ints("allocator.resident", resident)
	ints("allocator.muzzy", 0) // what is freed goes back at once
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

// doctorMin is how many bytes must be in use for MEMORY DOCTOR to give advice.
const doctorMin = 5 << 20

// MEMORY DOCTOR
func (s *commands) cmdMemoryDoctor(ctx *command.Ctx) error {
	m := s.measure()
	if m.Used < doctorMin {
		ctx.Out.Verbatim("txt", "The data set is too small to say anything useful about its memory.\n")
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

// diagnose lists what is out of proportion; the thresholds are Redis's.
func (m *Use) diagnose() (found []string) {
	const worthIt = 10 << 20
	exceeds := func(a, b int64, times float64) bool {
		return float64(a) > times*float64(b) && a-b > worthIt
	}
	for _, d := range []struct {
		is   bool
		says string
	}{
		{exceeds(m.Peak, m.Used, 1.5), "Peak memory: the peak was more than 1.5 times what is used now; the process may still hold some of it. MEMORY PURGE gives back what it can."},
		{exceeds(m.rss, m.Used, 1.4), "Fragmentation: the process holds more than 1.4 times what is used. Compaction works on it a little at a time; look at mem_chunk_bytes and mem_heap_held in INFO memory."},
		{exceeds(m.active(), m.allocated(), 1.1), "Allocator fragmentation: more than a tenth of the memory for data is lost between values. Compaction works on it a little at a time."},
		{exceeds(m.resident(), m.active(), 1.1), "Reserve: the heap holds more than a tenth beyond what it uses. MEMORY PURGE gives it back."},
		{exceeds(m.rss, m.resident(), 1.1), "Process overhead: more than a tenth of the process is neither data nor heap."},
		{m.ReplicaBuffers > worthIt, "Big replica buffers: replicas have more than 10 MB each waiting on average. INFO replication shows how far they are behind."},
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
	s.loop.Go(debug.FreeOSMemory) // a full collection: not on the loop
	ctx.Out.Status("OK")
	return nil
}

// MEMORY HELP
func cmdMemoryHelp(ctx *command.Ctx) error {
	ctx.Help(
		"DOCTOR",
		"    Say in words what is wrong with the use of memory.",
		"MALLOC-STATS",
		"    Show what the allocator says of itself.",
		"PURGE",
		"    Give memory that is not in use back to the system.",
		"STATS",
		"    Show what the memory of the server is used for.",
		"USAGE <key> [SAMPLES <count>]",
		"    Show how many bytes <key> takes. Of a large value <count> elements are",
		"    measured: 5 unless told, 0 for all.",
	)
	return nil
}

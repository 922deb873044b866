package sentinel

import (
	"context"
	"fmt"
	"os"
	"runtime"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/bit"
)

// portStats holds the client traffic counters for INFO stats.
type portStats struct {
	commands meter
	errors   atomic.Int64
	bytesIn  meter
	bytesOut meter
	reads    atomic.Int64
	writes   atomic.Int64
}

type infoSection struct {
	name  string
	write func(*Sentinel, *strings.Builder)
}

// infoSections returns the INFO sections in output order. ctx limits the wait for the event loop.
func infoSections(ctx context.Context) []infoSection {
	return []infoSection{
		{"Server", (*Sentinel).infoServer},
		{"Clients", (*Sentinel).infoClients},
		{"Stats", (*Sentinel).infoStats},
		{"CPU", (*Sentinel).infoCPU},
		{"Sentinel", func(s *Sentinel, b *strings.Builder) { s.infoSentinel(ctx, b) }},
		{"Raft", (*Sentinel).infoRaft},
	}
}

// INFO [section ...]
func cmdInfo(ctx context.Context, c *session, args [][]byte) error {
	wanted := map[string]bool{}
	all := len(args) == 1
	for _, a := range args[1:] {
		wanted[lowerOption(a)] = true
		all = all || resp.Is(a, "all") || resp.Is(a, "default") || resp.Is(a, "everything")
	}
	if wanted[info.StartCheckSection] {
		c.s.signals.RequestStartCheck()
	}
	var b strings.Builder
	for _, section := range infoSections(ctx) {
		if !all && !wanted[strings.ToLower(section.name)] {
			continue
		}
		if b.Len() > 0 {
			b.WriteString("\r\n")
		}
		b.WriteString("# " + section.name + "\r\n")
		section.write(c.s, &b)
	}
	if ctx.Err() != nil { // a section may be incomplete
		return context.Cause(ctx)
	}
	// A sentinel replies with a bulk string even in RESP3, where a data server sends a verbatim string.
	c.w.BulkString(b.String())
	return nil
}

// field appends one name:value line.
func field(b *strings.Builder, name string, value any) {
	fmt.Fprintf(b, "%s:%v\r\n", name, value)
}

func (s *Sentinel) infoServer(b *strings.Builder) {
	now := time.Now()
	up := int64(now.Sub(s.started).Seconds())
	exe, _ := os.Executable()
	field(b, "redis_version", resp.RedisVersion)
	field(b, "redis_git_sha1", "00000000")
	field(b, "redis_git_dirty", 0)
	field(b, "redis_build_id", "0")
	field(b, "vedette_version", s.opts.Version)
	field(b, "redis_mode", "sentinel")
	field(b, "os", osName())
	field(b, "arch_bits", 32<<(^uint(0)>>63))
	field(b, "monotonic_clock", "POSIX clock_gettime")
	field(b, "multiplexing_api", "epoll")
	field(b, "atomicvar_api", "go")
	field(b, "gcc_version", "0.0.0")
	field(b, "process_id", os.Getpid())
	field(b, "process_supervised", "no")
	field(b, "run_id", s.runID)
	field(b, "tcp_port", s.port())
	field(b, "server_time_usec", now.UnixMicro())
	field(b, "uptime_in_seconds", up)
	field(b, "uptime_in_days", up/86400)
	field(b, "hz", 10)
	field(b, "configured_hz", 10)
	field(b, "lru_clock", now.Unix()&(1<<24-1))
	field(b, "executable", exe)
	field(b, "config_file", s.opts.Config.File)
	field(b, "io_threads_active", 0)
	place := s.placement()
	field(b, "availability_zone", place.Zone)
	field(b, "vedette_host", place.Host)
	field(b, "vedette_host_id", place.HostID)
	if place.Witness {
		field(b, "vedette_witness", 1)
	}
	if expires := s.opts.CertificateExpires; expires != nil {
		field(b, "tls_certificate_expires", expires().Unix())
	}
	for _, f := range s.listeners.Info() {
		field(b, f[0], f[1])
	}
}

func (s *Sentinel) infoClients(b *strings.Builder) {
	open, _, _ := s.clients.counts()
	maxIn, maxOut := 0, 0
	tracked := s.clients.list(func(c *session) bool {
		c.stats.mu.Lock()
		defer c.stats.mu.Unlock()
		maxIn, maxOut = max(maxIn, readChunk, c.stats.queued), max(maxOut, c.out.size())
		return c.stats.tracking.On
	})
	field(b, "connected_clients", open)
	field(b, "cluster_connections", 0)
	field(b, "maxclients", s.clients.max)
	field(b, "client_recent_max_input_buffer", maxIn)
	field(b, "client_recent_max_output_buffer", maxOut)
	field(b, "blocked_clients", 0)
	field(b, "tracking_clients", len(tracked))
	field(b, "clients_in_timeout_table", 0)
	field(b, "total_blocking_keys", 0)
	field(b, "total_blocking_keys_on_nokey", 0)
}

func (s *Sentinel) infoStats(b *strings.Builder) {
	_, total, rejected := s.clients.counts()
	field(b, "total_connections_received", total)
	commands, ops := s.stats.commands.read()
	in, inRate := s.stats.bytesIn.read()
	out, outRate := s.stats.bytesOut.read()
	field(b, "total_commands_processed", commands)
	field(b, "instantaneous_ops_per_sec", int64(ops))
	field(b, "total_net_input_bytes", in)
	field(b, "total_net_output_bytes", out)
	zeros(b, "total_net_repl_input_bytes", "total_net_repl_output_bytes")
	field(b, "instantaneous_input_kbps", fmt.Sprintf("%.2f", inRate/1024))
	field(b, "instantaneous_output_kbps", fmt.Sprintf("%.2f", outRate/1024))
	for _, name := range []string{"input_repl", "output_repl"} {
		field(b, "instantaneous_"+name+"_kbps", "0.00")
	}
	field(b, "rejected_connections", rejected)
	field(b, "refused_tls_handshakes", s.listeners.Refused())
	zeros(b, "sync_full", "sync_partial_ok", "sync_partial_err", "expired_keys")
	field(b, "expired_stale_perc", "0.00")
	zeros(b, "expired_time_cap_reached_count", "expire_cycle_cpu_milliseconds", "evicted_keys",
		"evicted_clients", "total_eviction_exceeded_time", "current_eviction_exceeded_time",
		"keyspace_hits", "keyspace_misses")
	channels, patterns := s.subscribers.counts()
	field(b, "pubsub_channels", channels)
	field(b, "pubsub_patterns", patterns)
	zeros(b, "pubsubshard_channels", "latest_fork_usec", "total_forks", "migrate_cached_sockets",
		"slave_expires_tracked_keys", "active_defrag_hits", "active_defrag_misses",
		"active_defrag_key_hits", "active_defrag_key_misses", "total_active_defrag_time",
		"current_active_defrag_time", "tracking_total_keys", "tracking_total_items",
		"tracking_total_prefixes", "unexpected_error_replies")
	field(b, "total_error_replies", s.stats.errors.Load())
	field(b, "dump_payload_sanitizations", 0)
	field(b, "total_reads_processed", s.stats.reads.Load())
	field(b, "total_writes_processed", s.stats.writes.Load())
	zeros(b, "io_threaded_reads_processed", "io_threaded_writes_processed", "reply_buffer_shrinks",
		"reply_buffer_expands")
	for _, r := range []acl.Reason{acl.DeniedAuth, acl.DeniedCommand, acl.DeniedKey, acl.DeniedChannel} {
		name := r.String()
		if r == acl.DeniedCommand {
			name = "cmd"
		}
		field(b, "acl_access_denied_"+name, s.users.Denials(r))
	}
	field(b, "acl_access_denied_tls_cert", s.users.Denials(acl.DeniedCertificate))
	b.Write(s.signals.AppendInfo(nil))
}

// zeros appends zero-valued fields that do not apply to a sentinel but that tools expect.
func zeros(b *strings.Builder, names ...string) {
	for _, name := range names {
		field(b, name, 0)
	}
}

func (s *Sentinel) infoCPU(b *strings.Builder) {
	var self, children syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &self)
	_ = syscall.Getrusage(syscall.RUSAGE_CHILDREN, &children)
	seconds := func(t syscall.Timeval) string { return fmt.Sprintf("%d.%06d", t.Sec, t.Usec) }
	field(b, "used_cpu_sys", seconds(self.Stime))
	field(b, "used_cpu_user", seconds(self.Utime))
	field(b, "used_cpu_sys_children", seconds(children.Stime))
	field(b, "used_cpu_user_children", seconds(children.Utime))
	field(b, "used_cpu_sys_main_thread", seconds(self.Stime))
	field(b, "used_cpu_user_main_thread", seconds(self.Utime))
}

// osName returns a string like "Linux 6.1.0 x86_64", or GOOS and GOARCH if uname fails.
func osName() string {
	var u unix.Utsname
	if unix.Uname(&u) != nil {
		return runtime.GOOS + " " + runtime.GOARCH
	}
	return unix.ByteSliceToString(u.Sysname[:]) + " " + unix.ByteSliceToString(u.Release[:]) + " " +
		unix.ByteSliceToString(u.Machine[:])
}

// infoSentinel writes the Sentinel section of INFO, in the format that redis_exporter parses. It waits
// for the event loop however long that takes, because a shorter list would mean that masters are not monitored.
func (s *Sentinel) infoSentinel(ctx context.Context, b *strings.Builder) {
	type line struct {
		name, status, addr string
		slaves, sentinels  int
	}
	var lines []line
	tilt, tilts, since, paused := 0, 0, int64(-1), 0
	err := s.doForClient(ctx, func(lp *loop) {
		now := time.Now()
		tilts = lp.m.Tilts()
		if at, in := lp.m.Tilt(); in {
			tilt, since = 1, int64(now.Sub(at).Seconds())
		}
		for _, name := range lp.m.Names() {
			v, _ := lp.m.Master(now, name)
			paused += bit.Of(v.Paused)
			lines = append(lines, line{name, masterStatus(v), v.Addr.String(), v.NumSlaves, v.NumOthers + 1})
		}
	})
	if err != nil {
		return
	}
	field(b, "sentinel_masters", len(lines))
	field(b, "sentinel_tilt", tilt)
	field(b, "sentinel_tilt_since_seconds", since)
	field(b, "sentinel_total_tilt", tilts)
	running, queued := s.scripts.Counts()
	field(b, "sentinel_running_scripts", running)
	field(b, "sentinel_scripts_queue_length", queued)
	field(b, "sentinel_simulate_failure_flags", s.failures.Load())
	// Redis has no field for paused masters, so it appears only while there are any.
	if paused > 0 {
		field(b, "sentinel_failovers_paused", paused)
	}
	for i, l := range lines {
		fmt.Fprintf(b, "master%d:name=%s,status=%s,address=%s,slaves=%d,sentinels=%d\r\n",
			i, l.name, l.status, l.addr, l.slaves, l.sentinels)
	}
}

// infoRaft writes the Raft section of INFO, a Vedette extension. raft_state is ok, forming, or
// no-quorum if this sentinel is partitioned or cannot write its Raft store. raft_leader is empty if no
// leader is known.
func (s *Sentinel) infoRaft(b *strings.Builder) {
	st := s.quorum.Status()
	voters := 0
	for _, m := range st.Members {
		voters += bit.Of(m.Voter)
	}
	field(b, "raft_state", st.Health())
	if st.Waits != "" {
		field(b, "raft_waits", st.Waits)
	}
	field(b, "raft_formed", bit.Of(st.Formed))
	field(b, "raft_cluster", st.Cluster)
	field(b, "raft_leader", st.Leader)
	field(b, "raft_leading", bit.Of(st.Leading))
	field(b, "raft_term", st.Term)
	field(b, "raft_commit_index", st.Commit)
	field(b, "raft_voters", voters)
	field(b, "raft_members", len(st.Members))
	store := st.Store.Kind
	if store == "" {
		store = "ok"
	}
	field(b, "raft_store", store)
	field(b, "raft_store_error", strings.ReplaceAll(st.Store.Text, "\n", "; "))
	if faults := s.files.Faults(); faults != "" {
		field(b, "vedette_file_faults", faults)
	}
	if took := s.quorum.SlowWrites(); took > 0 {
		field(b, "raft_store_slow_write_ms", took.Milliseconds())
	}
	if in := s.diskSpace.fullIn(); in > 0 {
		field(b, "raft_store_full_in_seconds", max(1, int(in.Seconds())))
	}
}

func masterStatus(v failover.MasterView) string {
	switch {
	case v.ODown:
		return "odown"
	case v.SDown:
		return "sdown"
	}
	return "ok"
}

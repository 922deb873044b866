// Package metrics converts a data server's INFO output into Prometheus metrics.
//
// A table (table.go) maps INFO fields to metrics, so the two always agree. Commands are counted by name
// and by family. Latency histograms are passed separately as [Family] values, because INFO has only
// percentiles.
package metrics

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/web"
)

// Family is the latency histogram of a command family, such as "string" or "hash".
type Family struct {
	Calls   uint64
	Seconds float64
	Buckets map[float64]uint64 // cumulative call counts by upper bound in seconds
}

// Page holds the descriptors of a data server's metrics.
type Page struct {
	fields            map[string][]fieldMetric
	build, keys       web.Metric
	expiring, role    web.Metric
	calls, seconds    web.Metric
	rejected, failed  web.Metric
	errors, latency   web.Metric
	signals           web.Metric
	ackOffset, ackAge web.Metric
	lagBytes          web.Metric
	threadBusy        web.Metric
	stallCause, port  web.Metric
	requests          requestMetrics
}

// New returns a Page with all metric descriptors.
func New() *Page {
	return &Page{
		fields: table(), requests: newRequestMetrics(),
		build: web.Gauge("vedette_build_info", "Always 1; the version is a label.", "role", "version"),
		role:  web.Gauge(prefix+"role", "1 for the server's current role.", "role"),
		keys:  web.Gauge(prefix+"db_keys", "Keys in a database.", "db"),
		expiring: web.Gauge(prefix+"db_expiring_keys", "Keys with a TTL in a database.",
			"db"),
		calls:    web.Counter(prefix+"commands_total", "Commands executed.", "family", "command"),
		seconds:  web.Counter(prefix+"commands_duration_seconds_total", "Time spent executing commands.", "family", "command"),
		rejected: web.Counter(prefix+"commands_rejected_total", "Commands rejected before execution.", "family", "command"),
		failed:   web.Counter(prefix+"commands_failed_total", "Commands that ran and replied with an error.", "family", "command"),
		latency:  web.Histogram(prefix+"command_duration_seconds", "Command latency by family.", "family"),
		signals:  web.Counter(prefix+"signals_total", "Warnings, errors and refusals that have occurred in the last ten minutes.", "name", "class"),
		errors:   web.Counter(prefix+"error_replies_total", "Error replies by error prefix.", "error"),

		threadBusy: web.Counter(prefix+"io_thread_busy_seconds_total",
			"Time an I/O thread was busy.", "thread"),

		port: web.PortInfo(),
		stallCause: web.Counter(prefix+"loop_stall_cause_seconds_total",
			"Duration of event-loop stalls by cause: cmd_ and a command name, disk, cpu or other.", "cause"),

		ackOffset: web.Gauge(prefix+"replica_acknowledged_offset_bytes", "Replication offset acknowledged by a replica.", "replica"),
		ackAge:    web.Gauge(prefix+"replica_last_acknowledged_seconds", "Time since a replica's last acknowledgment.", "replica"),
		lagBytes:  web.Gauge(prefix+"replica_lag_bytes", "Bytes of the replication stream that a replica has not acknowledged.", "replica"),
	}
}

// Put adds samples for text, an INFO reply with all sections. familyOf maps a command to its family.
func (p *Page) Put(s *web.Samples, text string, familyOf func(command string) string, families map[string]Family) {
	p.putSignals(s, text)
	offset := -1.0
	replicas := map[string]map[string]string{}
	for _, field := range info.Parse(text) {
		name, value := field.Name, field.Value
		for _, r := range p.fields[name] {
			if v, ok := r.parse(value); ok {
				s.Put(r.metric, v)
			}
		}
		p.requests.put(s, field)
		switch command, isCommand := field.Command(); {
		case name == "vedette_version":
			s.Put(p.build, 1, "server", value)
		case name == "role":
			s.Flag(p.role, value == "master", "master")
			s.Flag(p.role, value == "slave", "replica")
		case name == "master_repl_offset":
			offset, _ = strconv.ParseFloat(value, 64)
		case isCommand:
			p.command(s, command, info.Pairs(value), familyOf)
		case strings.HasPrefix(name, "errorstat_"):
			s.Put(p.errors, number(info.Pairs(value)["count"]), name[len("errorstat_"):])
		case strings.HasPrefix(name, "stallstat_"):
			s.Put(p.stallCause, number(info.Pairs(value)["usec"])/1e6, name[len("stallstat_"):])
		case field.Numbered("db"):
			f := info.Pairs(value)
			s.Put(p.keys, number(f["keys"]), name[len("db"):])
			s.Put(p.expiring, number(f["expires"]), name[len("db"):])
		case field.Numbered("io_thread_"):
			s.Put(p.threadBusy, number(info.Pairs(value)["busy_usec"])/1e6, name[len("io_thread_"):])
		case field.Numbered("slave"):
			f := info.Pairs(value)
			replicas[f["ip"]+":"+f["port"]] = f // deduplicate: a reconnecting replica may be listed twice
		}
	}
	for addr, f := range replicas {
		p.replica(s, addr, f, offset)
	}
	for name, f := range families {
		s.Distribution(p.latency, f.Calls, f.Seconds, f.Buckets, name)
	}
}

// PutPorts adds a sample for each port by which sentinels may know the server. 0 means not set.
func (p *Page) PutPorts(s *web.Samples, ports []int) {
	for i, port := range ports {
		if port > 0 && !slices.Contains(ports[:i], port) {
			s.Put(p.port, 1, strconv.Itoa(port))
		}
	}
}

func (p *Page) command(s *web.Samples, name string, f map[string]string, familyOf func(string) string) {
	family := familyOf(name)
	s.Put(p.calls, number(f["calls"]), family, name)
	s.Put(p.seconds, number(f["usec"])/1e6, family, name)
	s.Put(p.rejected, number(f["rejected_calls"]), family, name)
	s.Put(p.failed, number(f["failed_calls"]), family, name)
}

func (p *Page) replica(s *web.Samples, addr string, f map[string]string, offset float64) {
	if f["state"] != "online" {
		return
	}
	acked := number(f["offset"])
	s.Put(p.ackOffset, acked, addr)
	s.Put(p.ackAge, number(f["lag"]), addr)
	if lag, known := info.Lag(int64(offset), int64(acked)); known {
		s.Put(p.lagBytes, float64(lag), addr)
	}
}

func number(text string) float64 {
	n, _ := strconv.ParseFloat(text, 64)
	return n
}

// putSignals adds the signals, summed over their users.
func (p *Page) putSignals(s *web.Samples, text string) {
	list, counts := info.ParseServer(text, time.Time{}).Signals, map[[2]string]int64{}
	for _, signal := range list {
		counts[[2]string{signal.Name, string(signal.Class)}] += signal.Count
	}
	for _, signal := range list {
		if key := [2]string{signal.Name, string(signal.Class)}; counts[key] > 0 {
			s.Put(p.signals, float64(counts[key]), key[0], key[1])
			delete(counts, key)
		}
	}
}

package schedule

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/hostsize"
	"github.com/vedette-ha/vedette/internal/reference"
)

// MasterName is the name that the sentinels monitor.
const MasterName = "mymaster"

// The timers of the variation short-timers.
const (
	shortDownAfter       = time.Second
	shortFailoverTimeout = 15 * time.Second
)

// A variation is a departure from the reference deployment.
type variation struct {
	name                       string
	applies                    bool
	without                    reference.Features
	serverLines, sentinelLines []string
}

// variations lists every way in which a world can differ from the reference deployment.
func (p Plan) variations() []variation {
	shortDownAfterLine := fmt.Sprintf("sentinel down-after-milliseconds %s %d", MasterName, shortDownAfter.Milliseconds())
	return []variation{
		// The harness compares digests and does not wait for a delayed full sync. No client sends CLIENT
		// LIST, so an older binary need not know that directive.
		{name: "harness", applies: true, without: reference.OwnClientList | reference.PublicSettings,
			serverLines: []string{"enable-debug-command local", "repl-diskless-sync-delay 0"}},
		// Certificates name addresses, which the faults of these modes change.
		{name: "open", applies: !p.Mode.Proxied() || (p.Mode == Redis && p.Seed%2 == 0), without: reference.TLS | reference.Users,
			serverLines: []string{"protected-mode no"}, sentinelLines: []string{"protected-mode no"}},
		// Without fast detection, few faults outlast the shipped timers. These give several times as many failovers.
		{name: "short-timers", applies: p.ShortTimers, sentinelLines: []string{shortDownAfterLine,
			fmt.Sprintf("sentinel failover-timeout %s %d", MasterName, shortFailoverTimeout.Milliseconds())}},
		// A partitioned master then still serves reads, so one that reveals an unconfirmed write can be observed.
		{name: "lease-reads", applies: p.LeaseReads, sentinelLines: []string{"sentinel no-loss-reads " + MasterName + " lease"}},
		// The processes otherwise size themselves for this machine.
		{name: "large-host", applies: p.HostSize() == hostsize.Large, serverLines: p.HostSize().ServerLines()},
		// The servers lack Vedette's directives, and the harness enables no-loss mode once the proxies run. The I/O
		// threads of Redis spin, and would starve the other processes. Without heartbeats, only down-after-milliseconds
		// detects a silent master.
		{name: "redis", applies: p.Mode == Redis, without: reference.Extensions &^ (reference.CrashTimeout | reference.ProxyRelay),
			serverLines: []string{"io-threads 1"}, sentinelLines: []string{shortDownAfterLine}},
		// One client can exhaust these within seconds.
		{name: "small-limits", applies: p.Mode == Accidents,
			serverLines: []string{fmt.Sprint("maxmemory ", AccidentMaxMemory), fmt.Sprint("maxclients ", AccidentMaxClients)}},
		// What vedette init --witness writes.
		{name: "witness", applies: p.Mode == Witness || p.Mode == ProxiedShards, sentinelLines: []string{reference.ConsistencyLine(MasterName)}},
		{name: "standby", applies: p.Mode == Standby, sentinelLines: []string{"sentinel distant-zones " + MasterName + " " + StandbyZone}},
		// The remaining ones cover deployments that vedette init did not write.
		{name: "asynchronous", applies: !p.NoLoss && p.Mode != Cache, without: reference.NoLoss},
		{name: "default-recovery", applies: p.DefaultRecovery, without: reference.StartupGate | reference.CrashTimeout | reference.FastDetection},
		// The nodes must accept CLUSTER REPLICATE before the sentinels supervise them.
		{name: "cluster", applies: p.Mode.Sharded() && p.NoLoss && p.Mode != ProxiedShards, without: reference.ServerNoLoss},
		{name: string(None), applies: p.Persistence == None && p.Mode != Cache, without: reference.AOF, serverLines: []string{`save ""`}},
		{name: string(RDB), applies: p.Persistence == RDB, without: reference.AOF, serverLines: []string{"save 3600 1"}},
		{name: string(AOFEverysec), applies: p.Persistence == AOFEverysec, serverLines: []string{"appendfsync everysec"}},
	}
}

// HostSize returns the size of host that the world imitates. It does not affect the faults.
func (p Plan) HostSize() hostsize.Size { return hostsize.ForSeed(p.Seed) }

// SampleStart returns the first seed, from the given one on, whose host size differs from that of the next.
func SampleStart(from uint64) uint64 {
	for hostsize.ForSeed(from) == hostsize.ForSeed(from+1) {
		from++
	}
	return from
}

// Deployment returns the plan's deployment without its secrets, and the names of the variations by which
// it differs from the reference.
func (p Plan) Deployment() (d reference.Deployment, variations []string) {
	d = reference.Deployment{Master: MasterName, Quorum: Sentinels/2 + 1, Sharded: p.Mode == ProxiedShards, Cache: p.Mode == Cache}
	for _, v := range p.variations() {
		if v.applies {
			variations = append(variations, v.name)
			d.Without |= v.without
			d.ExtraServerLines = append(d.ExtraServerLines, v.serverLines...)
			d.ExtraSentinelLines = append(d.ExtraSentinelLines, v.sentinelLines...)
		}
	}
	d.ExtraSentinelLines = append(d.ExtraSentinelLines, d.ColdStartLines()...)
	return d, variations
}

// FailoverTimeout returns the plan's failover-timeout.
func (p Plan) FailoverTimeout() time.Duration {
	if p.ShortTimers {
		return shortFailoverTimeout
	}
	settings := new(reference.Deployment).MasterSettings()
	ms, _ := strconv.Atoi(settings[slices.IndexFunc(settings, func(s reference.Setting) bool { return s.Name == "failover-timeout" })].Value)
	return time.Duration(ms) * time.Millisecond
}

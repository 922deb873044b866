package dashboard

import (
	"context"
	"maps"
	"net"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/web"
	"github.com/vedette-ha/vedette/sentinel/overview"
)

// metrics holds the Prometheus metric descriptors.
type metrics struct {
	build, started, tilt, masters, handshakes               web.Metric
	up, replaceable, possible, failing, paused, epoch       web.Metric
	votes, quorum, known, usable, spare, replicas           web.Metric
	replicaUp, promotable, linkUp, lagBytes, lagSeconds     web.Metric
	failovers, steps, finding, text, affected               web.Metric
	health, latency, connectTime, port                      web.Metric
	fast, silentWait, falseVerdicts, verdict                web.Metric
	lostBytes, unknownLosses, standbyLag                    web.Metric
	backupTaken, backupPoint, backupEvery                   web.Metric
	backupFailed, backupStale                               web.Metric
	hasQuorum, leading, term, commit, contact               web.Metric
	voters, alive                                           web.Metric
	storeWrites, storeStalled, storeTrouble, storeFreeBytes web.Metric
}

func newMetrics() metrics {
	const p = "vedette_sentinel_"
	m := metrics{
		build:      web.Gauge("vedette_build_info", "Always 1; the version is a label.", "role", "version"),
		started:    web.Gauge(p+"start_time_seconds", "Start time of the sentinel in Unix seconds."),
		tilt:       web.Gauge(p+"tilt", "1 while the sentinel is in TILT mode after a stall."),
		masters:    web.Gauge(p+"masters", "Number of monitored masters."),
		handshakes: web.Counter(p+"tls_handshakes_refused_total", "Failed incoming TLS handshakes."),

		up:          web.Gauge(p+"master_up", "1 if the master responds.", "master"),
		replaceable: web.Gauge(p+"master_replaceable", "1 if at least one replica is eligible for promotion.", "master"),
		possible:    web.Gauge(p+"master_failover_possible", "1 if an automatic failover could succeed now.", "master"),
		failing:     web.Gauge(p+"master_failover_in_progress", "1 while a failover is in progress.", "master"),
		paused:      web.Gauge(p+"master_failover_paused", "1 while an operator has paused automatic failovers.", "master"),
		epoch:       web.Gauge(p+"master_config_epoch", "Config epoch of the master; increases with each failover.", "master"),
		votes:       web.Gauge(p+"master_down_votes", "Number of sentinels that report the master as down.", "master"),
		quorum:      web.Gauge(p+"master_quorum", "Number of sentinels that must report the master as down to start a failover.", "master"),
		known:       web.Gauge(p+"master_sentinels_known", "Number of sentinels that monitor the master.", "master"),
		usable:      web.Gauge(p+"master_sentinels_usable", "Number of the master's sentinels that respond and can write to their Raft stores.", "master"),
		spare: web.Gauge(p+"master_sentinels_spare",
			"Number of further sentinel failures that can be tolerated; negative if failover is already impossible.", "master"),
		replicas: web.Gauge(p+"master_replicas", "Number of known replicas.", "master"),

		lostBytes:     web.Gauge(p+"master_recent_lost_bytes", "Lower bound on the replication stream bytes lost in the last hour.", "master"),
		unknownLosses: web.Gauge(p+"master_recent_unknown_losses", "Number of failovers, restarts and restores in the last hour with unknown data loss.", "master"),

		replicaUp:  web.Gauge(p+"replica_up", "1 if the replica responds.", "master", "replica"),
		promotable: web.Gauge(p+"replica_promotable", "1 if the replica is eligible for promotion.", "master", "replica"),
		linkUp:     web.Gauge(p+"replica_master_link_up", "1 if the replica is connected to the master.", "master", "replica"),
		lagBytes: web.Gauge(p+"replica_lag_bytes", "Bytes of the replication stream that the replica has not acknowledged.",
			"master", "replica"),
		lagSeconds: web.Gauge(p+"replica_lag_seconds", "Lower bound on the replication lag in seconds.",
			"master", "replica"),

		standbyLag: web.Gauge(p+"standby_lag_seconds", "Lower bound on the lag of a distant standby in seconds, also while it is disconnected.",
			"master", "replica"),

		finding: web.Gauge(p+"finding", "1 for each problem this sentinel detects. The master label is empty for problems with the sentinels. docs/reference/findings.md lists the kinds.",
			"master", "kind", "health", "about"),
		affected: web.Gauge(p+"master_clients_affected", "1 if clients are failing or slow because of a fault that does not degrade the replica set.", "master"),
		text: web.Gauge(p+"finding_text", "Detected problems with their description as a label, for alert messages. The most important has the highest value.",
			"master", "kind", "about", "text"),

		failovers: web.Counter(p+"failovers_total", "Failovers, run by any sentinel, that have ended since this sentinel started.",
			"master", "outcome"),
		steps: web.Histogram(p+"failover_step_duration_seconds",
			"Duration of the phases of successful failovers: agree (SDOWN to start), choose (replica selection), promote, repoint (replica reconfiguration).", "step"),

		hasQuorum: web.Gauge("vedette_raft_has_quorum", "1 if this sentinel is part of a Raft quorum."),
		leading:   web.Gauge("vedette_raft_leader", "1 if this sentinel is the Raft leader."),
		term:      web.Gauge("vedette_raft_term", "Current Raft term."),
		commit:    web.Gauge("vedette_raft_commit_index", "Index of the last committed Raft log entry."),
		contact:   web.Gauge("vedette_raft_last_contact_seconds", "Seconds since the last contact with the Raft leader."),
		voters:    web.Gauge("vedette_raft_voters", "Number of Raft voters."),
		alive:     web.Gauge("vedette_raft_voters_alive", "Number of responsive Raft voters."),
		storeWrites: web.Histogram("vedette_raft_store_write_duration_seconds",
			"Latency of durable writes to the Raft store."),
		storeStalled:   web.Gauge("vedette_raft_store_stalled_seconds", "Age of the oldest unfinished Raft store write."),
		storeTrouble:   web.Gauge("vedette_raft_store_trouble", "1 if the Raft store cannot be written or its disk is full."),
		storeFreeBytes: web.Gauge("vedette_raft_store_free_bytes", "Free space on the Raft store's disk."),
	}
	m.describeBackups()
	m.describeDetection()
	m.describeService()
	return m
}

// metrics collects the samples for one scrape.
func (d *dashboard) metrics(ctx context.Context, s *web.Samples) error {
	if proxies, ok := d.Source.(proxySource); ok {
		proxies.GatherProxies(ctx, s)
	}
	st, err := d.freshState(ctx)
	if err != nil {
		return err
	}
	finished, err := d.Finished(ctx)
	if err != nil {
		return err
	}
	m := d.stats.metrics
	s.Put(m.build, 1, "sentinel", st.Sentinel.Version)
	s.Put(m.started, float64(st.Sentinel.Started.UnixMilli())/1000)
	if _, port, err := net.SplitHostPort(st.Sentinel.Addr); err == nil {
		s.Put(m.port, 1, port)
	}
	s.Flag(m.tilt, st.Sentinel.Tilt)
	s.Put(m.handshakes, float64(st.Sentinel.RefusedHandshakes))
	s.Put(m.masters, float64(len(st.Masters)))
	seen := map[[3]string]bool{} // findings about the sentinels repeat for every master
	for i := range st.Masters {
		m.master(s, &st.Masters[i])
		m.service(s, &st.Masters[i])
		m.detection(s, &st.Masters[i])
		m.findingTexts(s, &st.Masters[i])
		affected := false
		for _, f := range st.Masters[i].Findings {
			affected = affected || f.AffectsClients && f.Health == diagnosis.Healthy
			if key := [3]string{f.Master, f.Kind, f.About}; !seen[key] {
				seen[key] = true
				s.Put(m.finding, 1, f.Master, f.Kind, f.Health.String(), f.About)
			}
		}
		s.Flag(m.affected, affected, st.Masters[i].Name)
	}
	m.backups(s, st.Masters)
	m.cluster(s, &st.Cluster)
	d.stats.add(finished)
	d.stats.put(s, st.Masters)
	return nil
}

// findingTexts emits one sample per distinct finding, with its description as a label.
func (m *metrics) findingTexts(s *web.Samples, x *overview.Master) {
	seen := map[[3]string]bool{}
	for i, f := range x.Findings {
		if key := [3]string{f.Kind, f.About, f.Steady()}; !seen[key] {
			seen[key] = true
			s.Put(m.text, float64(len(x.Findings)-i), x.Name, f.Kind, f.About, key[2])
		}
	}
}

func (m *metrics) master(s *web.Samples, x *overview.Master) {
	s.Flag(m.up, x.Up, x.Name)
	s.Flag(m.replaceable, x.Next != "", x.Name)
	s.Flag(m.possible, len(x.Problems) == 0 && x.Sentinels.Spare >= 0, x.Name)
	s.Flag(m.failing, x.Failover != nil, x.Name)
	s.Flag(m.paused, x.Paused, x.Name)
	s.Put(m.epoch, float64(x.ConfigEpoch), x.Name)
	s.Put(m.votes, float64(x.Sentinels.Votes), x.Name)
	s.Put(m.quorum, float64(x.Sentinels.Quorum), x.Name)
	s.Put(m.known, float64(x.Sentinels.Known), x.Name)
	s.Put(m.usable, float64(x.Sentinels.Usable), x.Name)
	s.Put(m.spare, float64(x.Sentinels.Spare), x.Name)
	s.Put(m.replicas, float64(len(x.Replicas)), x.Name)
	s.Put(m.lostBytes, float64(x.RecentLoss.Bytes), x.Name)
	s.Put(m.unknownLosses, float64(x.RecentLoss.Unknown), x.Name)
	for _, r := range x.Replicas {
		s.Flag(m.replicaUp, r.Up, x.Name, r.Addr)
		s.Flag(m.promotable, r.Unfit == "", x.Name, r.Addr)
		s.Flag(m.linkUp, r.LinkUp, x.Name, r.Addr)
		if r.LagBytes >= 0 { // negative means unknown
			s.Put(m.lagBytes, float64(r.LagBytes), x.Name, r.Addr)
		}
		if r.LagSeconds >= 0 && r.Async {
			s.Put(m.standbyLag, r.LagSeconds, x.Name, r.Addr)
		}
		if r.LagSeconds >= 0 {
			s.Put(m.lagSeconds, r.LagSeconds, x.Name, r.Addr)
		}
	}
}

func (m *metrics) cluster(s *web.Samples, c *overview.Cluster) {
	alive := 0
	for _, x := range c.Members {
		if x.Voter && x.Alive {
			alive++
		}
	}
	s.Flag(m.hasQuorum, c.Health == "ok")
	s.Flag(m.leading, c.Leading)
	s.Put(m.term, float64(c.Term))
	s.Put(m.commit, float64(c.Commit))
	if c.LastContact >= 0 {
		s.Put(m.contact, c.LastContact)
	}
	s.Put(m.voters, float64(c.Voters))
	s.Put(m.alive, float64(alive))
	w := c.Store.Writes
	s.Distribution(m.storeWrites, w.Count, w.Seconds, w.Buckets)
	s.Put(m.storeStalled, w.Stalled)
	s.Flag(m.storeTrouble, c.Store.Trouble != "")
	if c.Store.Free >= 0 {
		s.Put(m.storeFreeBytes, float64(c.Store.Free))
	}
}

// failoverStats accumulates failover counts and durations since startup. The history alone cannot
// provide counters, because it drops old records.
type failoverStats struct {
	metrics metrics

	mu      sync.Mutex // guards what follows
	seen    map[uint64]int
	ended   map[[2]string]uint64 // by master and outcome
	buckets map[string]*distribution
}

type distribution struct {
	count uint64
	sum   time.Duration
	below map[float64]uint64
}

// stepBounds are the histogram bucket bounds, in seconds.
var stepBounds = [...]float64{0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60, 180}

func newFailoverStats() *failoverStats {
	c := &failoverStats{metrics: newMetrics(), seen: map[uint64]int{}, ended: map[[2]string]uint64{}, buckets: map[string]*distribution{}}
	for _, step := range overview.StepNames() {
		b := &distribution{below: map[float64]uint64{}}
		for _, bound := range stepBounds {
			b.below[bound] = 0
		}
		c.buckets[step] = b
	}
	return c
}

// add counts the failovers that have ended since the previous call.
func (c *failoverStats) add(finished []overview.Finished) {
	c.mu.Lock()
	defer c.mu.Unlock()
	seen := make(map[uint64]int, len(finished))
	for _, f := range finished {
		seen[f.ID] = f.Times
		before := c.seen[f.ID]
		c.ended[[2]string{f.Master, f.Outcome}] += uint64(max(0, f.Times-before))
		if before > 0 {
			continue
		}
		for step, took := range f.Steps {
			c.buckets[step].add(took)
		}
	}
	c.seen = seen
}

func (d *distribution) add(took time.Duration) {
	d.count++
	d.sum += took
	for _, bound := range stepBounds {
		if took.Seconds() <= bound {
			d.below[bound]++
		}
	}
}

// put emits the counters for the given masters. It includes zero counters, so that the first failover
// registers as an increase.
func (c *failoverStats) put(s *web.Samples, masters []overview.Master) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range masters {
		for _, outcome := range overview.Outcomes() {
			s.Put(c.metrics.failovers, float64(c.ended[[2]string{masters[i].Name, outcome}]), masters[i].Name, outcome)
		}
	}
	for step, d := range c.buckets {
		below := make(map[float64]uint64, len(d.below))
		maps.Copy(below, d.below)
		s.Distribution(c.metrics.steps, d.count, d.sum.Seconds(), below, step)
	}
}

// proxySource is optionally implemented by a [Source] to add proxy metrics. Source is public API, so
// adding a method to it would break existing implementations.
type proxySource interface {
	GatherProxies(context.Context, *web.Samples)
}

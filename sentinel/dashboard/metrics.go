package dashboard

import (
	"context"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/internal/web"
	"github.com/vedette-ha/vedette/sentinel/overview"
)

// metrics are the names on the page. Labels are names of masters, and addresses of the
// replicas they have.
type metrics struct {
	build, started, tilt, masters, handshakes            web.Metric
	up, replaceable, possible, failing, paused, epoch    web.Metric
	votes, quorum, known, usable, spare, replicas        web.Metric
	replicaUp, promotable, linkUp, lagBytes, lagSeconds  web.Metric
	failovers, steps, finding, text                      web.Metric
	lostBytes, unknownLosses                             web.Metric
	hasQuorum, leading, term, commit, contact            web.Metric
	voters, alive                                        web.Metric
	storeWrites, storeStalled, storeTrouble, storeFreeBy web.Metric
}

func describe() metrics {
	const p = "vedette_sentinel_"
	return metrics{
		build:      web.Gauge("vedette_build_info", "1, with the version.", "role", "version"),
		started:    web.Gauge(p+"start_time_seconds", "When the sentinel started, as Unix time."),
		tilt:       web.Gauge(p+"tilt", "1 while the sentinel does not trust what it sees, because it was held up."),
		masters:    web.Gauge(p+"masters", "Monitored masters."),
		handshakes: web.Counter(p+"tls_handshakes_refused_total", "Connections over TLS that came to nothing."),

		up:          web.Gauge(p+"master_up", "1 if the master answers.", "master"),
		replaceable: web.Gauge(p+"master_replaceable", "1 if some replica could be promoted now.", "master"),
		possible:    web.Gauge(p+"master_failover_possible", "1 if the master would be replaced if it died now.", "master"),
		failing:     web.Gauge(p+"master_failover_in_progress", "1 while a failover runs.", "master"),
		paused:      web.Gauge(p+"master_failover_paused", "1 while an operator has paused automatic failovers.", "master"),
		epoch:       web.Gauge(p+"master_config_epoch", "Config-epoch: it grows with each switch.", "master"),
		votes:       web.Gauge(p+"master_down_votes", "Sentinels that hold the master down.", "master"),
		quorum:      web.Gauge(p+"master_quorum", "Sentinels that must hold the master down before a failover.", "master"),
		known:       web.Gauge(p+"master_sentinels_known", "Sentinels that watch the master.", "master"),
		usable:      web.Gauge(p+"master_sentinels_usable", "Those of them that answer and can write to their disks.", "master"),
		spare: web.Gauge(p+"master_sentinels_spare",
			"How many more sentinels may be lost while a failover can still be decided; below 0 none can be now.", "master"),
		replicas: web.Gauge(p+"master_replicas", "Known replicas.", "master"),

		lostBytes:     web.Gauge(p+"master_recent_lost_bytes", "Lower bound of the bytes of the replication stream recorded as lost within the last hour.", "master"),
		unknownLosses: web.Gauge(p+"master_recent_unknown_losses", "Failovers, restarts and restores of the last hour whose loss is unknown.", "master"),

		replicaUp:  web.Gauge(p+"replica_up", "1 if the replica answers.", "master", "replica"),
		promotable: web.Gauge(p+"replica_promotable", "1 if the replica could be promoted now.", "master", "replica"),
		linkUp:     web.Gauge(p+"replica_master_link_up", "1 if the replica is connected to the master.", "master", "replica"),
		lagBytes: web.Gauge(p+"replica_lag_bytes", "Bytes of the master's stream that the replica has not acknowledged.",
			"master", "replica"),
		lagSeconds: web.Gauge(p+"replica_lag_seconds", "For how long, at least, the replica has lacked what it lacks.",
			"master", "replica"),

		finding: web.Gauge(p+"finding", "1 for each thing that is wrong with a set, or, without a master, with the sentinels, as this one sees it: docs/troubleshooting.md has the kinds.",
			"master", "kind", "health", "about"),
		text: web.Gauge(p+"finding_text", "The same with its sentences, for the text of alerts. The most important has the highest value.",
			"master", "kind", "about", "text"),

		failovers: web.Counter(p+"failovers_total", "Failovers that ended while this sentinel ran, on whichever sentinel.",
			"master", "outcome"),
		steps: web.Histogram(p+"failover_step_duration_seconds",
			"How long the steps of successful failovers took: agree that the master is down, choose, promote, repoint the others.", "step"),

		hasQuorum: web.Gauge("vedette_raft_has_quorum", "1 if this sentinel reaches a majority and takes part in decisions."),
		leading:   web.Gauge("vedette_raft_leader", "1 if this sentinel leads the cluster."),
		term:      web.Gauge("vedette_raft_term", "Raft's term: it grows with each election."),
		commit:    web.Gauge("vedette_raft_commit_index", "Index of the last committed entry of the log."),
		contact:   web.Gauge("vedette_raft_last_contact_seconds", "Time since the leader was heard."),
		voters:    web.Gauge("vedette_raft_voters", "Sentinels that vote."),
		alive:     web.Gauge("vedette_raft_voters_alive", "Those of them that were heard lately."),
		storeWrites: web.Histogram("vedette_raft_store_write_duration_seconds",
			"How long writes to the store took, until they were durable."),
		storeStalled: web.Gauge("vedette_raft_store_stalled_seconds", "For how long the oldest write has been under way."),
		storeTrouble: web.Gauge("vedette_raft_store_trouble", "1 if the store cannot be written, or its disk is full."),
		storeFreeBy:  web.Gauge("vedette_raft_store_free_bytes", "Room on the disk of the store."),
	}
}

// metrics fills a page.
func (d *dashboard) metrics(ctx context.Context, s *web.Samples) error {
	st, err := d.fresh(ctx)
	if err != nil {
		return err
	}
	finished, err := d.Finished(ctx)
	if err != nil {
		return err
	}
	m := d.counts.metrics
	s.Put(m.build, 1, "sentinel", st.Sentinel.Version)
	s.Put(m.started, float64(st.Sentinel.Started.UnixMilli())/1000)
	s.Flag(m.tilt, st.Sentinel.Tilt)
	s.Put(m.handshakes, float64(st.Sentinel.RefusedHandshakes))
	s.Put(m.masters, float64(len(st.Masters)))
	told := map[[3]string]bool{} // what is about the sentinels is found with each master
	for i := range st.Masters {
		m.master(s, &st.Masters[i])
		m.texts(s, &st.Masters[i])
		for _, f := range st.Masters[i].Findings {
			if key := [3]string{f.Master, f.Kind, f.About}; !told[key] {
				told[key] = true
				s.Put(m.finding, 1, f.Master, f.Kind, f.Health.String(), f.About)
			}
		}
	}
	m.cluster(s, &st.Cluster)
	d.counts.add(finished)
	d.counts.put(s, st.Masters)
	return nil
}

// texts are the sentences of what was found, each once.
func (m *metrics) texts(s *web.Samples, x *overview.Master) {
	told := map[[3]string]bool{}
	for i, f := range x.Findings {
		if key := [3]string{f.Kind, f.About, f.Steady()}; !told[key] {
			told[key] = true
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
		if r.LagBytes >= 0 { // nobody knows it otherwise
			s.Put(m.lagBytes, float64(r.LagBytes), x.Name, r.Addr)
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
		s.Put(m.storeFreeBy, float64(c.Store.Free))
	}
}

// counts has the numbers of failovers since the sentinel started. They cannot be taken from its
// history, which forgets the oldest.
type counts struct {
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

// stepBounds are those of the histogram, in seconds.
var stepBounds = [...]float64{0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60, 180}

func newCounts() *counts {
	c := &counts{metrics: describe(), seen: map[uint64]int{}, ended: map[[2]string]uint64{}, buckets: map[string]*distribution{}}
	for _, step := range overview.StepNames() {
		b := &distribution{below: map[float64]uint64{}}
		for _, bound := range stepBounds {
			b.below[bound] = 0
		}
		c.buckets[step] = b
	}
	return c
}

// add counts what has ended since the last time.
func (c *counts) add(finished []overview.Finished) {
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

// put writes the counters of the masters there are; one that did not happen is 0, so that
// the first shows as an increase.
func (c *counts) put(s *web.Samples, masters []overview.Master) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range masters {
		for _, outcome := range overview.Outcomes() {
			s.Put(c.metrics.failovers, float64(c.ended[[2]string{masters[i].Name, outcome}]), masters[i].Name, outcome)
		}
	}
	for step, d := range c.buckets {
		below := make(map[float64]uint64, len(d.below))
		for bound, n := range d.below {
			below[bound] = n
		}
		s.Distribution(c.metrics.steps, d.count, d.sum.Seconds(), below, step)
	}
}

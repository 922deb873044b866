package proxy

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math"
	"os"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/tick"
)

const (
	// maxReplicas limits how many replicas the read port considers.
	maxReplicas = 64
	// rejoinDelay is how long a replica that was taken off the read-only port must stay within half the
	// lag limit before it gets clients again.
	rejoinDelay = 5 * time.Second
	// maxSampleInterval is the longest time between two INFO requests to a data server, except in a large fleet.
	maxSampleInterval = 250 * time.Millisecond
)

// sample is a data server's replication state. If the server did not respond, only the timestamp is
// set.
type sample struct {
	at              time.Time // when INFO was sent
	master          bool
	linkUp, syncing bool
	linkDownFor     time.Duration // negative if the link has never been up
	replID, replID2 string
	offset          int64
	zone            string      // sampled only once per connection, unless the proxy has a zone
	sites           *info.Sites // a master's distant-zones; nil until the sentinels have appointed it
	runID           string      // sampled at least once per connection
}

func parseSample(at time.Time, text string) sample {
	s := info.ParseServer(text, time.Time{})
	offset := cmp.Or(s.Offset, s.MasterOffset)
	if !s.Known() {
		offset = -1
	}
	var sites *info.Sites
	if s.NoLoss.Leads || !s.NoLoss.On {
		parsed, _ := info.ParseSites(s.NoLoss.Sites) // none if the field is missing
		sites = &parsed
	}
	return sample{at: at, sites: sites, master: s.Role == info.RoleMaster, linkUp: s.MasterLinkUp, syncing: s.Syncing, linkDownFor: s.MasterLinkDown,
		replID: s.ReplID, replID2: s.ReplID2, offset: offset, zone: s.Placement.Zone, runID: s.RunID}
}

// replicaPool decides which replicas serve the read port. It does no I/O.
//
// A connected replica that has reached an offset which the master reported at time t has every write up
// to t. That evidence lasts until t + maxLag, so reads continue during a short failover. A master that
// has failed takes no writes, so replicas fall no further behind until it is replaced.
type replicaPool struct {
	maxLag   time.Duration
	history  []sample // the master's samples, oldest first, from maxLag before the last one
	replicas map[string]*replica
	runIDs   map[string]string // the last process at each address, even if it is no candidate now

	sites      info.Sites
	masterZone string
}

type replica struct {
	currentAt time.Time // the replica has every write made up to this time
	last      sample
	eligible  bool
	notBefore time.Time // earliest time to serve reads again (see rejoinDelay); zero if never removed
}

func (p *replicaPool) observeMaster(s sample) {
	if s.master && s.replID != "" && s.offset >= 0 {
		p.history = slices.DeleteFunc(p.history, func(old sample) bool { return s.at.Sub(old.at) > p.maxLag })
		p.history = append(p.history, s)
		p.sites, p.masterZone = *cmp.Or(s.sites, &p.sites), s.zone
	}
}

func (p *replicaPool) observeReplica(addr string, s sample) {
	r := p.replicas[addr]
	if r == nil {
		r = &replica{}
		p.replicas[addr] = r
	}
	related := slices.ContainsFunc(p.history, func(m sample) bool { return m.replID == s.replID || m.replID == s.replID2 })
	related = related || len(p.history) == 0 && s.replID == r.last.replID // see restore
	// The replica's dataset was replaced, so earlier samples no longer show how current it is.
	if !related || s.syncing || s.offset < r.last.offset {
		r.currentAt = time.Time{}
	}
	r.last = s
	for _, m := range p.history {
		if s.linkUp && m.replID == s.replID && m.offset <= s.offset {
			r.currentAt = m.at
		}
	}
}

// observeProcess takes a replica that has restarted off the read port, because sessions that have already
// reconnected take it for the previous process.
func (p *replicaPool) observeProcess(addr, runID string) {
	previous := cmp.Or(p.runIDs[addr], runID)
	p.runIDs[addr] = cmp.Or(runID, previous)
	if p.runIDs[addr] != previous {
		p.replicas[addr].currentAt = time.Time{}
	}
}

func (p *replicaPool) save() (saved []savedReplica) {
	for addr, r := range p.replicas {
		if r.eligible {
			saved = append(saved, savedReplica{addr, p.runIDs[addr], r.last.replID, r.last.zone, r.currentAt})
		}
	}
	return saved
}

// restore continues with the previous process's evidence, so that its clients need not use the master until the
// lag has been measured again.
func (p *replicaPool) restore(saved []savedReplica) {
	for _, r := range saved {
		p.runIDs[r.Addr] = r.RunID
		p.replicas[r.Addr] = &replica{currentAt: r.CurrentAt, last: sample{replID: r.ReplID, zone: r.Zone}, eligible: true}
	}
}

// lagBehindFailed returns how far r was behind a master that has been silent since the given time.
func (p *replicaPool) lagBehindFailed(r *replica, silentSince time.Time) time.Duration {
	s, currentAt := r.last, r.currentAt
	switch n := len(p.history); {
	case s.offset < 0 || s.syncing:
		return math.MaxInt64
	// The proxy has started since. A partitioned replica may still report its link as up, but is behind.
	case n == 0 && !s.master && s.linkDownFor >= 0 && s.offset == p.highestOffset():
		currentAt = s.at.Add(-s.linkDownFor)
	case n > 0:
		last := p.history[n-1]
		if last.at.After(silentSince) {
			silentSince = last.at
		}
		if last.replID == s.replID && last.offset <= s.offset {
			currentAt = last.at
		}
	}
	return silentSince.Sub(currentAt)
}

func (p *replicaPool) highestOffset() (offset int64) {
	for _, r := range p.replicas {
		offset = max(offset, r.last.offset)
	}
	return offset
}

// choose returns the candidate replicas that are current enough to serve reads. silentSince is zero unless
// the master has failed. It discards the state of replicas that are not among the candidates.
func (p *replicaPool) choose(now, silentSince time.Time, candidates []string) (eligible []string) {
	maps.DeleteFunc(p.replicas, func(addr string, _ *replica) bool { return !slices.Contains(candidates, addr) })
	for addr, r := range p.replicas {
		switch lag := now.Sub(r.currentAt); {
		case lag <= p.maxLag/2 && !now.Before(r.notBefore), r.eligible && lag <= p.maxLag,
			!silentSince.IsZero() && p.lagBehindFailed(r, silentSince) <= p.maxLag:
			r.eligible, eligible = true, append(eligible, addr)
		case r.eligible, lag > p.maxLag/2 && !r.notBefore.IsZero():
			r.eligible, r.notBefore = false, now.Add(rejoinDelay)
		}
	}
	slices.Sort(eligible)
	return eligible
}

// nearest returns the eligible replicas in zone, or all of them if it has none. A master in the zone does
// not count, because the read port exists to take load off the master. But distant standbys serve only a
// proxy in their own site.
func (p *replicaPool) nearest(zone string, eligible []string) []string {
	isStandby := func(zone string) bool { return p.sites.Separates(info.ZoneIDOf(p.masterZone), info.ZoneIDOf(zone)) }
	if !isStandby(zone) {
		eligible = slices.DeleteFunc(slices.Clone(eligible), func(addr string) bool { return isStandby(p.replicas[addr].last.zone) })
	}
	local := slices.DeleteFunc(slices.Clone(eligible), func(addr string) bool { return p.replicas[addr].last.zone != zone })
	if zone == "" || len(local) == 0 {
		return eligible
	}
	return local
}

// sampleServer reports a data server's replication state until ctx is canceled.
func (d *router) sampleServer(ctx context.Context, addr string) {
	s := sampler{opts: d.opts, addr: addr}
	defer s.close()
	for failing, zone := false, ""; ; {
		at, reused := time.Now(), s.conn != nil
		text, err := s.info(ctx)
		// Retry on a new connection, because sentinels disconnect the clients of a server that they
		// reconfigure.
		if err != nil && reused {
			text, err = s.info(ctx)
		}
		if err != nil && !failing && ctx.Err() == nil {
			d.opts.Log.Warn().Str("server", addr).Str("cause", describe(err)).Msg("The read port cannot measure the replication lag")
		}
		failing = err != nil
		latest := parseSample(at, text)
		if latest.runID == "" { // it lacks the section with the zone
			latest.zone = zone
		}
		zone = latest.zone
		d.call(ctx, func() { d.observeServer(addr, latest) })
		if !s.wait(ctx, d.sampleInterval(err)) {
			return
		}
	}
}

// sampleInterval returns the time until the next sample, after one that ended with err. A large fleet samples less
// often, unless only the samples tell the servers' processes apart.
func (d *router) sampleInterval(err error) time.Duration {
	limit := d.opts.MaxLag / 10
	usual := min(limit, maxSampleInterval)
	if err != nil || slices.ContainsFunc(d.ports, func(p *port) bool { return p.loops[0].shared.NeedsRunID() }) {
		return retryDelay(err, usual)
	}
	return d.opts.fleet.stretch(usual, limit)
}

// watchProcess notices the restarts of a master that tells sessions no run ID, until ctx is canceled.
func (d *router) watchProcess(ctx context.Context, addr string) {
	s := sampler{opts: d.opts, addr: addr}
	defer s.close()
	for {
		reused := s.conn != nil
		text, err := s.info(ctx)
		if err != nil && reused {
			continue
		}
		d.noteProcess(addr, parseSample(time.Time{}, text).runID)
		if !sleep(ctx, retryDelay(err, maxSampleInterval), nil) {
			return
		}
	}
}

// sampler is a connection to a data server that is reopened on demand.
type sampler struct {
	opts *Options
	addr string
	conn *client.Conn
}

func (s *sampler) info(ctx context.Context) (text string, err error) {
	ctx, cancel := context.WithTimeout(ctx, s.opts.Timeout)
	defer cancel()
	sections := []string{"replication"} // Redis 6.2 accepts only one per command
	if s.conn == nil || s.opts.Zone != "" {
		sections = append(sections, "server")
	}
	if s.conn == nil {
		if s.conn, err = client.Dial(ctx, "tcp", s.addr, s.opts.serverOptions()); err != nil {
			return "", err
		}
	}
	for _, section := range sections {
		v, err := s.conn.Do(ctx, "INFO", section)
		if err != nil {
			s.close()
			return "", err
		}
		text += v.Text()
	}
	return text, nil
}

// wait returns after d, or earlier if the server closes the connection, as it does when it restarts. It returns false
// if ctx is canceled.
func (s *sampler) wait(ctx context.Context, d time.Duration) bool {
	if s.conn == nil || d <= maxSampleInterval {
		return tick.Sleep(ctx, d, nil)
	}
	if !tick.Sleep(ctx, maxSampleInterval, nil) {
		return false
	}
	nc := s.conn.NetConn()
	defer context.AfterFunc(ctx, func() { nc.Close() })()
	now := time.Now()
	_ = nc.SetReadDeadline(now.Add(tick.Delay(now, d-maxSampleInterval))) // the read reports a closed connection
	if _, err := nc.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
		s.close()
	}
	return ctx.Err() == nil
}

func (s *sampler) close() {
	if s.conn != nil {
		s.conn.Close()
		s.conn = nil
	}
}

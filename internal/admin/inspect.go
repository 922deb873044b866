package admin

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/internal/desired"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/topology"
)

// sentinelView holds the replies of one sentinel.
type sentinelView struct {
	addr    string
	at      time.Time // time of the query
	err     error     // set if the query failed
	id      string
	info    fields      // raw INFO, for the sentinel-specific fields
	process info.Server // parsed INFO, for the fields shared with data servers
	masters []fields
	entries []resp.Value                 // the unparsed reply to SENTINEL MASTERS
	raft    resp.Value                   // SENTINEL RAFT STATUS; Vedette only
	backups map[string]*topology.Backups // see fetchBackups

	monitored []string // names of all masters, including those not requested
}

// report holds the details of one master, from the most up-to-date sentinel.
type report struct {
	source    *sentinelView
	master    fields
	err       error // set if fetching the fields below failed
	replicas  []fields
	sentinels []fields
	ckquorum  resp.Value
	cache     resp.Value // INFO-CACHE
	why       resp.Value
	history   resp.Value
	facts     *topology.Set // SENTINEL FACTS; nil if unsupported

	rejected map[*sentinelView][]topology.WrongAddress // see fetchRejectedReplicas
}

// nodeReply is the result of querying a data server.
type nodeReply struct {
	info   *info.Server    // nil if the server did not reply
	config *desired.Server // nil if its settings and users were not read
	err    error
}

// Inspect queries the seed sentinels, their peers and all data servers. It never fails: connection
// errors are recorded in the snapshot.
func (d *Deployment) Inspect(ctx context.Context) *Snapshot {
	views := d.fetchViews(ctx, d.access.Sentinels)
	d.excludeForeign(ctx, views)
	views = append(views, d.fetchViews(ctx, d.discoverSentinels(ctx, views))...)
	d.excludeForeign(ctx, views)
	reports := d.fetchReports(ctx, views)
	d.fetchDirectWriters(ctx, reports)
	return compose(time.Now(), d.access.Master, views, reports, d.fetchNodes(ctx, reports))
}

// forEachParallel calls f concurrently for every element and waits for all calls.
func forEachParallel[T any](list []T, f func(i int, e T)) {
	var wg sync.WaitGroup
	for i, e := range list {
		wg.Go(func() { f(i, e) })
	}
	wg.Wait()
}

func (d *Deployment) fetchViews(ctx context.Context, addrs []string) []*sentinelView {
	views := make([]*sentinelView, len(addrs))
	forEachParallel(addrs, func(i int, addr string) { views[i] = d.fetchView(ctx, addr) })
	return views
}

func (d *Deployment) fetchView(ctx context.Context, addr string) *sentinelView {
	a := &sentinelView{addr: addr, at: time.Now()}
	replies, err := d.querySentinel(ctx, addr, []any{"INFO"}, []any{"SENTINEL", "MYID"}, []any{"SENTINEL", "MASTERS"})
	if err != nil {
		a.err = err
		return a
	}
	if a.err = replies[2].Err(); a.err != nil {
		return a
	}
	a.info, a.id = infoFields(replies[0].Text()), replies[1].Text()
	a.process = info.ParseServer(replies[0].Text(), time.Time{})
	// Redis before 6.2 has no SENTINEL MYID.
	if replies[1].Err() != nil {
		a.id = ""
	}
	for _, m := range replies[2].Array {
		a.masters = append(a.masters, toFields(m))
	}
	a.entries, a.monitored = replies[2].Array, NamesOf(replies[2])
	a.masters = d.access.filterMasters(a.masters)
	if a.isVedette() {
		if replies, err := d.querySentinel(ctx, addr, []any{"SENTINEL", "RAFT-STATUS"}); err == nil {
			a.raft, a.backups = replies[0], d.fetchBackups(ctx, a)
		}
	}
	return a
}

func (a *sentinelView) isVedette() bool { return a.info["vedette_version"] != "" }

func (a *sentinelView) master(name string) fields {
	for _, m := range a.masters {
		if m["name"] == name {
			return m
		}
	}
	return nil
}

// unqueriedMembers returns the addresses of the Raft members that are not in views. It is the only way
// to discover peers when no master is monitored.
func unqueriedMembers(views []*sentinelView) (addrs []string) {
	for _, a := range views {
		for id, addr := range sentinelAddrs(a.raft) {
			queried := slices.ContainsFunc(views, func(a *sentinelView) bool { return a.addr == addr || a.id == id })
			if addr != "" && !queried && !slices.Contains(addrs, addr) {
				addrs = append(addrs, addr)
			}
		}
	}
	slices.Sort(addrs)
	return addrs
}

// discoverSentinels returns the addresses of peer sentinels that have not been queried yet.
func (d *Deployment) discoverSentinels(ctx context.Context, views []*sentinelView) (addrs []string) {
	names := masterNames(views)
	if len(names) == 0 {
		return unqueriedMembers(views)
	}
	for _, name := range names {
		for _, a := range views {
			if a.err != nil || a.master(name) == nil {
				continue
			}
			replies, err := d.querySentinel(ctx, a.addr, []any{"SENTINEL", "SENTINELS", name})
			if err != nil {
				continue
			}
			for _, s := range replies[0].Array {
				f := toFields(s)
				queried := slices.ContainsFunc(views, func(a *sentinelView) bool {
					return a.addr == f.addr() || a.id != "" && a.id == f["runid"]
				})
				// A sentinel that has just joined has no address for a member that is down.
				if !queried && f["ip"] != "" && !slices.Contains(addrs, f.addr()) {
					addrs = append(addrs, f.addr())
				}
			}
			break
		}
	}
	return addrs
}

// masterNames returns the sorted names of the masters that any sentinel monitors.
func masterNames(views []*sentinelView) (names []string) {
	for _, a := range views {
		for _, m := range a.masters {
			names = append(names, m["name"])
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// fetchReports fetches the details of each master from its best source. If that sentinel stops
// responding, the next best is tried, so that a missing reply is not mistaken for a master without
// replicas.
func (d *Deployment) fetchReports(ctx context.Context, views []*sentinelView) []*report {
	names := masterNames(views)
	reports := make([]*report, len(names))
	forEachParallel(names, func(i int, name string) {
		left := slices.Clone(views)
		for w := bestSource(left, name); w != nil; w = bestSource(left, name) {
			r := d.fetchReport(ctx, w, name)
			if r.err == nil || reports[i] == nil {
				reports[i] = r
			}
			if r.err == nil {
				r.rejected = d.fetchRejectedReplicas(ctx, left, r)
				return
			}
			left = slices.DeleteFunc(left, func(a *sentinelView) bool { return a == w })
		}
	})
	return reports
}

func (d *Deployment) fetchReport(ctx context.Context, w *sentinelView, name string) *report {
	r := &report{source: w, master: w.master(name)}
	commands := [][]any{{"SENTINEL", "REPLICAS", name}, {"SENTINEL", "SENTINELS", name},
		{"SENTINEL", "CKQUORUM", name}, {"SENTINEL", "INFO-CACHE", name}}
	if w.isVedette() {
		commands = append(commands, []any{"SENTINEL", "WHY", name}, []any{"SENTINEL", "HISTORY", name, "COUNT", historyDepth},
			[]any{"SENTINEL", "FACTS", name})
	}
	replies, err := d.querySentinel(ctx, w.addr, commands...)
	if err != nil {
		r.err = err
		return r
	}
	r.replicas, r.sentinels = toFieldsList(replies[0]), toFieldsList(replies[1])
	r.ckquorum, r.cache = replies[2], replies[3]
	if w.isVedette() {
		r.why, r.history, r.facts = replies[4], replies[5], factsOf(replies[6], name)
	}
	return r
}

// fetchRejectedReplicas asks the sentinels that count fewer replicas than the source of r which addresses they
// reject. A replica that a sentinel has merely not discovered yet is not among those.
func (d *Deployment) fetchRejectedReplicas(ctx context.Context, views []*sentinelView, r *report) map[*sentinelView][]topology.WrongAddress {
	name, rejected := r.master["name"], map[*sentinelView][]topology.WrongAddress{}
	for _, w := range views {
		m := w.master(name)
		if m == nil || !w.isVedette() || m.int("num-slaves") >= r.master.int("num-slaves") {
			continue
		}
		replies, err := d.querySentinel(ctx, w.addr, []any{"SENTINEL", "FACTS", name})
		if err != nil {
			continue // it has just replied, so the next inspection reports why it no longer does
		}
		if f := factsOf(replies[0], name); f != nil {
			rejected[w] = f.WrongAddresses
		}
	}
	return rejected
}

func factsOf(v resp.Value, name string) *topology.Set {
	f := &topology.Set{}
	if v.Err() != nil || json.Unmarshal(v.Bytes(), f) != nil || f.Name != name {
		return nil
	}
	return f
}

// historyDepth is the number of history records searched for the last failover. Refused attempts also
// have records.
const historyDepth = 20

// errPaused is recorded for a server that was skipped because the query would block.
var errPaused = errors.New("all clients are blocked by CLIENT PAUSE")

// clientsPaused reports whether the sentinel has seen CLIENT PAUSE ALL in effect on addr.
func (r *report) clientsPaused(addr string) bool {
	if r.facts == nil {
		return false
	}
	return slices.ContainsFunc(r.facts.Servers(), func(s *topology.Server) bool {
		return s.Addr == addr && s.Up && s.Info.PausedAll && s.Info.Paused > 0
	})
}

// fetchNodes fetches the INFO, settings and users of every data server.
func (d *Deployment) fetchNodes(ctx context.Context, reports []*report) map[string]nodeReply {
	var addrs []string
	for _, r := range reports {
		addrs = append(addrs, r.master.addr())
		for _, f := range r.replicas {
			addrs = append(addrs, f.addr())
		}
	}
	slices.Sort(addrs)
	addrs = slices.Compact(addrs)
	var mu sync.Mutex
	nodes := map[string]nodeReply{}
	forEachParallel(addrs, func(_ int, addr string) {
		t := nodeReply{err: errPaused}
		if !slices.ContainsFunc(reports, func(r *report) bool { return r.clientsPaused(addr) }) {
			t = d.fetchNode(ctx, addr)
		}
		mu.Lock()
		defer mu.Unlock()
		nodes[addr] = t
	})
	return nodes
}

func (d *Deployment) fetchNode(ctx context.Context, addr string) nodeReply {
	replies, err := d.queryNode(ctx, addr, []any{"INFO"})
	if err == nil {
		err = replies[0].Err()
	}
	if err != nil {
		return nodeReply{err: err}
	}
	in := info.ParseServer(replies[0].Text(), time.Now())
	return nodeReply{info: &in, config: d.readConfig(ctx, addr, in)}
}

package proxy

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/internal/proxymsg"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/web"
)

// maxMembers limits the members that a sentinel can make the proxy subscribe to.
const maxMembers = 8

// markerRoute is what the sentinels report about no-loss mode over Redis.
type markerRoute struct {
	known bool // a sentinel has told the proxy whether it is on
	// undecided is set until then, if the mode is likely to be on. Redis servers get no request meanwhile.
	undecided bool

	on      bool
	reads   bool     // no-loss-reads is not local
	members []string // host:port, including the master
	replIDs []string // see [session.Master.ReplIDs]
}

// marks reports whether the sentinel says that no-loss mode over Redis is enabled.
func (r *report) marks() bool { return r.Field(proxymsg.FieldMembers) != "" }

func (r *report) catchingUp() bool { return r.Field(proxymsg.FieldCatchingUp) != "" }

// mayBeStale reports whether the sentinel may have missed a change of the mode.
func (r *report) mayBeStale() bool { return r.catchingUp() || r.Field("no-quorum") != "" }

// next returns the mode that follows m, given the reports about the current master and the number of known sentinels.
//
// A needless marker costs time, but a missing one can cost a write. One sentinel therefore turns the mode on, and only
// a majority turns it off. That majority overrules a sentinel that has lost its quorum, which may be stale indefinitely.
func (m markerRoute) next(current []report, known int) markerRoute {
	stale := func(r report) bool { return r.mayBeStale() }
	var on, off []report
	expected := false // a sentinel that is catching up has no-loss in its file
	for _, r := range current {
		switch {
		case r.marks():
			on = append(on, r)
		case r.catchingUp():
			expected = expected || r.Field("no-loss-state") != ""
		default:
			off = append(off, r)
		}
	}
	offByMajority := 2*len(off) > known
	if upToDate := slices.DeleteFunc(slices.Clone(on), stale); offByMajority || len(upToDate) > 0 {
		on = upToDate
	}
	switch {
	case len(on) > 0:
		return enabledBy(on)
	case offByMajority, !m.on && len(slices.DeleteFunc(off, stale)) > 0:
		return markerRoute{known: true}
	}
	m.undecided = !m.known && (m.undecided || expected)
	return m
}

// enabledBy returns the strictest mode in reports, all of which have members.
func enabledBy(on []report) markerRoute {
	members := strings.Split(on[0].Field(proxymsg.FieldMembers), ",")
	next := markerRoute{known: true, on: true, members: members[:min(len(members), maxMembers)]}
	for _, r := range on {
		listed := strings.Split(r.Field(proxymsg.FieldMembers), ",")
		next.members = slices.DeleteFunc(next.members, func(addr string) bool { return !slices.Contains(listed, addr) })
		if id := r.Field(proxymsg.FieldReplID); id != "" && !slices.Contains(next.replIDs, id) {
			next.replIDs = append(next.replIDs, id)
		}
		next.reads = next.reads || r.Field("no-loss-reads") != "local"
	}
	slices.Sort(next.members)
	return next
}

// markerStatus is the state of no-loss mode over Redis on a main port.
type markerStatus struct {
	on      bool   // on all event loops
	members int    // the fewest subscriptions of an event loop
	fault   string // why members deliver no markers
}

// markerStatusOf returns the state of the main port among ports. Any goroutine may call it.
func markerStatusOf(ports []*port) markerStatus {
	s := markerStatus{on: true, members: maxMembers}
	for _, l := range loopsOf(ports) {
		if l.readOnly { // a read port acknowledges no write
			continue
		}
		l.call(func() {
			s = markerStatus{s.on && l.shared.Markers.On, min(s.members, len(l.shared.Members)), cmp.Or(s.fault, l.markers.fault())}
		})
	}
	return s
}

// reportMarkers sets the marker fields of a heartbeat. Any goroutine may call it.
func (d *router) reportMarkers(h *proxymsg.Heartbeat) {
	s := markerStatusOf(d.ports)
	h.Markers = proxymsg.MarkersOff
	if s.on {
		h.Markers = proxymsg.MarkersOn
	}
	fault := resp.Printable(cmp.Or(s.fault, d.preflight.fault()))
	h.MarkerFault = strings.ToValidUTF8(fault[:min(len(fault), proxymsg.MaxText)], "")
}

func (x *endpoint) gatherMarkers(out *web.Samples) {
	if s := markerStatusOf(x.ports); s.on && x.opts.Port != 0 {
		out.Put(web.Gauge("vedette_proxy_marker_members", "Members from which the proxy can receive markers, in no-loss mode over Redis.", "master"),
			float64(s.members), x.opts.Master)
	}
}

// preflightInterval is the time between checks of the proxy's permissions while the mode is off.
const preflightInterval = 5 * time.Second

// markerPreflight finds out, before the mode is enabled, that the proxy would not be allowed to receive markers. The
// sentinels can then refuse to enable it.
type markerPreflight struct {
	running map[string]context.CancelFunc // stops the goroutine that checks each server, by address
	faults  sync.Map                      // by address; only those of running checks
}

// preflightServers returns the servers to check: all members of a set that could enter the mode.
func (d *router) preflightServers() []string {
	t := d.topology
	if t.markers.on || d.opts.Port == 0 || d.shard != nil || d.registered.Load() == 0 {
		return nil
	}
	probed := d.lastProbe().Result
	isRedis := probed == proxymsg.ResultPing || (probed == proxymsg.ResultSkipped && d.ports[0].loops[0].shared.NeedsRunID())
	if replicas := t.replicas(); isRedis && len(replicas) == 2 {
		return append(replicas, t.master().Addr)
	}
	return nil
}

// checkSubscription tries to subscribe at addr, until ctx is canceled. It records only refusals.
func (d *router) checkSubscription(ctx context.Context, addr string) {
	defer d.preflight.faults.Delete(addr)
	for {
		c, _, err := dialSubscription(ctx, d.opts, addr, proxymsg.MarkerPrefix+"m:check")
		if err == nil {
			c.Close()
			d.preflight.faults.Delete(addr)
		} else if isDenied(err) {
			d.preflight.faults.Store(addr, describeSubscription(err))
		}
		if !sleep(ctx, preflightInterval, nil) {
			return
		}
	}
}

// fault returns the refusal of the first server that has one, or "". Any goroutine may call it.
func (p *markerPreflight) fault() (first string) {
	for addr, fault := range p.faults.Range {
		if text := fmt.Sprintf("%s: %s", addr, fault); first == "" || text < first {
			first = text
		}
	}
	return first
}

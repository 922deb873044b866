package relay

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/probe"
	"github.com/vedette-ha/vedette/internal/proxymsg"
	"github.com/vedette-ha/vedette/internal/resp"
)

const (
	// recheckInterval is the time between searches while no route works, and between probes of the direct
	// route while another is in use.
	recheckInterval = 500 * time.Millisecond
	// recheckTimeout ends a probe of the direct route before TCP retries. It also ends before the next probe
	// starts, so that the outcomes are counted in order.
	recheckTimeout = recheckInterval - patience
	// stableProbes is how many consecutive probes must succeed before the direct route is used again.
	stableProbes = 8
	// reportAfter is how long searches must fail before that is reported. By then, the sentinels know
	// whether the master has failed.
	reportAfter = time.Second
	// refusalMemory is how long a sentinel is not asked again after a lasting refusal, which it may log.
	refusalMemory = 10 * time.Second
	noResponse    = "no response"
)

// searcher is the state of [Dialer.Run].
type searcher struct {
	*Dialer
	refusals   map[string]refusal // by sentinel
	goodProbes int
	probing    sync.WaitGroup
}

type refusal struct {
	reason string
	at     time.Time
}

// outcome is the result of probing a route.
type outcome struct {
	path  *path
	route string
	err   error
}

// Run searches for routes when necessary, until ctx is canceled.
func (d *Dialer) Run(ctx context.Context) {
	s := searcher{Dialer: d, refusals: map[string]refusal{}}
	defer s.probing.Wait()
	var recheck <-chan time.Time       // nil while the direct route works
	directProbes := make(chan outcome) // in the background, so that they delay no search
	for {
		if _, route, failing := d.current(); route == direct && !failing {
			recheck = nil
		} else if recheck == nil {
			recheck = time.Tick(recheckInterval)
		}
		select {
		case <-d.doubts:
			if p, route, _ := d.current(); p.addr != "" {
				s.search(ctx, p, route)
			}
		case <-recheck:
			if p, route, failing := d.current(); failing {
				s.search(ctx, p, route)
			} else if route != direct {
				s.probing.Go(func() { d.report(ctx, p, direct, recheckTimeout, directProbes) })
			}
		case o := <-directProbes:
			s.considerReturn(o)
		case <-ctx.Done():
			return
		}
	}
}

// current returns the path to the master, its route, and whether the last search has failed.
func (d *Dialer) current() (p *path, route string, failing bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.path, d.path.route, !d.path.failingAt.IsZero()
}

// probe opens and closes a connection.
func (d *Dialer) probe(ctx context.Context, route, addr string, timeout time.Duration) error {
	dial := func(ctx context.Context, _, addr string) (net.Conn, error) { return d.connect(ctx, route, addr) }
	return probe.Probe{Addr: addr, Timeout: timeout, Dial: dial}.Run(ctx).Err
}

// considerReturn counts a probe of the direct route, and returns to that route once it is stable.
func (s *searcher) considerReturn(o outcome) {
	if p, route, _ := s.current(); p != o.path || route == direct || o.err != nil {
		s.goodProbes = 0
	} else if s.goodProbes++; s.goodProbes >= stableProbes {
		s.use(p, direct, "", false)
	}
}

// search replaces the current route if it does not connect and another does. It takes at least patience,
// which limits its rate.
func (s *searcher) search(ctx context.Context, p *path, current string) {
	began := time.Now()
	failures := map[string]string{}
	route, found := s.race(ctx, p, current, failures)
	// A packet may have been lost, or the master may have started to listen, after the direct probe.
	if found && current == direct && route != direct && s.probe(ctx, direct, p.addr, patience) == nil {
		route = direct
	}
	switch followed, connected := s.progress(p, began); {
	case !followed || ctx.Err() != nil:
		return
	case connected, found && route == current:
		s.use(p, current, failures[direct], false)
	case found:
		s.use(p, route, failures[direct], true)
	default:
		s.fail(p, began, failures)
	}
	select {
	case <-time.After(patience - time.Since(began)):
	case <-ctx.Done():
	}
}

// progress reports whether p still leads to the master, and whether a dial has succeeded since began.
func (d *Dialer) progress(p *path, began time.Time) (followed, connected bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.path == p, p.connectedAt.After(began)
}

// race returns the first route that connects. The current one has a head start. It adds the reasons why the
// others have not connected to failures.
func (s *searcher) race(ctx context.Context, p *path, current string, failures map[string]string) (route string, found bool) {
	ctx, cancel := context.WithTimeout(ctx, s.opts.Timeout)
	defer cancel()
	began, outcomes, pending := time.Now(), make(chan outcome), 0
	start := func(route string) {
		if r, refused := s.refusals[route]; refused && time.Since(r.at) < refusalMemory {
			failures[route] = r.reason
		} else if failures[route] == "" {
			pending, failures[route] = pending+1, silence(route)
			s.probing.Go(func() { s.report(ctx, p, route, s.opts.Timeout+patience, outcomes) }) // outlasts the race
		}
	}
	start(current)
	tick := time.NewTicker(patience)
	defer tick.Stop()
	for {
		select {
		case o := <-outcomes:
			if pending--; o.err == nil {
				return o.route, true
			}
			failures[o.route] = s.noteFailure(o)
		case <-tick.C:
			if followed, connected := s.progress(p, began); !followed || connected {
				return "", false
			}
			if s.opts.Hesitation != nil && time.Since(began) < min(s.opts.Hesitation(), s.opts.Timeout/2) {
				continue
			}
			var sentinels []string
			s.locked(func() { sentinels = p.sentinels })
			for _, route := range append([]string{direct}, sentinels...) {
				start(route)
			}
			if pending == 0 {
				return "", false
			}
		case <-ctx.Done():
			return "", false
		}
	}
}

// report probes a route, and sends the outcome unless ctx is canceled.
func (d *Dialer) report(ctx context.Context, p *path, route string, timeout time.Duration, to chan<- outcome) {
	err := d.probe(ctx, route, p.addr, timeout)
	select {
	case to <- outcome{p, route, err}:
	case <-ctx.Done():
	}
}

func silence(route string) string {
	if route == direct {
		return noResponse
	}
	return "sentinel " + route + ": " + noResponse
}

// noteFailure remembers a lasting refusal, and returns the reason for a failed probe.
func (s *searcher) noteFailure(o outcome) string {
	var failed *routeError
	if errors.As(o.err, &failed) && failed.lasting {
		maps.DeleteFunc(s.refusals, func(_ string, r refusal) bool { return time.Since(r.at) >= refusalMemory })
		s.refusals[o.route] = refusal{failed.reason, time.Now()}
	}
	return client.Reason(o.err)
}

// use records that route works. cause is why the direct route does not, if known, and abandon means that the
// previous route has failed.
func (s *searcher) use(p *path, route, cause string, abandon bool) {
	var before, after proxymsg.LinkFault
	s.locked(func() {
		if abandon {
			p.abandonedAt = time.Now()
		}
		if route != p.route {
			s.goodProbes = 0
			s.setRoute(p, route)
		}
		if before = p.status; route != direct {
			after = proxymsg.LinkFault{Cause: cmp.Or(before.Cause, shorten(cause), noResponse), Relay: route}
		}
		p.status, p.failingAt = after, time.Time{}
	})
	switch log := &s.opts.Log; {
	case after == before:
	case route == direct:
		log.Info().Str("server", p.addr).Msg("The proxy reaches the master directly again")
	default:
		log.Warn().Str("server", p.addr).Str("cause", after.Cause).Str("sentinel", route).
			Msg("The proxy cannot reach the master directly, and connects through a sentinel")
	}
}

// fail records that no route works. That is a fault of the link only if a sentinel sees none in the master.
func (s *searcher) fail(p *path, began time.Time, failures map[string]string) {
	var before, after proxymsg.LinkFault
	s.locked(func() {
		if before, after = p.status, p.status; p.failingAt.IsZero() {
			p.failingAt = began
		}
		var reasons []string
		for _, sentinel := range slices.Sorted(slices.Values(p.sentinels)) {
			reasons = append(reasons, cmp.Or(failures[sentinel], silence(sentinel)))
		}
		if len(reasons) == 0 {
			after = proxymsg.LinkFault{}
		} else if time.Since(p.failingAt) >= reportAfter {
			after = proxymsg.LinkFault{Cause: shorten(failures[direct]), RelayFault: shorten(strings.Join(reasons, "; "))}
		}
		p.status = after
	})
	if before.RelayFault == "" && after.RelayFault != "" {
		s.opts.Log.Warn().Str("server", p.addr).Str("cause", after.Cause).Str("relays", after.RelayFault).
			Msg("The proxy cannot reach the master, although the sentinels can, and no sentinel relays its connections")
	}
}

// shorten makes text fit into a heartbeat.
func shorten(text string) string {
	text = resp.Printable(text)
	return strings.ToValidUTF8(text[:min(len(text), proxymsg.MaxText)], "")
}

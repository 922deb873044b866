package sentinel

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/probe"
	"github.com/vedette-ha/vedette/internal/topology"
	"github.com/vedette-ha/vedette/sentinel/internal/healthcheck"
	"github.com/vedette-ha/vedette/sentinel/internal/proxyreg"
	"github.com/vedette-ha/vedette/sentinel/link"
)

// This file connects package healthcheck to the links and the failover state machine.

// checkDue reports that a node's check timer has fired.
type checkDue struct{ node *nodeLinks }

// checkDone reports a finished check.
type checkDone struct {
	node  *nodeLinks
	check *healthcheck.Check
}

func (lp *loop) startChecks(n *nodeLinks) {
	n.service.Start(lp.prober, lp.s.id+n.command.Node.String(), len(lp.links), func() { lp.s.enqueueReport(lp.ctx, checkDue{n}) })
}

// measure returns what this sentinel reports to its peers about a server.
func (n *nodeLinks) measure(now time.Time) topology.Service {
	service := n.service.Service(now)
	service.Unreachable = !n.responsive && n.service.Steady(now)
	return service
}

// handleCheckDue starts a check. A node without a working link is skipped: the link is redialing it.
func (lp *loop) handleCheckDue(n *nodeLinks, now time.Time) {
	v, m := &n.service, lp.m.Agreed().Master(n.command.Node.Master)
	v.Timer.Reset(healthcheck.Interval(len(lp.links)))
	if service := n.measure(now); service.Impaired() {
		v.Timer.Expedite(healthcheck.MinInterval) // also renews the report to the peers
	}
	if m == nil {
		return
	}
	lp.reviewSet(m, now)
	if !n.responsive {
		return
	}
	if c := v.Begin(now); c != nil {
		target := lp.s.checkTarget(n, m)
		lp.s.wg.Go(func() {
			target.Run(lp.ctx, c)
			lp.s.enqueueReport(lp.ctx, checkDone{n, c})
		})
	}
}

func (s *Sentinel) checkTarget(n *nodeLinks, m *failover.Master) *healthcheck.Target {
	return &healthcheck.Target{
		Addr: n.command.Address(), InfoCommand: m.Settings.Command("INFO"),
		Dial: s.opts.Dial, Lookup: s.resolver.Lookup, LastIP: s.resolver.Last,
		Login: func() ([]link.Opening, []any) {
			g := n.settings.get().Greeting
			return n.settings.authCommands(s.credentialsFor(n.command.Node, g), g.Auth), []any{g.Client, "SETNAME", s.clientName("check")}
		},
	}
}

// handleCheck records a finished check.
func (lp *loop) handleCheck(n *nodeLinks, c *healthcheck.Check, now time.Time) {
	verdict := n.service.Finish(c, now, healthcheck.LinkState{
		Responsive: n.responsive, RunID: n.parsedInfo.RunID, InfoAt: n.infoAt, Stalled: lp.m.StalledSince(c.Began),
		Retransmits: func() uint32 { return n.command.TCPStats().Retransmits },
	})
	if verdict.Suspect {
		n.service.Timer.Expedite(probe.SuspectInterval)
	}
	if !verdict.Conclusive {
		return
	}
	if verdict.Result == failover.CheckServed {
		lp.acceptCheck(n, c, now)
	}
	if verdict.Suspect {
		lp.checkSiblings(n.command.Node.Master)
	}
	lp.step(failover.ConnectionChecked{At: now, Node: n.command.Node, Result: verdict.Result})
}

// acceptCheck uses what a check has learned from the expected process.
func (lp *loop) acceptCheck(n *nodeLinks, c *healthcheck.Check, now time.Time) {
	n.sampleOffset(now, &c.Info)
	lp.recordConnectTime(n.command.Node, now, c.Took)
	// Follow a server whose name has moved to another of its addresses.
	if name := c.MovedName(); name != "" {
		lp.s.wg.Go(func() { _, _ = lp.s.resolver.Resolve(lp.ctx, name) })
	}
}

// checkSiblings speeds up the checks of a replica set. They show whether a fault is specific to one
// server.
func (lp *loop) checkSiblings(name string) {
	if m := lp.m.Agreed().Master(name); m != nil {
		for _, node := range lp.nodesOf(m) {
			if n := lp.links[node]; n != nil {
				n.service.Timer.Expedite(healthcheck.MinInterval)
			}
		}
	}
}

// timePing records the latency of a PING whose reply has just arrived.
func (lp *loop) timePing(n *nodeLinks, sent, now time.Time) {
	if sent.IsZero() {
		return
	}
	v, took := &n.service, now.Sub(sent)
	onSlow := func() string {
		v.Timer.Expedite(healthcheck.MinInterval)
		tcp := n.command.TCPStats()
		return cmp.Or(v.NetworkCause(tcp.RTT, tcp.Retransmits, took), lp.commandCause(n, now))
	}
	if v.RecordPing(sent, now, lp.m.StalledSince, onSlow) {
		lp.recordLatency(n.command.Node, now, took)
	}
}

// commandStatsTag routes the reply to INFO commandstats.
type commandStatsTag struct{}

// commandCause returns the command that has recently blocked a Redis server, or "", and refreshes the
// statistics. Vedette servers report this themselves.
func (lp *loop) commandCause(n *nodeLinks, now time.Time) string {
	v, node := &n.service, n.command.Node
	m := lp.m.Agreed().Master(node.Master)
	if m == nil || node.IsSentinel() || n.parsedInfo.Vedette {
		return ""
	}
	cause, refresh := v.CommandCause(now)
	if refresh {
		n.command.Send(commandStatsTag{}, []any{m.Settings.Command("INFO"), "commandstats"})
	}
	return cause
}

const (
	// reviewInterval is the period of the checks of the peers' proxy ports, and of the work on the timelines.
	reviewInterval = 3 * time.Second
	maxPortChecks  = 64 // concurrent
)

// review does the periodic work that is too slow for the event loop, until ctx is canceled.
func (s *Sentinel) review(ctx context.Context, prober *probe.Prober) {
	prober.Repeat(ctx, reviewInterval, func() time.Duration {
		var checks []proxyreg.PortCheck
		w := s.ownFacts()
		if s.do(ctx, func(lp *loop) {
			lp.shareTimelines(time.Now())
			lp.noteOnsets(w)
			checks = lp.proxies.DuePortChecks()
		}) != nil {
			return reviewInterval
		}
		for batch := range slices.Chunk(checks, maxPortChecks) {
			results := make([]probe.Result, len(batch))
			var wg sync.WaitGroup
			for i, c := range batch {
				wg.Go(func() {
					results[i] = probe.Probe{Addr: c.Addr, Timeout: healthcheck.Timeout, Dial: s.dialPlain}.Run(ctx)
				})
			}
			wg.Wait()
			_ = s.do(ctx, func(lp *loop) { lp.recordPortChecks(batch, results) }) // fails only at shutdown
		}
		return reviewInterval
	})
}

func (lp *loop) recordPortChecks(checks []proxyreg.PortCheck, results []probe.Result) {
	for i, c := range checks {
		switch r := results[i]; {
		case r.Err == nil:
			c.Succeeded()
		case r.LocalFault():
			if c.EverSucceeded() { // otherwise this host may merely lack IPv6 or a route
				lp.s.signals.Record(info.SignalLocalPorts, info.SignalWarning, info.Example{Text: r.Reason() + " (to " + c.Addr + ")"})
			}
		case !lp.m.StalledSince(r.Began):
			c.Failed(r.Reason())
		}
	}
}

package runner

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/cli/internal/drill/probe"
	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/admin/shards"
	"github.com/vedette-ha/vedette/internal/drill"
	"github.com/vedette-ha/vedette/internal/drill/report"
	"github.com/vedette-ha/vedette/internal/text/screen"
)

// Options configures a drill.
type Options struct {
	Access          admin.Access
	Scenario        string        // one of drill.Scenarios, or drill.Full
	MaxOutage       time.Duration // 0 selects drill.DefaultMaxOutage
	MaxLost         int
	MaxLostRequired bool          // MaxLost also applies to direct connections in no-loss mode over Redis
	ClientTimeout   time.Duration // an objective; 0 only compares the pause with drill.DefaultClientTimeout
	FaultHook       *Hook         // injects the fault; if nil, Redis commands are used
	HealHook        *Hook         // undoes the fault or restarts the node; may be nil
	Restarts        bool          // a service manager restarts stopped processes
	RestartTimeout  time.Duration // how long to wait for an external restart
	Proxy           string        // host:port or NoProxy; "" selects a trusted proxy, if any
	Writers         int
	Every           time.Duration // delay between a writer's writes
	By              string        // user@host
	Version         string        // Vedette version
	// Names, if set, replaces addresses with display names. It affects the screen but not the report.
	Names func(string) string
	// Disposable skips cleanup if the drill is interrupted.
	Disposable bool
}

const (
	// probeTimeout bounds each probe request.
	probeTimeout = time.Second
	// probeKeyTTL expires the probe's keys if the drill is killed before it deletes them.
	probeKeyTTL = time.Hour
)

// Session is one run of a drill against a deployment.
type Session struct {
	o         Options
	d         *admin.Deployment
	screen    *screen.Screen
	executor  *executor
	probe     *probe.Probe
	proxy     drill.ProxyChoice
	toProxy   admin.Access // how to connect to it
	proxied   *probe.Probe // the writers behind the proxy, or nil
	name      string       // master name
	prefix    string       // prefix of the probe's keys
	slots     []int        // hash slots of the probe's keys, in a cluster
	neighbor  string       // the master of another shard, or ""
	scenarios []drill.Scenario
	start     *admin.Snapshot
	plan      drill.Plan
	ids       map[string]string // addresses of sentinels by id
	report    drill.Report
	states    stateHistory

	mu     sync.Mutex // guards events
	events []event    // recorded since the last round
}

// Prepare inspects the deployment and runs the preflight checks. Its only change is to write and delete
// a test key.
func Prepare(ctx context.Context, o Options, scr *screen.Screen) (*Session, error) {
	o.Access.Sentinel.Name, o.Access.Node.Name = clientName, clientName
	s := &Session{o: o, d: admin.Open(o.Access), screen: scr, prefix: "vedette:drill:" + strconv.FormatUint(rand.Uint64(), 36) + ":"}
	if err := s.prepare(ctx); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// Close ends all connections.
func (s *Session) Close() { s.d.Close() }

// Plan returns the result of the preflight.
func (s *Session) Plan() drill.Plan { return s.plan }

// Master returns the master's name and initial address.
func (s *Session) Master() (name, addr string) {
	if m := s.start.Master(s.name); m != nil {
		addr = m.Addr
	}
	return s.name, addr
}

func (s *Session) capabilities() drill.Capabilities {
	caps := drill.Capabilities{FaultText: s.o.FaultHook.text(), HealText: s.o.HealHook.text(), Restarts: s.o.Restarts, RestartTimeout: s.o.RestartTimeout,
		Slots: shards.FormatSlots(s.slots), Neighbor: s.neighbor}
	if m := s.start.Master(s.name); m != nil {
		caps.StandbyZone = drill.StandbyZone(m)
	}
	return caps
}

func (s *Session) prepare(ctx context.Context) (err error) {
	if s.name, err = s.d.MasterName(ctx); err != nil {
		return err
	}
	s.start = afterElection(ctx, s.name, s.d.Inspect)
	s.useAllSentinels(s.start)
	if m := s.start.Master(s.name); m != nil {
		if err := s.chooseSlots(ctx, m); err != nil {
			return err
		}
		s.proxy = s.chooseProxy(ctx, m)
	}
	if s.scenarios, err = drill.SelectScenarios(s.o.Scenario, s.capabilities()); err != nil {
		return err
	}
	s.executor = &executor{d: s.d, name: s.name, slots: s.slots, faultHook: s.o.FaultHook, healHook: s.o.HealHook, aofEnabled: s.aofEnabled}
	s.ids = idsOf(s.start)
	s.plan = s.preflight(ctx, s.start, s.scenarios)
	return nil
}

// afterElection polls for a limited time while the master's status is NOQUORUM, so that a scheduled
// drill is not rejected just because a leader election is in progress.
func afterElection(ctx context.Context, name string, inspect func(context.Context) *admin.Snapshot) *admin.Snapshot {
	return admin.AfterElection(ctx, inspect, func(p *admin.Snapshot) bool {
		m := p.Master(name)
		return m != nil && strings.HasPrefix(m.Verdict, "NOQUORUM")
	})
}

// useAllSentinels reconnects through every responding sentinel in p, because the drill may stop the one
// that the user specified.
func (s *Session) useAllSentinels(p *admin.Snapshot) {
	a := s.o.Access
	a.Sentinels, a.Master = nil, s.name
	for _, g := range p.Sentinels {
		if g.Answered {
			a.Sentinels = append(a.Sentinels, g.Addr)
		}
	}
	if len(a.Sentinels) == 0 {
		return
	}
	s.d.Close()
	s.d = admin.Open(a)
}

// preflight returns the combined preflight result for the scenarios.
func (s *Session) preflight(ctx context.Context, p *admin.Snapshot, scenarios []drill.Scenario) drill.Plan {
	var plans []drill.Plan
	for _, sc := range scenarios {
		var f drill.Facts
		if m := p.Master(s.name); m != nil {
			f = s.facts(ctx, m, drill.Preview(sc, s.name, p, s.capabilities()))
		}
		plans = append(plans, drill.Preflight(sc, s.name, p, f, s.capabilities()))
	}
	return drill.MergePlans(scenarios, plans)
}

// sentinelAddrs returns the sentinels that responded at the start.
func (s *Session) sentinelAddrs() (addrs []string) {
	for _, g := range s.start.Sentinels {
		if g.Answered {
			addrs = append(addrs, g.Addr)
		}
	}
	return addrs
}

// Run runs the drill and returns its report. Canceling ctx aborts the drill, but Run still restores the
// deployment as far as possible before it returns.
func (s *Session) Run(ctx context.Context) *drill.Report {
	s.begin()
	base := context.WithoutCancel(ctx)
	if s.o.Disposable {
		base = ctx
	}
	work, stop := context.WithCancel(base)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stop()
	s.probe = probe.New(probe.Config{Sentinels: s.sentinelAddrs(), Master: s.name, Sentinel: s.o.Access.Sentinel, Node: s.o.Access.Node,
		Writers: s.o.Writers, Every: s.o.Every, Timeout: probeTimeout, Prefix: s.prefix, Slots: s.slots, TTL: probeKeyTTL, OnMasterChange: s.onMasterChange,
		DetectDuplicates: s.proxy.Usable()})
	s.proxied = s.newProxyProbe()
	var ready sync.WaitGroup
	for _, addr := range s.sentinelAddrs() {
		ready.Add(1)
		wg.Go(func() { s.watch(work, addr, ready.Done) })
	}
	wg.Go(func() { s.screen.Live(work.Done()) })
	ready.Wait()
	writing, cancelProbe := context.WithCancel(work)
	var probes sync.WaitGroup
	probes.Go(func() { s.probe.Run(writing) })
	if s.proxied != nil {
		probes.Go(func() { s.proxied.Run(writing) })
	}
	stopProbe := func() { cancelProbe(); probes.Wait() }
	defer stopProbe()

	for i, sc := range s.scenarios {
		last := i == len(s.scenarios)-1
		if !s.round(ctx, work, sc, last, stopProbe) {
			break
		}
	}
	s.finish(ctx)
	return &s.report
}

func (s *Session) begin() {
	s.report = drill.Report{Format: drill.Format, Scenario: s.o.Scenario, Master: s.name, Began: time.Now(), By: s.o.By, Version: s.o.Version,
		Plan: s.plan, Set: drill.Members(s.start, s.name), Unrestored: []drill.Unrestored{},
		Probe: drill.Probe{Writers: s.o.Writers, Every: drill.Millis(s.o.Every)}}
}

// objectives returns the configured objectives for sc, with defaults applied.
func (s *Session) objectives(sc drill.Scenario) drill.Objectives {
	o := drill.Objectives{MaxOutage: drill.Millis(s.o.MaxOutage), MaxLost: s.o.MaxLost}
	if s.o.MaxOutage == 0 {
		o.MaxOutage = drill.DefaultMaxOutage(sc, s.name, s.start)
	}
	o.ClientTimeout, o.ClientTimeoutRequired = drill.Millis(s.o.ClientTimeout), s.o.ClientTimeout > 0
	if !o.ClientTimeoutRequired && s.o.Every < drill.DefaultClientTimeout { // a pause includes the delay between writes
		o.ClientTimeout = drill.Millis(drill.DefaultClientTimeout)
	}
	return o
}

func (s *Session) finish(ctx context.Context) {
	s.report.Took = drill.Millis(time.Since(s.report.Began))
	if err := context.Cause(ctx); err != nil {
		s.report.Interrupted = err.Error()
		if errors.Is(err, screen.ErrOutputClosed) {
			s.report.Interrupted = "the output was closed"
		}
	}
	s.report.Judge()
}

// onMasterChange records that a writer has reached a new master.
func (s *Session) onMasterChange(writer, node string, at time.Time, gap time.Duration) {
	s.recordEvent(event{at, drill.Line{Who: writer, Role: "writer", What: drill.EventWritesResumed,
		Text: fmt.Sprintf("to %s, after a gap of %s", node, drill.Millis(gap).Words())}})
}

// recordEvent adds an event to the timeline and displays it.
func (s *Session) recordEvent(e event) {
	s.mu.Lock()
	s.events = append(s.events, e)
	s.mu.Unlock()
	s.screen.Add(screen.Event{At: e.at, Line: func(since time.Duration) string {
		l := e.line
		l.MS = drill.Millis(since)
		l.Who, l.Text = s.displayText(l.Who), s.displayText(l.Text)
		return report.Line(l, s.screen.Paint)
	}})
}

// displayText applies Options.Names to text.
func (s *Session) displayText(text string) string {
	if s.o.Names == nil {
		return text
	}
	return s.o.Names(text)
}

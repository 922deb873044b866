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

	"github.com/vedette-ha/vedette/internal/tools/admin"
	"github.com/vedette-ha/vedette/internal/tools/drill"
	"github.com/vedette-ha/vedette/internal/tools/drill/probe"
	"github.com/vedette-ha/vedette/internal/tools/drill/report"
	"github.com/vedette-ha/vedette/internal/tools/screen"
	"github.com/vedette-ha/vedette/internal/tools/shards"
)

// Options say what to practise, and how.
type Options struct {
	Access    admin.Access
	Scenario  string        // one of drill.Scenarios, or drill.Full
	MaxOutage time.Duration // 0: what this deployment should manage
	MaxLost   int
	Break     *Tool         // breaks a node, instead of Redis's commands; nil: those do
	Mend      *Tool         // undoes it, or starts a node again; nil: somebody else does
	Restarts  bool          // a service manager starts again what ends
	Return    time.Duration // how long to wait for a node that somebody else starts
	Writers   int
	Every     time.Duration // the rest between two writes of a writer
	By        string        // user@host
	Version   string        // of this program
	// Names puts names in the place of addresses, on the screen alone; nil: there are none.
	Names func(string) string
	// Disposable says that nothing has to be put back if the drill is interrupted.
	Disposable bool
}

const (
	// probePatience is how long the probe waits for a write.
	probePatience = time.Second
	// keepFor is when a key of the probe goes by itself, should the drill be killed.
	keepFor = time.Hour
)

// Session is a drill on a deployment.
type Session struct {
	o         Options
	d         *admin.Deployment
	screen    *screen.Screen
	hands     *hands
	probe     *probe.Probe
	name      string // of the master
	prefix    string // of the probe's keys
	slots     []int  // where they lie, if the master leads a shard of a cluster
	neighbour string // the master of another shard, or ""
	scenarios []drill.Scenario
	start     *admin.Snapshot
	plan      drill.Plan
	ids       map[string]string // addresses of sentinels by id
	report    drill.Report
	states    states

	mu     sync.Mutex // guards events
	events []event    // since the last round
}

// Prepare looks at the deployment and judges whether the drill may begin. It writes one key,
// and removes it.
func Prepare(ctx context.Context, o Options, scr *screen.Screen) (*Session, error) {
	o.Access.Sentinel.Name, o.Access.Node.Name = ownName, ownName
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

// Master is the name of the master, and its address.
func (s *Session) Master() (name, addr string) {
	if m := s.start.Master(s.name); m != nil {
		addr = m.Addr
	}
	return s.name, addr
}

func (s *Session) means() drill.Means {
	return drill.Means{Break: s.o.Break.text(), Mend: s.o.Mend.text(), Restarts: s.o.Restarts, Return: s.o.Return,
		Slots: shards.FormatSlots(s.slots), Neighbour: s.neighbour}
}

func (s *Session) prepare(ctx context.Context) (err error) {
	if s.name, err = s.d.MasterName(ctx); err != nil {
		return err
	}
	s.start = afterElection(ctx, s.name, s.d.Inspect)
	s.know(s.start)
	if m := s.start.Master(s.name); m != nil {
		if err := s.learnSlots(ctx, m); err != nil {
			return err
		}
	}
	if s.scenarios, err = drill.Chosen(s.o.Scenario, s.means()); err != nil {
		return err
	}
	s.hands = &hands{d: s.d, name: s.name, slots: s.slots, breaks: s.o.Break, mends: s.o.Mend, keepsAOF: s.keepsAOF}
	s.ids = idsOf(s.start)
	s.plan = s.judge(ctx, s.start, s.scenarios)
	return nil
}

// afterElection looks until the sentinels could decide on the master name. A drill that a timer starts must not
// be refused because they choose a new leader at that moment.
func afterElection(ctx context.Context, name string, look func(context.Context) *admin.Snapshot) *admin.Snapshot {
	return admin.AfterElection(ctx, look, func(p *admin.Snapshot) bool {
		m := p.Master(name)
		return m != nil && strings.HasPrefix(m.Verdict, "NOQUORUM")
	})
}

// know takes all sentinels of a picture for those to ask from now on: the one that was named
// may be the one that ends.
func (s *Session) know(p *admin.Snapshot) {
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

// judge returns the result of the preflight for several scenarios together.
func (s *Session) judge(ctx context.Context, p *admin.Snapshot, scenarios []drill.Scenario) drill.Plan {
	var plans []drill.Plan
	for _, sc := range scenarios {
		var f drill.Facts
		if m := p.Master(s.name); m != nil {
			f = s.facts(ctx, m, drill.Preview(sc, s.name, p, s.means()))
		}
		plans = append(plans, drill.Preflight(sc, s.name, p, f, s.means()))
	}
	return drill.Together(scenarios, plans)
}

// guards are the sentinels that answer.
func (s *Session) guards() (addrs []string) {
	for _, g := range s.start.Sentinels {
		if g.Answered {
			addrs = append(addrs, g.Addr)
		}
	}
	return addrs
}

// Run carries the drill out. It returns when everything is back in place, as far as that was
// possible: also after the end of ctx, which only ends the drill early.
func (s *Session) Run(ctx context.Context) *drill.Report {
	s.begin()
	whole := context.WithoutCancel(ctx)
	if s.o.Disposable {
		whole = ctx
	}
	work, stop := context.WithCancel(whole)
	var crew sync.WaitGroup
	defer crew.Wait()
	defer stop()
	s.probe = probe.New(probe.Config{Sentinels: s.guards(), Master: s.name, Sentinel: s.o.Access.Sentinel, Node: s.o.Access.Node,
		Writers: s.o.Writers, Every: s.o.Every, Patience: probePatience, Prefix: s.prefix, Slots: s.slots, KeepFor: keepFor, Moved: s.moved})
	var ready sync.WaitGroup
	for _, addr := range s.guards() {
		ready.Add(1)
		crew.Go(func() { s.watch(work, addr, ready.Done) })
	}
	crew.Go(func() { s.screen.Live(work.Done()) })
	ready.Wait()
	writing, quiet := context.WithCancel(work)
	written := make(chan struct{})
	go func() { defer close(written); s.probe.Run(writing) }()
	silence := func() { quiet(); <-written }
	defer silence()

	for i, sc := range s.scenarios {
		last := i == len(s.scenarios)-1
		if !s.round(ctx, work, sc, last, silence) {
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

// objectives are what was asked for, or what such a deployment should manage.
func (s *Session) objectives(sc drill.Scenario) drill.Objectives {
	o := drill.Objectives{MaxOutage: drill.Millis(s.o.MaxOutage), MaxLost: s.o.MaxLost}
	if s.o.MaxOutage == 0 {
		o.MaxOutage = drill.Usual(sc, s.name, s.start)
	}
	return o
}

func (s *Session) finish(ctx context.Context) {
	s.report.Took = drill.Millis(time.Since(s.report.Began))
	if err := context.Cause(ctx); err != nil {
		s.report.Interrupted = err.Error()
		if errors.Is(err, screen.ErrNobodyWatches) {
			s.report.Interrupted = "the output was closed"
		}
	}
	s.report.Judge()
}

// moved is told by the probe of a writer that has found another master.
func (s *Session) moved(writer, node string, at time.Time, gap time.Duration) {
	s.note(event{at, drill.Line{Who: writer, Role: "writer", What: drill.WritesAgain,
		Text: fmt.Sprintf("to %s, %s after its last", node, drill.Millis(gap).Words())}})
}

// note puts an event on the timeline and on the screen.
func (s *Session) note(e event) {
	s.mu.Lock()
	s.events = append(s.events, e)
	s.mu.Unlock()
	s.screen.Add(screen.Event{At: e.at, Line: func(since time.Duration) string {
		l := e.line
		l.MS = drill.Millis(since)
		l.Who, l.Text = s.named(l.Who), s.named(l.Text)
		return report.Line(l, s.screen.Paint)
	}})
}

// named is a text as the screen shows it.
func (s *Session) named(text string) string {
	if s.o.Names == nil {
		return text
	}
	return s.o.Names(text)
}

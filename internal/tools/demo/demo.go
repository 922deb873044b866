// Package demo starts a master, two replicas and three sentinels on this machine, and practises
// failovers on them as `vedette drill` does on a real deployment. What it adds are faults that need
// the processes at hand: signals, and a cable that is pulled (acts.go, inside.go).
package demo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/tools/admin"
	"github.com/vedette-ha/vedette/internal/tools/child"
	"github.com/vedette-ha/vedette/internal/tools/drill"
	"github.com/vedette-ha/vedette/internal/tools/drill/report"
	"github.com/vedette-ha/vedette/internal/tools/drill/runner"
	"github.com/vedette-ha/vedette/internal/tools/loopback"
	"github.com/vedette-ha/vedette/internal/tools/screen"
)

// Options are what the command line asks for.
type Options struct {
	DownAfter time.Duration
	Data      string // path of the data server's program; "" is this one
	Self      string // path of this program
	Version   string // of this program
	NoLoss    bool   // show a partition with and without no-loss operation
	Keep      bool   // the folder with logs and files
	JSON      bool
	NoColor   bool
	Terminal  bool // out is one
}

const (
	masterName  = "demo" // the name under which the sentinels know the set
	members     = 3      // data servers, and as many sentinels
	quorum      = 2
	writerCount = 3
	writePause  = 5 * time.Millisecond
	// settleLimit is how long the set may take to become whole. It is generous: what takes so long
	// has gone wrong.
	settleLimit = 20 * time.Second
	untilPause  = 50 * time.Millisecond
)

// demo is one run.
type demo struct {
	o      Options
	screen *screen.Screen
	dir    string
	set    *loopback.Set
	access admin.Access      // to the set
	names  *strings.Replacer // of addresses; nil before the set runs
	cut    time.Time         // when the master was cut off
	result result
}

// result is the report of all drills, and what only the demo knows. It is the form of its JSON, which
// `vedette drill report` reads, too.
type result struct {
	drill.Report
	Partitions []partition `json:"partitions,omitempty"`
	Folder     string      `json:"folder,omitempty"` // if it is still there
}

// Run does it all. ok says that everything went as it must; err is why it ended early.
func Run(ctx context.Context, o Options, out io.Writer) (ok bool, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	shown := out
	if o.JSON {
		shown = io.Discard
	}
	d := &demo{o: o, screen: screen.New(shown, o.Terminal && !o.JSON, !o.NoColor, cancel)}
	d.result.Report = drill.Report{Format: drill.Format, Scenario: "demo", Master: masterName, Version: o.Version, Began: time.Now(),
		Unrestored: []drill.Unrestored{}}
	if d.dir, err = os.MkdirTemp("", "vedette-demo-"); err != nil {
		return false, err
	}
	err = d.run(ctx)
	d.screen.Close()
	d.judge(ctx, err)
	if o.JSON {
		err = errors.Join(err, report.WriteJSON(out, &d.result))
	} else {
		d.conclude()
	}
	return d.result.Passed && err == nil, err
}

// run takes a set through all acts. It leaves nothing running.
func (d *demo) run(ctx context.Context) (err error) {
	data := ""
	if d.o.Data != "" {
		data = fmt.Sprintf(" The data servers are %s.", d.o.Data)
	}
	d.screen.Print("", d.screen.Paint.Bold(fmt.Sprintf(
		"  Vedette %s: a master, two replicas, three sentinels, %d writers", d.o.Version, writerCount)),
		fmt.Sprintf("  down-after %v, quorum %d, all on this machine.%s", d.o.DownAfter, quorum, data), "")
	if err := d.start(ctx); err != nil {
		return err
	}
	defer d.set.End()
	acts := d.faults()
	if d.o.NoLoss {
		acts = d.partitions()
	}
	for _, a := range acts {
		if err := d.perform(ctx, a); err != nil {
			return err
		}
	}
	return nil
}

// start starts the set, and says who is who.
func (d *demo) start(ctx context.Context) (err error) {
	d.screen.Progress("the processes start, the sentinels find each other")
	c := loopback.Config{Dir: d.dir, Ports: child.NewPorts(), Doors: d.o.NoLoss,
		Watch: loopback.Watch{Name: masterName, Quorum: quorum, DownAfter: d.o.DownAfter}}
	program := d.o.Data
	if program == "" {
		program = d.o.Self
	}
	for range members {
		c.Data, c.Sentinels = append(c.Data, program), append(c.Sentinels, d.o.Self)
	}
	began := time.Now()
	if d.set, err = loopback.Start(ctx, c); err != nil {
		return err
	}
	d.access = admin.Access{Master: masterName}
	var names, lines []string
	for i, p := range d.set.Data {
		name, role := fmt.Sprintf("data-%d", i+1), "replica"
		if i == 0 {
			role = "master"
		}
		names = append(names, d.set.Addr(i), name)
		lines = append(lines, fmt.Sprintf("  %-11s %s  pid %-8d %s", name, d.set.Addr(i), p.PID(), role))
	}
	for i, p := range d.set.Sentinels {
		name := fmt.Sprintf("sentinel-%d", i+1)
		names = append(names, p.Addr(), name)
		lines = append(lines, fmt.Sprintf("  %-11s %s  pid %d", name, p.Addr(), p.PID()))
		d.access.Sentinels = append(d.access.Sentinels, p.Addr())
	}
	d.names = strings.NewReplacer(names...)
	d.screen.Print(append(lines, "",
		fmt.Sprintf("  Ready after %.1f s: the sentinels have found each other and the replicas.", time.Since(began).Seconds()))...)
	return nil
}

// practise runs one drill, and keeps its report.
func (d *demo) practise(ctx context.Context, a act) (*drill.Round, error) {
	s, err := d.prepare(ctx, runner.Options{Access: d.access, Scenario: a.scenario, FaultHook: a.breaks, HealHook: a.mends, RestartTimeout: settleLimit,
		MaxOutage: d.o.DownAfter + settleLimit, MaxLost: a.maxLost, Writers: writerCount, Every: writePause, Version: d.o.Version,
		Names: d.names.Replace, Disposable: true})
	if err != nil {
		return nil, err
	}
	defer s.Close()
	r := s.Run(ctx)
	d.result.add(r)
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	if len(r.Rounds) == 0 || r.Rounds[0].Failure != "" {
		return nil, errors.New("the rest is left out")
	}
	return &r.Rounds[0], nil
}

// prepare waits until nothing keeps the drill from beginning.
func (d *demo) prepare(ctx context.Context, o runner.Options) (*runner.Session, error) {
	for began := time.Now(); ; {
		s, err := runner.Prepare(ctx, o, d.screen)
		if err != nil {
			return nil, err
		}
		plan := s.Plan()
		if plan.Ready() {
			return s, nil
		}
		s.Close()
		if time.Since(began) > settleLimit {
			return nil, fmt.Errorf("%s does not begin: %s", o.Scenario, plan.Obstacle())
		}
		select {
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-time.After(untilPause):
		}
	}
}

// add puts the report of one more drill to those before.
func (r *result) add(more *drill.Report) {
	if r.Rounds == nil {
		r.Plan, r.Set, r.Probe = more.Plan, more.Set, more.Probe
	} else {
		r.Probe.Acked += more.Probe.Acked
		r.Probe.Failed += more.Probe.Failed
		r.Probe.Reads += more.Probe.Reads
		r.Probe.Stale += more.Probe.Stale
	}
	r.Rounds = append(r.Rounds, more.Rounds...)
	r.Unrestored = append(r.Unrestored, more.Unrestored...)
	r.Interrupted = more.Interrupted
}

// judge completes the result. err is why the demo did not come to its end.
func (d *demo) judge(ctx context.Context, err error) {
	r := &d.result
	r.Took = drill.Millis(time.Since(r.Began))
	if ctx.Err() != nil {
		r.Interrupted = err.Error()
	}
	r.Judge()
	if err != nil && ctx.Err() == nil {
		r.Problems = append(r.Problems, err.Error())
	}
	for _, p := range r.Partitions {
		if p.NoLoss && p.Lost > 0 {
			r.Problems = append(r.Problems, fmt.Sprintf("%d answered writes are lost in spite of no-loss operation.", p.Lost))
		}
	}
	r.Passed = r.Passed && len(r.Problems) == 0
	if !d.o.Keep && (r.Passed || r.Interrupted != "") && os.RemoveAll(d.dir) == nil {
		return
	}
	r.Folder = d.dir
}

// conclude shows how it went.
func (d *demo) conclude() {
	r := &d.result
	lines := []string{"", "  Interrupted."}
	if r.Interrupted == "" {
		lines = append(partitionLines(r.Partitions, d.screen.Paint), report.Verdict(&r.Report, d.screen.Paint)...)
	}
	if d.names != nil {
		for i := range lines {
			lines[i] = d.names.Replace(lines[i])
		}
	}
	lines = append(lines, fmt.Sprintf("  %.1f s, nothing left running.", time.Duration(r.Took).Seconds()))
	if r.Folder != "" {
		lines = append(lines, "  Logs and files: "+r.Folder)
	}
	d.screen.Print(append(lines, "")...)
}

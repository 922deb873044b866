package demo

import (
	"context"
	"fmt"
	"syscall"
	"time"

	"github.com/vedette-ha/vedette/internal/tools/drill/report"
	"github.com/vedette-ha/vedette/internal/tools/drill/runner"
)

// act is one drill, with the means of the demo.
type act struct {
	scenario      string
	breaks, mends *runner.Hook
	maxLost       int  // how many acknowledged writes may be lost
	inside        bool // a client is cut off with the master
	noLoss        bool // no-loss operation is switched on before
}

// faults are the acts of the usual demo. Replication is asynchronous: of a master that is gone at
// once, the last write of each writer may have reached no replica.
func (d *demo) faults() []act {
	return []act{
		{scenario: "kill-master", maxLost: writerCount,
			breaks: d.tool("is killed by SIGKILL", func(i int) error { d.set.Data[i].Kill(); return nil }),
			mends:  d.tool("starts again, empty", func(i int) error { return d.set.Data[i].Start() })},
		{scenario: "freeze-master", maxLost: writerCount,
			breaks: d.tool("is frozen by SIGSTOP", func(i int) error { return d.set.Data[i].Signal(syscall.SIGSTOP) }),
			mends:  d.tool("goes on after SIGCONT", func(i int) error { return d.set.Data[i].Signal(syscall.SIGCONT) })},
		{scenario: "switchover"},
	}
}

// partitions cut the master off twice, with a client.
func (d *demo) partitions() []act {
	cut := act{scenario: "partition-master", maxLost: writerCount, inside: true,
		breaks: d.tool("is cut off from all but one client", func(i int) error {
			d.set.Doors[i].Shut()
			d.cut = time.Now()
			return nil
		}),
		mends: d.tool("is reachable again", func(i int) error { d.set.Doors[i].Open(); return nil })}
	safe := cut
	safe.noLoss, safe.maxLost = true, 0
	return []act{cut, safe}
}

// tool does something to the data server that is aimed at.
func (d *demo) tool(text string, use func(i int) error) *runner.Hook {
	return &runner.Hook{Text: text, ProcessOnly: true, Run: func(_ context.Context, t runner.Target) error {
		i, err := d.index(t.Addr)
		if err != nil {
			return err
		}
		return use(i)
	}}
}

// index is the place of a data server in the set.
func (d *demo) index(addr string) (int, error) {
	for i := range d.set.Data {
		if d.set.Addr(i) == addr {
			return i, nil
		}
	}
	return 0, fmt.Errorf("%s is none of our data servers", addr)
}

// perform takes the set through one act.
func (d *demo) perform(ctx context.Context, a act) error {
	if a.noLoss {
		if err := d.switchNoLossOn(ctx); err != nil {
			return fmt.Errorf("switch no-loss operation on: %w", err)
		}
		d.screen.Print("", d.screen.Paint.Bold("  The same with no-loss operation: SENTINEL SET "+masterName+" no-loss yes"))
	}
	if a.inside {
		return d.partition(ctx, a)
	}
	r, err := d.practise(ctx, a)
	if err != nil {
		return err
	}
	text := fmt.Sprintf("  %s acknowledged writes looked up on %s: ", report.Thousands(r.Writes.Checked), d.names.Replace(r.New))
	if r.Writes.Lost == 0 {
		text += d.screen.Paint.Green("all there")
	} else {
		text += d.screen.Paint.Yellow(fmt.Sprintf("%d of the last instant are missing", r.Writes.Lost))
	}
	d.screen.Print("", text)
	return nil
}

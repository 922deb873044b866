package daemon

import (
	"cmp"
	"context"
	"os"

	"github.com/vedette-ha/vedette/cli/internal/startcheck"
	"github.com/vedette-ha/vedette/cli/internal/systemd"
	"github.com/vedette-ha/vedette/internal/exits"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/platform/fscheck"
	"github.com/vedette-ha/vedette/internal/platform/pressure"
	"github.com/vedette-ha/vedette/internal/signals"
	"github.com/vedette-ha/vedette/internal/tick"
	"github.com/vedette-ha/vedette/internal/topology"
)

// This file has a running process check that it would start again, and record why it ends.

// startChecker returns the periodic check of a server or sentinel. It runs in the process while that succeeds.
// The installed binary has the last word, because it may be another version, and because it starts in the
// directory to which relative paths refer. startChecker must be called before the process leaves that directory.
func (p *process) startChecker(b *startcheck.Binary) func(context.Context) error {
	inv := p.nextInvocation()
	if fscheck.IsPipe(inv.File) {
		return func(ctx context.Context) error { _, err := b.Check(ctx); return err }
	}
	file := startcheck.NewConfigFile(inv.File)
	return func(ctx context.Context) error {
		replaced, err := b.Check(ctx)
		if err != nil {
			return err
		}
		if err := file.Check(); err != nil {
			return err
		}
		var conflict error // with the running state, which the installed binary cannot judge
		next, err := loadPlan(inv, nil)
		if err == nil {
			conflict, err = next.compare(ctx, p), checkPlan(next)
		}
		if err != nil || replaced {
			err = b.CheckStart(ctx, inv.Role.String(), inv.File, inv.Options, err)
		}
		return cmp.Or(err, conflict)
	}
}

// nextInvocation returns the invocation of the next start. It must be called before the process changes its directory.
func (p *process) nextInvocation() Invocation {
	inv := p.inv
	if inv.File != "" {
		inv.File = fscheck.Abs(inv.File)
	}
	inv.workDir, inv.Stdin, inv.Options = fscheck.Abs("."), false, p.stdin+"\n"+inv.Options
	return inv
}

// beginExitRecord takes over the exit record of the previous run. It must be called before the process changes
// its directory.
func (p *process) beginExitRecord() {
	if p.exit != nil || p.env.Title == nil {
		return
	}
	key, config := fscheck.Abs(".")+"\n"+p.inv.Options, ""
	if p.inv.File != "" {
		config = fscheck.Abs(p.inv.File)
		key = config
	}
	p.exit = exits.Begin(exits.Dir(), key, config)
	p.exit.CatchCrashes()
}

// watchLifecycle starts the checks and the refreshes of the exit record, which end with ctx.
func (p *process) watchLifecycle(ctx context.Context, check func(context.Context) error) {
	recorder := signals.Of(&p.log.Logger)
	if e := p.exit.TakePreviousExit(); e != nil {
		class := info.SignalError
		if e.Cause == topology.ExitKilled || e.Starting { // the operator did it, or has fixed it
			class = info.SignalExempt
		}
		recorder.Record(info.SignalLastExit, class, info.Example{Text: "Its previous run ended: " + e.Reason})
	}
	unit, root := startcheck.FindUnit(systemd.UnitDirs(), os.Args), os.DirFS("/")
	if check != nil {
		go recorder.CheckStart(ctx, func(ctx context.Context) error {
			return cmp.Or(check(ctx), unit.Check(ctx, p.binary), pressure.CheckTaskLimit(root))
		})
		go recorder.WatchHost(ctx, root)
	}
	go func() {
		for tick.Sleep(ctx, exits.RefreshInterval, nil) {
			p.exit.Refresh()
			p.checkUnixSocket(recorder)
			checkEnabled(recorder, unit)
		}
	}()
}

// checkUnixSocket holds a signal while the file of a server's or sentinel's Unix socket is gone.
func (p *process) checkUnixSocket(recorder *signals.Recorder) {
	if p.unixSocket == "" || !p.ready.Load() { // a proxy checks its own
		return
	}
	if frontend.IsSocketGone(p.unixSocket) {
		// A restart is the remedy, so this must not be the signal next-start.
		recorder.Hold(info.SignalUnixSocket, info.SignalWarning, info.Example{File: fscheck.Abs(p.unixSocket), Text: "its Unix socket was deleted or replaced"})
	} else {
		recorder.Release(info.SignalUnixSocket)
	}
}

// checkEnabled holds a signal while the unit that has started the process would not start at boot.
func checkEnabled(recorder *signals.Recorder, unit *startcheck.Unit) {
	if name := unit.Disabled(); name != "" && os.Getenv("INVOCATION_ID") != "" {
		// Older tools take this class for a hint, so that it prevents no restart.
		recorder.Hold(info.SignalNotEnabled, info.SignalProbe, info.Example{File: name, Text: "its unit is not enabled"})
	} else {
		recorder.Release(info.SignalNotEnabled)
	}
}

package replicator

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/lineage"
	"github.com/vedette-ha/vedette/internal/platform/durable"
	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/appendonly"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/internal/admission"
	"github.com/vedette-ha/vedette/server/internal/beats"
	"github.com/vedette-ha/vedette/server/internal/gate"
	"github.com/vedette-ha/vedette/server/internal/looptest"
	"github.com/vedette-ha/vedette/server/internal/masterlink"
	"github.com/vedette-ha/vedette/server/internal/noloss"
	"github.com/vedette-ha/vedette/server/internal/pauses"
)

// fixture is a driver with real parts, and a host without sessions.
type fixture struct {
	Host
	*Driver
}

func (*fixture) WakeReplicas()                  {}
func (*fixture) HasSentinelContact() bool       { return true }
func (*fixture) NotifySentinels(string)         {}
func (*fixture) CloseOverdue()                  {}
func (*fixture) Allows(admission.Activity) bool { return true }

func start(t *testing.T, dir string) *fixture {
	f, l, log, cfg := new(fixture), looptest.New(t), zerolog.Nop(), config.New()
	cfg.Dir = dir
	repl, paused, files := replication.NewNode(Config(cfg), replication.Options{}), pauses.New(l, func() {}), durable.NewSet(&log)
	file := appendonly.New(nil, cfg, &log, l, repl)
	f.Driver = New(f, cfg, &log, l, Parts{Node: repl, Pauses: paused, Vitals: new(beats.Vitals), Link: masterlink.New(nil, cfg, &log, l, repl, file, 1),
		Gate: gate.New(cfg, &log, l, repl, paused, nil, files, 0), NoLossMode: noloss.New(f, cfg, &log, l, repl, file, files)})
	f.Gate.ReadMarker()
	f.Start()
	return f
}

func TestMonitoredMasterRestartsBehindTheGate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		confirm := func(f *fixture) {
			if err := f.ReplicaOf(looptest.Command(f.loop, fmt.Sprint("REPLICAOF GUARD ", f.Node.Stream().ID())), false, ""); err != nil || f.Pauses.Any() {
				t.Fatalf("after the confirmation: %v, paused %t", err, f.Pauses.Any())
			}
		}
		confirm(start(t, dir))
		f := start(t, dir)
		if !f.Pauses.Has(pauses.Gate) || f.Gate.Expired() || f.Gate.LastStop() != lineage.StopCrashed {
			t.Errorf("after a crash: paused %t, last stop %s", f.Pauses.Any(), f.Gate.LastStop())
		}
		if looptest.Run(f.loop, 1100*time.Millisecond); !f.Gate.Expired() {
			t.Error("writes still wait after a second")
		}
		confirm(f)
	})
}

func TestNoLossModeSurvivesARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		f := start(t, dir)
		err := f.NoLoss(looptest.Command(f.loop, fmt.Sprintf("NOLOSS LEAD 1 %s 1 0 500 confirm 127.0.0.1:1=%[1]s", f.Node.Possession().Copy)))
		if err != nil || !f.NoLossMode.IsMaster() {
			t.Fatalf("NOLOSS LEAD: %v", err)
		}
		if f = start(t, dir); !f.NoLossMode.Conditions().Has(admission.NoTerm) {
			t.Error("a restarted master serves without a term")
		}
		if err := f.NoLoss(looptest.Command(f.loop, "NOLOSS OFF")); err != nil || start(t, dir).NoLossMode.Conditions() != 0 {
			t.Errorf("NOLOSS OFF did not last: %v", err)
		}
	})
}

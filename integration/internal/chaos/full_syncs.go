package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/chaos/judge"
	"github.com/vedette-ha/vedette/integration/internal/chaos/schedule"
)

// The initial data of a replica set exceeds Redis's backlog, and is in a database that no client uses.
const (
	initialDB                        = 15
	initialValues, initialValueBytes = 1000, 2000
)

// fill stores the initial data.
func (w *replicaSet) fill(ctx context.Context) {
	args := []any{"MSET"}
	for key := range initialValues {
		value := make([]byte, initialValueBytes)
		rand.Read(value)
		args = append(args, key, value)
	}
	c := writer{session: session{from: w.network.Hub}}
	defer c.close()
	var err error
	for began := time.Now(); time.Since(began) < judge.RecoveryLimit && sleep(ctx, writeInterval); c.close() {
		if err = w.connect(ctx, &c, 0); err == nil {
			_, err = c.do(ctx, "SELECT", initialDB)
		}
		if err == nil {
			_, err = c.do(ctx, args...)
		}
		if err == nil {
			return
		}
	}
	w.fail(judge.NoRecovery, fmt.Sprint("store the initial data: ", err))
}

// controlInterval is short enough for a request to arrive during most planned failovers.
const controlInterval = 25 * time.Millisecond

// requestAcks sends a server the commands for which a master appends a GETACK to its stream: a read, and WAIT.
func requestAcks(ctx context.Context, n *node) {
	s := n.local()
	defer s.close()
	for sleep(ctx, controlInterval) {
		_, err := s.do(ctx, "WAIT", schedule.Servers, 1)
		if err == nil {
			_, err = s.do(ctx, "DBSIZE")
		}
		if err != nil { // it is a replica, or down
			sleep(ctx, time.Second)
		}
	}
}

// unreadLog returns what n has logged since the last call. Unlike its counters, that survives a restart.
func (n *node) unreadLog() string {
	log, _ := os.ReadFile(filepath.Join(n.process.Dir, "log"))
	unread := log[min(n.logRead, len(log)):]
	n.logRead = len(log)
	return string(unread)
}

// checkFullSyncs judges the full syncs since the last call, given the faults since then. Those of a new
// deployment are expected, and so are any with an older version.
func (w *world) checkFullSyncs(faults []schedule.Fault) {
	r := judge.Recovery{Damaged: faults == nil || len(w.olderNodes) > 0, Orderly: len(faults) == 1 && w.plan.NoLoss}
	for _, f := range faults {
		onServer := slices.ContainsFunc(f.Targets, schedule.Target.IsServer)
		r.Damaged = r.Damaged || onServer && slices.Contains([]schedule.Kind{schedule.Wipe, schedule.Rollback, schedule.Delete, schedule.FullDisk}, f.Kind)
		r.Orderly = r.Orderly && f.Kind == schedule.Planned
	}
	for _, n := range w.servers() {
		log := n.unreadLog()
		before, _, lacked := strings.Cut(log, "for lack of backlog")
		s := judge.RecoveringServer{Name: n.name, FullSyncs: strings.Count(log, "Full resync from master"), Restarted: strings.Contains(log, "Server initialized"),
			HadOwnWrites:  strings.Contains(log, "master lacks") || strings.Contains(log, "of unacknowledged writes"),
			LackedBacklog: lacked, SyncedBefore: strings.Contains(before, "Full resync from master")}
		r.Servers = append(r.Servers, s)
		r.Damaged = r.Damaged || s.Restarted && w.plan.Persistence != schedule.AOFAlways
	}
	for _, v := range r.Check() {
		w.fail(v.Name, v.Detail)
	}
}

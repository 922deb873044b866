//go:build linux

package main

import (
	"context"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/chaos/schedule"
)

// crashLoop restarts a sentinel three times, each time with an empty disk.
func (w *world) crashLoop(ctx context.Context, f schedule.Fault, n *node) {
	f.For /= 6
	for range 3 {
		w.restart(ctx, f, []*node{n}, func() { w.replaceDisk(n, w.newDisk(n)) })
		sleep(ctx, f.For)
	}
}

// corrupt truncates the Raft store of a stopped sentinel, or zeroes its end.
func (w *world) corrupt(f schedule.Fault, n *node) {
	path := filepath.Join(n.dataDir(), "vedette-sentinel-"+strconv.Itoa(sentinelPort), "raft.db")
	w.changeDisk(n, func() error {
		stat, err := os.Stat(path)
		if err == nil {
			err = os.Truncate(path, stat.Size()*int64(f.IntactPercent)/100)
		}
		if err == nil && f.IntactPercent%2 == 0 {
			err = os.Truncate(path, stat.Size())
		}
		return err
	})
}

// loseMajority wipes stopped sentinels. For schedule.Takeover it then sends SENTINEL RAFT TAKEOVER to
// the survivor.
func (w *world) loseMajority(ctx context.Context, f schedule.Fault, lost []*node, survivor *node) {
	for _, n := range lost {
		w.replaceDisk(n, w.newDisk(n))
	}
	if f.Kind != schedule.Takeover {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	out, err := survivor.host.Run(ctx, "", w.options.binary, "cli", "-p", strconv.Itoa(sentinelPort), "SENTINEL", "RAFT", "TAKEOVER")
	// Only log an error, because another fault may have stopped the surviving sentinel.
	w.logf("  %v: TAKEOVER: %q %v", survivor, out, err)
}

// changeSetting sets parallel-syncs at run time, so that checkTopology can verify that the value
// survives the round.
func (w *replicaSet) changeSetting(ctx context.Context) {
	w.setting = strconv.Itoa(1 + w.result.rounds)
	if _, err := w.sentinels()[0].query(ctx, "SENTINEL", "SET", masterName, "parallel-syncs", w.setting); err != nil {
		w.logf("  SENTINEL SET: %v", err)
		w.setting = ""
	}
}

package failover

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// The master is repeatedly partitioned together with a client that keeps writing, and is also frozen
// every third time. In no-loss mode, no acknowledged write may be lost. Recovery time depends on disk
// speed here, so only the simulator checks it.
func TestLongNoLossInPartitions(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	x := startNoLossNetwork(t)
	ctx, stop := context.WithCancel(t.Context())
	majority := &ackTracker{x: x, host: majorityHost, timeout: 300 * time.Millisecond} // short timeout, to find the new master quickly
	minority := &ackTracker{x: x, host: minorityHost, timeout: 3 * time.Second}        // long timeout, to get late replies from the old master
	var wg sync.WaitGroup
	wg.Go(func() { majority.run(ctx) })
	wg.Go(func() { minority.run(ctx) })
	for i := range *harness.Partitions {
		master := x.master()
		majority.takeMaxGap()
		if i%3 == 2 {
			x.Servers[master].Signal(syscall.SIGSTOP)
		}
		x.net.Partition(master, minorityHost)
		x.awaitNewMaster(master)
		time.Sleep(time.Duration(i%5) * 200 * time.Millisecond) // vary the partition's duration
		x.net.Heal()
		x.Servers[master].Signal(syscall.SIGCONT)
		x.AwaitSettled()
		majority.awaitAck()
		t.Logf("partition %d: writes resumed after %v", i+1, majority.takeMaxGap())
	}
	stop()
	wg.Wait()
	keys := append(majority.acked, minority.acked...)
	lost := x.missing(keys)
	t.Logf("%d acknowledged writes, %d of them by the client partitioned with the master", len(keys), len(minority.acked))
	if len(lost) > 0 {
		t.Errorf("%d acknowledged writes are lost: %s …", len(lost), lost[0])
	}
}

// After a graceful restart of all data servers, every write is preserved and new writes are
// acknowledged without operator intervention.
func TestNoLossPlannedRestart(t *testing.T) {
	harness.Parallel(t)
	s := harness.StartServers(t, harness.Plain)
	s.Servers[2].Args = append(s.Servers[2].Args, "--appendonly", "yes") // cover AOF as well as RDB
	s.Servers[2].Kill()
	s.Servers[2].Restart()
	s.AddSentinels(harness.Vedette, 3)
	s.SetNoLoss("yes")
	s.AwaitSettled()
	s.WriteKeys(s.Servers[0], "before")
	for _, p := range s.Servers {
		go func() { _, _ = harness.Query(p, "SHUTDOWN", "SAVE") }() // the connection closes without a reply
	}
	for _, p := range s.Servers {
		harness.Eventually(t, func() error { // the master's handover can close the connection first
			if p.HasExited() {
				return nil
			}
			_, err := harness.Query(p, "SHUTDOWN", "SAVE")
			return fmt.Errorf("%s is running: %v", p.Name, err)
		})
	}
	for _, p := range s.Servers {
		p.Restart()
	}
	var master *harness.Process
	harness.Eventually(t, func() (err error) {
		if master, err = s.AgreedMaster(); err != nil {
			return err
		}
		// A restarted master replies with an error until the sentinels confirm it.
		if r := harness.Dial(t, master).Do("GET", "before:0"); strings.HasPrefix(r.Raw, "-") {
			return errors.New(r.Raw)
		}
		return nil
	})
	s.AwaitSettled()
	s.CheckKeys(master, "before")
	s.WriteKeys(master, "after")
}

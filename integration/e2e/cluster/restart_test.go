package cluster

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/platform/child"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// vedette restart rolls through a supervised cluster with a service manager that acts asynchronously:
// every process restarts once, and every shard is failed over and keeps its keys.
func TestLongRestartSupervisedCluster(t *testing.T) {
	tier.Need(t, tier.Full)
	harness.Alone(t)
	c := harness.StartCluster(t, 3, "")
	processes := append([]*child.Process(nil), c.Nodes...)
	sentinels := harness.Monitor(t, c.Nodes[0].Port, harness.Plain).Sentinels
	for _, p := range sentinels {
		processes = append(processes, &p.Process)
	}
	harness.AwaitShards(t, sentinels[0], c.Nodes[0].Addr(), c.Nodes[1].Addr(), c.Nodes[2].Addr())
	run := func(script string) (string, error) {
		cmd := exec.Command("bash", "-ec", script)
		cmd.Env = append(os.Environ(), "V="+harness.Vedette, "XDG_STATE_HOME="+t.TempDir(), "VEDETTE_SENTINELS="+sentinels[0].Addr(), "VEDETTE_TIMEOUT=10s",
			fmt.Sprint("NODE=", c.Nodes[0].Port))
		return harness.Output(t, cmd, 3*harness.WaitTimeout)
	}
	harness.Eventually(t, func() error {
		_, err := run(`$V status; for key in a b c; do $V cli -e -c -p $NODE set $key $key; done`)
		return err
	})

	ctx, stop := context.WithCancel(t.Context())
	var supervisors sync.WaitGroup
	defer func() { stop(); supervisors.Wait() }()
	restarts := make([]atomic.Int32, len(processes))
	for i, p := range processes {
		supervisors.Go(func() {
			for {
				select {
				case <-ctx.Done():
					return
				case <-p.Done():
				}
				restarts[i].Add(1)
				if err := p.Start(); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	out, err := run(`$V restart ` + harness.MasterName + ` --yes --command 'kill $($V cli -p {port} info server | sed -n "s/^process_id:\([0-9]*\).*/\1/p")'`)
	if err != nil || strings.Count(out, "nothing lost") != 3 {
		t.Fatalf("%v: %s", err, out)
	}
	for i, p := range processes {
		if n := restarts[i].Load(); n != 1 {
			t.Errorf("%s restarted %d times", p.Addr(), n)
		}
	}
	if out, err := run(`for key in a b c; do $V cli -e -c -p $NODE get $key; done`); err != nil || out != "a\nb\nc\n" {
		t.Errorf("%v: %s", err, out)
	}
}

package failover

import (
	"fmt"
	"slices"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// After all servers have crashed without an AOF, each documented command makes the server that it names a
// writable master.
func TestLongDisasterRecoveryPages(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	block := harness.CodeOf(t, "concepts/no-loss.md", "Disaster recovery: no in-sync server remains", "text")[0] +
		"vedette cli -h 10.0.0.2 -p 26379 " + harness.CodeOf(t, "concepts/restarts.md", "Rolling back to older data", "text")[0]
	s := harness.StartSet(t, harness.ServerLines("appendonly no"))
	for i, promotesReplica := range []bool{true, false, false} {
		s.AwaitSettled()
		for _, p := range s.Servers {
			p.Freeze() // so that no failover starts between the crashes
		}
		for _, p := range s.Servers {
			p.Kill()
		}
		for _, p := range s.Servers {
			p.Restart()
		}
		s.AwaitStatus(2, "appendfsync always")
		addr, err := harness.Query(s.Sentinels[0], "SENTINEL", "GET-MASTER-ADDR-BY-NAME", harness.MasterName)
		harness.Must(t, err)
		master := s.NodeAt(addr.Strings())
		replicas := slices.DeleteFunc(slices.Clone(s.Servers), func(p *harness.Process) bool { return p == master })
		command := harness.Commands(t, block, "10.0.0.2 -p 26379", fmt.Sprint("127.0.0.1 -p ", s.Sentinels[0].Port),
			"10.0.0.1 6379", fmt.Sprint("127.0.0.1 ", master.Port), "10.0.0.2 6379", fmt.Sprint("127.0.0.1 ", replicas[0].Port))[i]
		if promotesReplica {
			master = replicas[0]
		}
		var out string
		harness.Eventually(t, func() error {
			if out != "OK\n" { // the sentinel may not have reconnected yet
				out, _ = s.RunTool(command...)
			}
			if _, err := harness.Query(master, "SET", "k", "v"); err != nil {
				return fmt.Errorf("%v printed %q, and SET fails: %w", command, out, err)
			}
			return nil
		})
	}
}

package backup

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
)

// A Redis replica of a Vedette master has no search indexes, so it is not the source of a snapshot, even
// if the operator names it.
func TestSnapshotIsNotTakenFromAnotherProduct(t *testing.T) {
	harness.Parallel(t)
	master := harness.StartVedette(t, "--repl-diskless-sync-delay", "0")
	c := harness.Dial(t, master)
	c.Do("FT.CREATE", "names", "ON", "HASH", "SCHEMA", "first", "TEXT")
	redis := harness.StartRedis(t, "--replicaof", "127.0.0.1", strconv.Itoa(master.Port))
	c.Do("SET", "key", "value")
	harness.Eventually(t, func() error {
		if out := fmt.Sprint(c.Do("INFO", "replication")); !strings.Contains(out, "state=online") {
			return fmt.Errorf("the replica is not online: %s", out)
		}
		return nil
	})
	for _, named := range []*harness.Process{master, redis} {
		if out := newBackupTool(t, "--server", named.Addr()).must("create"); !strings.Contains(out, "from "+master.Addr()) {
			t.Errorf("--server %s: %s", named.Addr(), out)
		}
	}
}

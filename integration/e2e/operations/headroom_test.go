package operations

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// With the derived maxmemory, a full cache stays within the limit while its whole dataset is replaced during a
// full sync and an AOF rewrite. The servers run without a cgroup limit, which would make them collect earlier.
func TestLongMaxmemoryHeadroom(t *testing.T) {
	tier.Need(t, tier.CI)
	benchmark := harness.Need(t, "redis-benchmark")
	for _, limit := range []int64{150 << 20, 400 << 20} {
		safe, _ := info.SafeMaxmemory([]*info.Server{{ReportsCgroup: true, CgroupLimit: limit, MemorySystem: 1 << 40}})
		for size, load := range map[int64]string{500: "-P 32 -r 100000000 SET", 100_000: "-r 100000000 SET", 1000: "-P 32 -r 1000 LPUSH"} {
			t.Run(fmt.Sprint(limit>>20, "MB/", size), func(t *testing.T) {
				args := strings.Fields(fmt.Sprint("--appendonly yes --repl-backlog-size 16mb --repl-diskless-sync-delay 0 --maxmemory-policy allkeys-lru --maxmemory ", safe))
				master, replica := harness.StartVedette(t, args...), harness.StartVedette(t, args...)
				write := func() {
					line := fmt.Sprintf("-p %d -q -c 20 -n %d %s key:__rand_int__ %s", master.Port, safe/size*5/4, load, strings.Repeat("v", int(size)))
					_, err := harness.Output(t, exec.Command(benchmark, strings.Fields(line)...), harness.WaitTimeout)
					harness.Must(t, err)
				}
				write()
				harness.Dial(t, replica).Do("REPLICAOF", "127.0.0.1", fmt.Sprint(master.Port))
				harness.Dial(t, master).Do("BGREWRITEAOF")
				write()
				harness.AwaitReplica(t, master.Addr())
				peak := max(peakRSS(t, master), peakRSS(t, replica))
				if t.Logf("maxmemory %d MB, peak RSS %d MB", safe>>20, peak>>20); peak > limit {
					t.Fail()
				}
			})
		}
	}
}

func peakRSS(t *testing.T, p *harness.Process) (bytes int64) {
	status, err := os.ReadFile("/proc/" + harness.Dial(t, p).Info("server", "process_id") + "/status")
	harness.Must(t, err)
	_, kb, _ := strings.Cut(string(status), "VmHWM:")
	_, err = fmt.Sscan(kb, &bytes)
	harness.Must(t, err)
	return bytes << 10
}

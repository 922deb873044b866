package failover

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/testsupport/skip"
)

// When the Raft leader's disk fills up, it reports the error and keeps serving queries. The other
// sentinels complete a failover, and the old leader catches up once space is freed.
func TestFullDiskOfLeader(t *testing.T) {
	harness.Parallel(t)
	s := harness.StartServers(t, harness.Plain, harness.Replicas(1))
	for range 3 {
		addSentinelOnSmallDisk(s)
	}
	s.AwaitSettled()
	leader := s.RaftLeader()
	others := make([]*harness.Process, 0, 2)
	for _, p := range s.Sentinels {
		if p != leader {
			others = append(others, p)
		}
	}
	free := fillDisk(t, leader)
	harness.Eventually(t, func() error {
		n := time.Now().UnixNano() % 1000 // each new value appends a Raft log entry
		if _, err := harness.Query(others[0], "SENTINEL", "SET", harness.MasterName, "failover-timeout", fmt.Sprint(10000+n)); err != nil {
			return err
		}
		return harness.CheckRaftInfo(leader, "raft_store:failing\r\n", "no space left on device", "raft_state:no-quorum\r\n")
	})
	checkQuorum := func(want string) func() error {
		return func() error {
			r, err := harness.Query(others[0], "SENTINEL", "CKQUORUM", harness.MasterName)
			if err != nil && r.Kind != '-' || !strings.HasPrefix(r.Text, want) {
				return fmt.Errorf("CKQUORUM: %s, %v", r.Text, err)
			}
			return nil
		}
	}
	harness.Eventually(t, checkQuorum("OK 2 usable Sentinels."))
	freeOther := fillDisk(t, others[1]) // must be detected even without a Raft write
	harness.Eventually(t, checkQuorum("NOQUORUM 1 usable Sentinels."))
	freeOther()
	harness.Eventually(t, checkQuorum("OK 2 usable Sentinels."))
	s.Servers[0].Kill()
	want := strconv.Itoa(s.Servers[1].Port)
	for _, p := range others {
		harness.Eventually(t, func() error { return checkMasterPort(p, want) })
	}
	if err := checkMasterPort(leader, strconv.Itoa(s.Servers[0].Port)); err != nil {
		t.Errorf("the sentinel with the full disk should still report the old master: %v", err)
	}
	// The tools name the cause, and do not show that sentinel's stale history.
	for _, tc := range []struct {
		command string
		via     *harness.Process
		want    string
	}{{"status", leader, "disk failing"}, {"why", others[0], "cannot write to its disk"}, {"history", leader, "history record 1"}} {
		harness.Eventually(t, func() error {
			if out, _ := harness.Output(t, exec.Command(harness.Vedette, tc.command, "--sentinel", tc.via.Addr()), harness.WaitTimeout); !strings.Contains(out, tc.want) {
				return fmt.Errorf("vedette %s lacks %q:\n%s", tc.command, tc.want, out)
			}
			return nil
		})
	}
	free()
	harness.Eventually(t, func() error { return checkMasterPort(leader, want) })
	harness.Eventually(t, func() error { return harness.CheckRaftInfo(leader, "raft_store:ok\r\n", "raft_state:ok\r\n") })
	if leader.HasExited() {
		t.Error("the sentinel with the full disk exited")
	}
}

// addSentinelOnSmallDisk starts a sentinel with its Raft store on a 2 MB tmpfs in a private mount
// namespace.
func addSentinelOnSmallDisk(s *harness.Set) {
	s.T.Helper()
	unshare := harness.Need(s.T, "unshare")
	if err := exec.Command(unshare, "-m", "mount", "-t", "tmpfs", "none", s.T.TempDir()).Run(); err != nil {
		skip.Unsupported(s.T, "not allowed to mount a file system in a namespace")
	}
	p := s.DefineSentinel(harness.Vedette)
	store := filepath.Join(p.Dir, "store")
	harness.Must(s.T, os.Mkdir(store, 0o700))
	p.AppendConf("dir " + store)
	p.Wrap(unshare, "-m", "sh", "-c", `mount -t tmpfs -o size=2m none "$0" && exec "$@"`, store)
	p.Launch()
}

// volumeOf returns a path to the file system that p has mounted in its own namespace.
func volumeOf(p *harness.Process) string {
	return filepath.Join(fmt.Sprintf("/proc/%d/root", p.PID()), p.Dir, "store")
}

// fillDisk fills the file system of p's Raft store. Calling free releases the space.
func fillDisk(t *testing.T, p *harness.Process) (free func()) {
	t.Helper()
	path := filepath.Join(volumeOf(p), "filler")
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	for n := 64 << 10; n > 0; {
		if _, err := f.Write(make([]byte, n)); err != nil {
			n /= 2
		}
	}
	if n, err := f.Seek(0, io.SeekCurrent); err != nil || n < 1<<20 {
		t.Fatalf("filled %d bytes, %v", n, err)
	}
	return func() {
		if err := f.Truncate(0); err != nil {
			t.Fatal(err)
		}
		f.Close()
	}
}

// checkMasterPort returns nil if sentinel p reports the master on port.
func checkMasterPort(p *harness.Process, port string) error {
	r, err := harness.Query(p, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", harness.MasterName)
	if err != nil {
		return err
	}
	if got := strings.Join(r.Strings(), ":"); got != "127.0.0.1:"+port {
		return fmt.Errorf("%s reports master %s, want port %s", p.Name, got, port)
	}
	return nil
}

package integration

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
)

// When the Raft leader's disk fills up, it reports the error and keeps serving queries. The other
// sentinels complete a failover, and the old leader catches up once space is freed.
func TestFullDiskOfLeader(t *testing.T) {
	t.Parallel()
	s := newSet(t, vedette, vedette)
	for range 3 {
		s.addSentinelOnSmallDisk()
	}
	s.awaitSettled()
	leader := s.raftLeader()
	others := make([]*process, 0, 2)
	for _, p := range s.sentinels {
		if p != leader {
			others = append(others, p)
		}
	}
	free := fillDisk(t, leader)
	eventually(t, func() error {
		n := time.Now().UnixNano() % 1000 // each new value appends a Raft log entry
		if _, err := query(others[0], "SENTINEL", "SET", setName, "failover-timeout", fmt.Sprint(10000+n)); err != nil {
			return err
		}
		return checkRaftInfo(leader, "raft_store:failing\r\n", "no space left on device", "raft_state:no-quorum\r\n")
	})
	checkQuorum := func(want string) func() error {
		return func() error {
			r, err := query(others[0], "SENTINEL", "CKQUORUM", setName)
			if err != nil && r.kind != '-' || !strings.HasPrefix(r.text, want) {
				return fmt.Errorf("CKQUORUM: %s, %v", r.text, err)
			}
			return nil
		}
	}
	eventually(t, checkQuorum("OK 2 usable Sentinels."))
	freeOther := fillDisk(t, others[1]) // must be detected even without a Raft write
	eventually(t, checkQuorum("NOQUORUM 1 usable Sentinels."))
	freeOther()
	eventually(t, checkQuorum("OK 2 usable Sentinels."))
	s.data[0].Kill()
	want := strconv.Itoa(s.data[1].Port)
	for _, p := range others {
		eventually(t, func() error { return checkMasterPort(p, want) })
	}
	if err := checkMasterPort(leader, strconv.Itoa(s.data[0].Port)); err != nil {
		t.Errorf("the sentinel with the full disk should still report the old master: %v", err)
	}
	free()
	eventually(t, func() error { return checkMasterPort(leader, want) })
	eventually(t, func() error { return checkRaftInfo(leader, "raft_store:ok\r\n", "raft_state:ok\r\n") })
	if leader.exited() {
		t.Error("the sentinel with the full disk exited")
	}
}

// addSentinelOnSmallDisk starts a sentinel with its Raft store on a 2 MB tmpfs in a private mount
// namespace.
func (s *replicaSet) addSentinelOnSmallDisk() {
	s.t.Helper()
	unshare := need(s.t, "unshare")
	if err := exec.Command(unshare, "-m", "mount", "-t", "tmpfs", "none", s.t.TempDir()).Run(); err != nil {
		s.t.Skip("not allowed to mount a file system in a namespace")
	}
	dir, port := s.t.TempDir(), freePort(s.t)
	file, store := filepath.Join(dir, "sentinel.conf"), filepath.Join(dir, "store")
	text := fmt.Sprintf("port %d\nbind 127.0.0.1\ndir %s\nsentinel monitor %s 127.0.0.1 %d %d\nsentinel down-after-milliseconds %s %d\n",
		port, store, setName, s.firstPort, s.quorum, setName, downAfter.Milliseconds())
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		s.t.Fatal(err)
	}
	if err := os.Mkdir(store, 0o700); err != nil {
		s.t.Fatal(err)
	}
	s.sentinels = append(s.sentinels, launch(s.t, unshare, port, dir,
		"-m", "sh", "-c", `mount -t tmpfs -o size=2m none "$0" && exec "$@"`, store, vedette, file, "--sentinel"))
}

// raftLeader waits for a Raft leader among the sentinels and returns it.
func (s *replicaSet) raftLeader() (leader *process) {
	s.t.Helper()
	eventually(s.t, func() error {
		for _, p := range s.sentinels {
			if checkRaftInfo(p, "raft_leading:1\r\n") == nil {
				leader = p
				return nil
			}
		}
		return fmt.Errorf("no Raft leader")
	})
	return leader
}

// fillDisk fills the file system of p's Raft store. Calling free releases the space.
func fillDisk(t *testing.T, p *process) (free func()) {
	t.Helper()
	path := filepath.Join(fmt.Sprintf("/proc/%d/root", p.PID()), p.Dir, "store", "filler")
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

// checkRaftInfo returns nil if p's INFO raft contains every string in want.
func checkRaftInfo(p *process, want ...string) error {
	r, err := query(p, "INFO", "raft")
	if err != nil {
		return err
	}
	for _, w := range want {
		if !strings.Contains(r.text, w) {
			return fmt.Errorf("%s: INFO raft lacks %q: %q", p.name, w, r.text)
		}
	}
	return nil
}

// checkMasterPort returns nil if sentinel p reports the master on port.
func checkMasterPort(p *process, port string) error {
	r, err := query(p, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", setName)
	if err != nil {
		return err
	}
	if got := strings.Join(r.strings(), ":"); got != "127.0.0.1:"+port {
		return fmt.Errorf("%s reports master %s, want port %s", p.name, got, port)
	}
	return nil
}

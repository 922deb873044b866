package failover

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/harness"
)

// A master whose saves fail gets a disk_error fault but is not marked down while it responds. Once it
// rejects writes and PING with MISCONF, it counts as down, as in Redis Sentinel. The failover history
// records the cause.
func TestDiskError(t *testing.T) {
	harness.Parallel(t)
	for _, name := range []string{"vedette", "redis-server"} {
		t.Run(name, func(t *testing.T) {
			harness.Parallel(t)
			program := harness.Vedette
			if name != "vedette" {
				program = harness.Need(t, name)
			}
			s := harness.StartSet(t, harness.Plain, harness.Servers(program, program))
			master := s.Servers[0]
			var recorders []*harness.EventRecorder
			for _, p := range s.Sentinels {
				recorders = append(recorders, harness.RecordEvents(t, p))
			}
			c := harness.Dial(t, master)
			c.Do("SET", "key", "value")
			harness.BreakDir(master)
			c.Do("BGSAVE")
			event := fmt.Sprintf("+trouble master %s 127.0.0.1 %d #disk_error", harness.MasterName, master.Port)
			for i, w := range recorders {
				w.Await(t, []string{event})
				m, err := harness.QueryMap(s.Sentinels[i], "SENTINEL", "MASTER", harness.MasterName)
				if err != nil || m["flags"] != "master" || m["trouble"] != "disk_error" {
					t.Errorf("flags %q, trouble %q, %v", m["flags"], m["trouble"], err)
				}
				why, err := harness.Query(s.Sentinels[i], "SENTINEL", "WHY", harness.MasterName)
				if err != nil || !strings.Contains(why.Raw, "cannot write its ") {
					t.Errorf("WHY: %s, %v", why.Raw, err)
				}
			}
			time.Sleep(2 * harness.DownAfter)
			for _, w := range recorders {
				if n := w.Count("+sdown"); n > 0 {
					t.Errorf("a responsive master was marked down:\n%s", strings.Join(w.Seen(), "\n"))
				}
			}
			if r := c.Do("CONFIG", "SET", "save", "3600 1"); r.Text != "OK" {
				t.Fatal(r.Raw)
			}
			r := c.Do("SET", "key", "value")
			if !strings.HasPrefix(r.Text, "MISCONF") {
				t.Errorf("SET: %q", r.Raw)
			}
			// The old master becomes a replica, although it has no directory to store a full sync in.
			wantRole := fmt.Sprintf("slave 127.0.0.1 %d ", s.Servers[1].Port)
			harness.Eventually(t, func() error {
				r, err := harness.Query(master, "ROLE")
				if err != nil || !strings.HasPrefix(strings.Join(r.Strings(), " "), wantRole) {
					return fmt.Errorf("the old master says %s, %v", r.Raw, err)
				}
				return checkLastHistoryRecord(s.Sentinels[0], "done", "disk_error")
			})
		})
	}
}

// A failing pre-failover-script vetoes the failover. The script receives the fault as an argument, and
// the veto appears in the history. The failover proceeds automatically once the script succeeds.
func TestVeto(t *testing.T) {
	harness.Parallel(t)
	dir := t.TempDir()
	script, veto, called := filepath.Join(dir, "script"), filepath.Join(dir, "veto"), filepath.Join(dir, "called")
	for file, text := range map[string]string{
		script: fmt.Sprintf("#!/bin/sh\necho \"$@\" >>%s\ntest ! -e %s\n", called, veto), veto: "",
	} {
		if err := os.WriteFile(file, []byte(text), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	s := harness.StartSet(t, harness.Plain, harness.Replicas(1), harness.SentinelLines("sentinel pre-failover-script "+harness.MasterName+" "+script))
	var recorders []*harness.EventRecorder
	for _, p := range s.Sentinels {
		recorders = append(recorders, harness.RecordEvents(t, p))
	}
	master := s.Servers[0]
	master.Kill()
	refused := fmt.Sprintf("-failover-refused master %s 127.0.0.1 %d #pre-failover-script: exit status 1", harness.MasterName, master.Port)
	for i, w := range recorders {
		w.Await(t, []string{refused})
		why, err := harness.Query(s.Sentinels[i], "SENTINEL", "WHY", harness.MasterName)
		if err != nil || !strings.Contains(why.Raw, "vetoed the failover: exit status 1.") {
			t.Errorf("WHY: %s, %v", why.Raw, err)
		}
		if err := checkLastHistoryRecord(s.Sentinels[i], "refused: pre-failover-script: exit status 1"); err != nil {
			t.Error(err)
		}
		if n := w.Count("+try-failover"); n > 0 {
			t.Errorf("a failover started despite the veto:\n%s", strings.Join(w.Seen(), "\n"))
		}
	}
	want := strings.Join([]string{harness.MasterName, "127.0.0.1", strconv.Itoa(master.Port), "0", "refused"}, " ")
	if text, err := os.ReadFile(called); err != nil || !strings.HasPrefix(string(text), want+"\n") {
		t.Errorf("called with %q, %v; want %q", text, err, want)
	}
	if err := os.Remove(veto); err != nil {
		t.Fatal(err)
	}
	s.AwaitMaster(master)
	harness.Eventually(t, func() error { return checkLastHistoryRecord(s.Sentinels[0], "done") })
}

// checkLastHistoryRecord returns nil if the latest SENTINEL HISTORY record contains all of wants.
func checkLastHistoryRecord(p *harness.Process, wants ...string) error {
	r, err := harness.Query(p, "SENTINEL", "HISTORY", harness.MasterName, "COUNT", "1")
	for _, want := range wants {
		if err == nil && !strings.Contains(r.Raw, want) {
			err = fmt.Errorf("no %q in the last record: %s", want, r.Raw)
		}
	}
	return err
}

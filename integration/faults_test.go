package integration

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"
)

// A master whose saves fail gets a disk_error fault but is not marked down while it responds. Once it
// rejects writes and PING with MISCONF, it counts as down, as in Redis Sentinel. The failover history
// records the cause.
func TestDiskError(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"vedette", "redis-server"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			program := vedette
			if name != "vedette" {
				program = need(t, name)
			}
			s := newSet(t, program, program)
			s.addSentinels(vedette, 3)
			master := s.data[0]
			var recorders []*eventRecorder
			for _, p := range s.sentinels {
				recorders = append(recorders, recordEvents(t, p))
			}
			c := dial(t, master)
			c.do("SET", "key", "value")
			breakDir(master)
			c.do("BGSAVE")
			event := fmt.Sprintf("+trouble master %s 127.0.0.1 %d #disk_error", setName, master.Port)
			for i, w := range recorders {
				w.await(t, []string{event})
				m, err := queryMap(s.sentinels[i], "SENTINEL", "MASTER", setName)
				if err != nil || m["flags"] != "master" || m["trouble"] != "disk_error" {
					t.Errorf("flags %q, trouble %q, %v", m["flags"], m["trouble"], err)
				}
				why, err := query(s.sentinels[i], "SENTINEL", "WHY", setName)
				if err != nil || !strings.Contains(why.raw, "cannot write its ") {
					t.Errorf("WHY: %s, %v", why.raw, err)
				}
			}
			time.Sleep(2 * downAfter)
			for _, w := range recorders {
				if n := w.count("+sdown"); n > 0 {
					t.Errorf("a responsive master was marked down:\n%s", strings.Join(w.seen(), "\n"))
				}
			}
			if r := c.do("CONFIG", "SET", "save", "3600 1"); r.text != "OK" {
				t.Fatal(r.raw)
			}
			if r := c.do("PING"); !strings.HasPrefix(r.text, "MISCONF") {
				t.Errorf("PING: %q", r.raw)
			}
			// The old master becomes a replica, although it has no directory to store a full sync in.
			wantRole := fmt.Sprintf("slave 127.0.0.1 %d ", s.data[1].Port)
			eventually(t, func() error {
				r, err := query(master, "ROLE")
				if err != nil || !strings.HasPrefix(strings.Join(r.strings(), " "), wantRole) {
					return fmt.Errorf("the old master says %s, %v", r.raw, err)
				}
				return checkLastHistoryRecord(s.sentinels[0], "done", "disk_error")
			})
		})
	}
}

// A failing pre-failover-script vetoes the failover. The script receives the fault as an argument, and
// the veto appears in the history. The failover proceeds automatically once the script succeeds.
func TestVeto(t *testing.T) {
	t.Parallel()
	s := newSet(t, vedette, vedette)
	dir := t.TempDir()
	script, veto, called := filepath.Join(dir, "script"), filepath.Join(dir, "veto"), filepath.Join(dir, "called")
	for file, text := range map[string]string{
		script: fmt.Sprintf("#!/bin/sh\necho \"$@\" >>%s\ntest ! -e %s\n", called, veto), veto: "",
	} {
		if err := os.WriteFile(file, []byte(text), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	s.directives = "sentinel pre-failover-script " + setName + " " + script + "\n"
	s.addSentinels(vedette, 3)
	var recorders []*eventRecorder
	for _, p := range s.sentinels {
		recorders = append(recorders, recordEvents(t, p))
	}
	master := s.data[0]
	master.Kill()
	refused := fmt.Sprintf("-failover-refused master %s 127.0.0.1 %d #pre-failover-script: exit status 1", setName, master.Port)
	for i, w := range recorders {
		w.await(t, []string{refused})
		why, err := query(s.sentinels[i], "SENTINEL", "WHY", setName)
		if err != nil || !strings.Contains(why.raw, "vetoed the failover: exit status 1.") {
			t.Errorf("WHY: %s, %v", why.raw, err)
		}
		if err := checkLastHistoryRecord(s.sentinels[i], "refused: pre-failover-script: exit status 1"); err != nil {
			t.Error(err)
		}
		if n := w.count("+try-failover"); n > 0 {
			t.Errorf("a failover started despite the veto:\n%s", strings.Join(w.seen(), "\n"))
		}
	}
	want := strings.Join([]string{setName, "127.0.0.1", strconv.Itoa(master.Port), "0", "refused"}, " ")
	if text, err := os.ReadFile(called); err != nil || !strings.HasPrefix(string(text), want+"\n") {
		t.Errorf("called with %q, %v; want %q", text, err, want)
	}
	if err := os.Remove(veto); err != nil {
		t.Fatal(err)
	}
	s.awaitMaster(master)
	eventually(t, func() error { return checkLastHistoryRecord(s.sentinels[0], "done") })
}

// checkLastHistoryRecord returns nil if the latest SENTINEL HISTORY record contains all of wants.
func checkLastHistoryRecord(p *process, wants ...string) error {
	r, err := query(p, "SENTINEL", "HISTORY", setName, "COUNT", "1")
	for _, want := range wants {
		if err == nil && !strings.Contains(r.raw, want) {
			err = fmt.Errorf("no %q in the last record: %s", want, r.raw)
		}
	}
	return err
}

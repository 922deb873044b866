package raftstore

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/sentinel/internal/membership"
)

const idA, idB = "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa", "bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb"

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// The store is a mode 0700 directory named after the port, and only one process can open it.
func TestStoreDirectory(t *testing.T) {
	dir := t.TempDir()
	var log strings.Builder
	s, err := Open(dir, 26379, zerolog.New(&log))
	if err != nil {
		t.Fatal(err)
	}
	st, err := os.Stat(filepath.Join(dir, "vedette-sentinel-26379"))
	if err != nil || st.Mode().Perm() != 0o700 {
		t.Errorf("directory: %v, %v", st, err)
	}
	if !strings.Contains(log.String(), "may not survive a reboot") {
		t.Errorf("no warning about %s: %q", dir, log.String())
	}
	if _, err := Open(dir, 26379, zerolog.Nop()); err == nil || !strings.Contains(err.Error(), "in use by another process") {
		t.Errorf("opened twice: %v", err)
	}
	if err := s.close(); err != nil {
		t.Fatal(err)
	}
	s, err = Open(dir, 26379, zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	if err := s.close(); err != nil {
		t.Error(err)
	}
}

// The on-disk and in-memory stores persist and clear the same data.
func TestStorePersistsAndClears(t *testing.T) {
	dir, disk := t.TempDir(), NewMemoryDisk()
	for name, open := range map[string]func() *Store{
		"folder": func() *Store {
			s, err := Open(dir, 1, zerolog.Nop())
			if err != nil {
				t.Fatal(err)
			}
			return s
		},
		"memory": disk.Open,
	} {
		t.Run(name, func(t *testing.T) {
			s := open()
			if m, err := s.ReadMeta(); m != nil || err != nil {
				t.Fatalf("new store: %+v, %v", m, err)
			}
			meta := &Meta{Version: Version, MyID: idA, Incarnation: "x", Need: 2,
				Promise: membership.Promise{Candidate: "c", Round: 3}, LastRead: [][]string{{"monitor", "m"}}, Peers: map[string]string{idB: "h:1"}}
			check(t, s.SaveMeta(meta))
			for i := uint64(1); i <= 5; i++ {
				kind := raft.LogCommand
				if i == 5 {
					kind = raft.LogNoop
				}
				check(t, s.Logs.StoreLog(&raft.Log{Index: i, Term: 1, Type: kind, Data: []byte("d")}))
			}
			check(t, s.Stable.SetUint64([]byte(KeyCurrentTerm), 7))
			check(t, s.close())

			s = open()
			defer s.close() //nolint:errcheck // reading only from here on
			if m, err := s.ReadMeta(); err != nil || !reflect.DeepEqual(m, meta) {
				t.Errorf("read back %+v, %v", m, err)
			}
			for upTo, want := range map[uint64]uint64{9: 4, 3: 3, 0: 0} {
				if n, err := s.LastCommand(upTo); n != want || err != nil {
					t.Errorf("last command up to %d at %d, %v", upTo, n, err)
				}
			}
			check(t, s.ClearRaftState())
			if n, _ := s.Logs.LastIndex(); n != 0 {
				t.Errorf("entries left up to %d", n)
			}
			if term, _ := s.Stable.GetUint64([]byte(KeyCurrentTerm)); term != 0 {
				t.Errorf("term %d left", term)
			}
			if m, err := s.ReadMeta(); err != nil || m.MyID != idA {
				t.Errorf("metadata after clearRaftState: %+v, %v", m, err)
			}
		})
	}
}

// LastCommand must not read past the latest snapshot. A sentinel that caught up by snapshot and then
// saw an election has a gap in its Raft log before the last entry.
func TestLastCommandStopsAtTheSnapshot(t *testing.T) {
	s := NewMemoryDisk().Open()
	check(t, s.Logs.StoreLog(&raft.Log{Index: 1, Term: 1, Type: raft.LogCommand}))
	_, transport := raft.NewInmemTransport("")
	sink, err := s.Snapshots.Create(raft.SnapshotVersionMax, 2000, 1, raft.Configuration{}, 1, transport)
	check(t, err)
	check(t, sink.Close())
	check(t, s.Logs.StoreLog(&raft.Log{Index: 2001, Term: 2, Type: raft.LogNoop}))
	if n, err := s.LastCommand(2001); n != 0 || err != nil {
		t.Errorf("last command at %d, %v", n, err)
	}
}

// A store of a newer version is refused rather than misread.
func TestNewerStoreIsRefused(t *testing.T) {
	s := NewMemoryDisk().Open()
	check(t, s.SaveMeta(&Meta{Version: Version + 1}))
	if _, err := s.ReadMeta(); err == nil || !strings.Contains(err.Error(), "version") {
		t.Errorf("err = %v", err)
	}
}

// A completed write does not mask another one that is still hanging.
func TestStalledWriteIsSeen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w WriteMonitor
		release := make(chan struct{})
		go func() { _ = w.writeOnce(func() error { <-release; return nil }) }()
		synctest.Wait()
		time.Sleep(time.Second)
		_ = w.writeOnce(func() error { return nil })
		if d := w.Stalled(); d != time.Second {
			t.Errorf("stalled for %v, want 1s", d)
		}
		close(release)
		synctest.Wait()
		if d := w.Stalled(); d != 0 {
			t.Errorf("stalled for %v, want 0", d)
		}
	})
}

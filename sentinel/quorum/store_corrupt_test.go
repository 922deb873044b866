package quorum

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"
	boltstore "github.com/hashicorp/raft-boltdb/v2"
	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/failover"
)

// filledStore returns a store for port 1 whose bbolt file has branch, leaf, overflow and free pages.
func filledStore(t *testing.T) (s *Store, dir, file string) {
	dir = t.TempDir()
	s, err := OpenStore(dir, 1, zerolog.Nop())
	check(t, err)
	s.bolt.db.NoSync = true
	check(t, s.saveMeta(&storeMeta{Version: storeVersion, MyID: idA, Incarnation: "old", Cluster: "c"}))
	check(t, errors.Join(s.stable.SetUint64([]byte(keyCurrentTerm), 7), s.setVote(7, []byte(idB))))
	for i := range 20 {
		check(t, s.logs.StoreLog(&raft.Log{Index: uint64(i + 1), Term: 7, Data: bytes.Repeat([]byte{'x'}, 12*i*i)}))
	}
	check(t, s.logs.DeleteRange(1, 3))
	return s, dir, s.bolt.db.Path()
}

func dumpStore(logs raft.LogStore, stable raft.StableStore) string {
	var b strings.Builder
	meta, err := readStoreMeta(stable)
	term, _ := stable.GetUint64([]byte(keyCurrentTerm))
	vote, _ := stable.GetUint64([]byte(keyLastVoteTerm))
	_, voteErr := stable.Get([]byte(keyLastVoteCand))
	fmt.Fprintln(&b, meta, err, term, vote, voteErr)
	for i := range uint64(22) {
		var e raft.Log
		err := logs.GetLog(i, &e)
		fmt.Fprintln(&b, e.Index, e.Term, e.Type, string(e.Data), err)
	}
	return b.String()
}

// Injected file corruption is either detected or leaves the stored data unchanged.
func TestGeneratedDamage(t *testing.T) {
	s, _, file := filledStore(t)
	want := dumpStore(s.logs, s.stable)
	check(t, s.Close())
	whole, err := os.ReadFile(file)
	check(t, err)
	whole = whole[:len(bytes.TrimRight(whole, "\x00"))+2*os.Getpagesize()]
	try := func(what string, at int, damage func(b []byte) []byte) {
		check(t, errors.Join(os.Remove(file), os.WriteFile(file, damage(bytes.Clone(whole)), 0o600)))
		db, err := openBolt(file)
		if errors.Is(err, errCorrupt) {
			return
		}
		check(t, err)
		if dumpStore(db, db) != want {
			t.Errorf("%s at %d was not detected", what, at)
		}
		db.db.NoSync = true
		check(t, errors.Join(db.StoreLog(&raft.Log{Index: 21}), db.close()))
	}
	r, page := rand.New(rand.NewPCG(1, 1)), os.Getpagesize()
	for start := 0; start < len(bytes.TrimRight(whole, "\x00")); start += page {
		for _, at := range []int{start, start + 20, start + r.IntN(page)} {
			try("truncation", at, func(b []byte) []byte { return b[:at] })
			try("a zeroed tail", at, func(b []byte) []byte { clear(b[at:]); return b })
			try("a zeroed page", at, func(b []byte) []byte { clear(b[at : start+page]); return b })
			try("a misplaced write", at, func(b []byte) []byte { copy(b[at:start+page], whole[r.IntN(len(b)):]); return b })
		}
		for range 30 {
			at := start + r.IntN(page>>r.IntN(8))
			try("a flipped bit", at, func(b []byte) []byte { b[at] ^= 1 << r.IntN(8); return b })
		}
	}
}

// No sequence of writes leaves a file that looks corrupt.
func TestIntactStoreIsAccepted(t *testing.T) {
	s, _, file := filledStore(t)
	defer s.Close()
	r, next := rand.New(rand.NewPCG(1, 1)), uint64(21)
	for range 500 {
		switch at := next - r.Uint64N(min(next, 1<<r.IntN(12))); r.IntN(20) {
		case 0:
			check(t, s.logs.DeleteRange(0, at))
			if first, _ := s.logs.FirstIndex(); first != 0 && first <= at {
				t.Fatalf("entry %d is left", first)
			}
		case 1:
			check(t, s.logs.DeleteRange(at, next))
			next = at
		case 2, 3:
			check(t, s.stable.Set([]byte(keyLastVoteCand), make([]byte, r.IntN(1<<r.IntN(16)))))
		default:
			var entries []*raft.Log
			for range r.IntN(40) {
				entries = append(entries, &raft.Log{Index: next, Data: make([]byte, r.IntN(1<<r.IntN(14)))})
				next++
			}
			check(t, s.logs.StoreLogs(entries))
		}
		check(t, verifyPages(file))
	}
	check(t, errors.Join(s.bolt.verifyValues(), s.clearRaftState(), verifyPages(file), s.bolt.verifyValues()))
}

func TestCorruptStoreIsReplaced(t *testing.T) {
	s, dir, file := filledStore(t)
	check(t, s.Close())
	for round := range corruptStoresKept + 1 {
		check(t, os.Truncate(file, int64(3000*round)))
		if _, err := OpenRecovery(dir, 1); !errors.Is(err, errCorrupt) {
			t.Fatalf("OpenRecovery: %v", err)
		}
		var log strings.Builder
		s, err := OpenStore(dir, 1, zerolog.New(&log))
		check(t, err)
		q, err := New(Config{MyID: idA, Store: s, Initial: &failover.Agreed{}})
		check(t, err)
		kept, _ := filepath.Glob(filepath.Join(dir, "*", "corrupt-*", "*"))
		if m := q.readMeta(); m.Incarnation == "old" || m.Cluster != "" || len(kept) != 2*min(round+1, corruptStoresKept) ||
			!strings.Contains(log.String(), "is corrupt") {
			t.Errorf("%+v, kept %v, logged %s", m, kept, &log)
		}
		check(t, s.Close())
	}
}

func TestStoreTruncatedWhileOpen(t *testing.T) {
	for _, pages := range []int{0, 2} {
		s, _, file := filledStore(t)
		check(t, os.Truncate(file, int64(pages*os.Getpagesize())))
		if err := s.logs.StoreLog(&raft.Log{Index: 21}); !errors.Is(err, errCorrupt) || s.dataLossError() == nil {
			t.Errorf("StoreLog: %v", err)
		}
		check(t, errors.Join(s.recreate(), s.dataLossError(), s.Close()))
	}
}

func TestUnusableStoreIsNotCorrupt(t *testing.T) {
	s, dir, file := filledStore(t)
	check(t, errors.Join(s.stable.Set([]byte(storeKey), []byte(`{"myid":[],"version":2}`)), s.Close()))
	for _, mode := range []os.FileMode{0o600, 0} { // root ignores the mode
		check(t, os.Chmod(file, mode))
		if _, err := OpenStore(dir, 1, zerolog.Nop()); err == nil || errors.Is(err, errCorrupt) {
			t.Errorf("OpenStore: %v", err)
		}
	}
}

// The store stays compatible in both directions with raft-boltdb, which earlier releases use.
func TestStoreSurvivesDowngrade(t *testing.T) {
	s, _, file := filledStore(t)
	want := dumpStore(s.logs, s.stable)
	check(t, s.Close())
	old, err := boltstore.NewBoltStore(file)
	check(t, err)
	if dumpStore(old, old) != want {
		t.Error("raft-boltdb reads other contents")
	}
	check(t, errors.Join(old.SetUint64([]byte(keyCurrentTerm), 8), old.StoreLog(&raft.Log{Index: 20, Term: 8})))
	want = dumpStore(old, old)
	check(t, old.Close())
	db, err := openBolt(file)
	check(t, err)
	if dumpStore(db, db) != want {
		t.Error("the contents differ after the upgrade")
	}
	check(t, db.close())
}

type lossyLogs struct{ raft.LogStore }

func (lossyLogs) StoreLogs([]*raft.Log) error { return syscall.EIO }

func TestLostEntryIsNoticed(t *testing.T) {
	simulate(t, 1, 1, func(t *testing.T, _ *testCluster) {
		s := NewMemoryDisk().Open()
		s.logs = lossyLogs{s.logs}
		n, err := openRaft(raftOptions{id: idA, addr: func() string { return "" }, stores: s, timing: timing{electionTimeout, &s.writes},
			state: newReplicatedState(zerolog.Nop(), nil, nil), stream: newPeerStream(nil), onLeaderChange: func() {}, log: zerolog.Nop()})
		check(t, err)
		check(t, n.close()) // disables write retries
		if n.logs.StoreLogs([]*raft.Log{{Index: 1}}) == nil || s.dataLossError() == nil {
			t.Error("the EIO was not recorded as data loss")
		}
	})
}

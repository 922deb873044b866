package raftstore

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"
	boltstore "github.com/hashicorp/raft-boltdb/v2"
	"github.com/rs/zerolog"
	"go.etcd.io/bbolt"
)

// filledStore returns a store for port 1 whose bbolt file has branch, leaf, overflow and free pages.
func filledStore(t *testing.T) (s *Store, dir, file string) {
	dir = t.TempDir()
	s, err := Open(dir, 1, zerolog.Nop())
	check(t, err)
	check(t, s.SaveMeta(&Meta{Version: Version, MyID: idA, Incarnation: "old", Cluster: "c"}))
	check(t, errors.Join(s.Stable.SetUint64([]byte(KeyCurrentTerm), 7), s.Stable.SetUint64([]byte(KeyLastVoteTerm), 7),
		s.Stable.Set([]byte(KeyLastVoteCand), []byte(idB))))
	for i := range 20 {
		check(t, s.Logs.StoreLog(&raft.Log{Index: uint64(i + 1), Term: 7, Data: bytes.Repeat([]byte{'x'}, 12*i*i)}))
	}
	check(t, s.Logs.DeleteRange(1, 3))
	return s, dir, filepath.Join(s.dir.path, boltFile)
}

func dumpStore(logs raft.LogStore, stable raft.StableStore) string {
	var b strings.Builder
	meta, err := readStoreMeta(stable)
	term, _ := stable.GetUint64([]byte(KeyCurrentTerm))
	vote, _ := stable.GetUint64([]byte(KeyLastVoteTerm))
	_, voteErr := stable.Get([]byte(KeyLastVoteCand))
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
	want := dumpStore(s.Logs, s.Stable)
	check(t, s.Close())
	whole, err := os.ReadFile(file)
	check(t, err)
	whole = whole[:len(bytes.TrimRight(whole, "\x00"))+2*os.Getpagesize()]
	try := func(what string, at int, damage func(b []byte) []byte) {
		check(t, errors.Join(os.Remove(file), os.WriteFile(file, damage(bytes.Clone(whole)), 0o600)))
		db, err := openBolt(file)
		if errors.Is(err, ErrCorrupt) {
			return
		}
		check(t, err)
		if dumpStore(db, db) != want {
			t.Errorf("%s at %d was not detected", what, at)
		}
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
			check(t, s.Logs.DeleteRange(0, at))
			if first, _ := s.Logs.FirstIndex(); first != 0 && first <= at {
				t.Fatalf("entry %d is left", first)
			}
		case 1:
			check(t, s.Logs.DeleteRange(at, next))
			next = at
		case 2, 3:
			check(t, s.Stable.Set([]byte(KeyLastVoteCand), make([]byte, r.IntN(1<<r.IntN(16)))))
		default:
			var entries []*raft.Log
			for range r.IntN(40) {
				entries = append(entries, &raft.Log{Index: next, Data: make([]byte, r.IntN(1<<r.IntN(14)))})
				next++
			}
			check(t, s.Logs.StoreLogs(entries))
		}
		check(t, verifyPages(file))
	}
	verifyCopy := func() error { // the open store has locked the file
		content, err := os.ReadFile(file)
		return errors.Join(err, os.WriteFile(file+".copy", content, 0o600), verifyFile(file+".copy"))
	}
	check(t, errors.Join(verifyCopy(), s.ClearRaftState(), verifyCopy()))
}

func TestCorruptStoreIsReplaced(t *testing.T) {
	s, dir, file := filledStore(t)
	check(t, s.Close())
	for round := range corruptStoresKept + 1 {
		check(t, os.Truncate(file, int64(3000*round)))
		if _, err := OpenIntact(dir, 1); !errors.Is(err, ErrCorrupt) {
			t.Fatalf("OpenIntact: %v", err)
		}
		var log strings.Builder
		s, err := Open(dir, 1, zerolog.New(&log))
		check(t, err)
		l, err := Load(s, loadOptions(idA))
		check(t, err)
		kept, _ := filepath.Glob(filepath.Join(dir, "*", "corrupt-*", "*"))
		if m := l.Meta(); m.Incarnation == "old" || m.Cluster != "" || len(kept) != 2*min(round+1, corruptStoresKept) ||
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
		if err := s.Logs.StoreLog(&raft.Log{Index: 21}); !errors.Is(err, ErrCorrupt) || s.DataLossError() == nil {
			t.Errorf("StoreLog: %v", err)
		}
		check(t, errors.Join(s.recreate(), s.DataLossError(), s.Close()))
	}
}

func TestUnusableStoreIsNotCorrupt(t *testing.T) {
	s, dir, file := filledStore(t)
	check(t, errors.Join(s.Stable.Set([]byte(storeKey), []byte(`{"myid":[],"version":2}`)), s.Close()))
	for _, mode := range []os.FileMode{0o600, 0} { // root ignores the mode
		check(t, os.Chmod(file, mode))
		if _, err := Open(dir, 1, zerolog.Nop()); err == nil || errors.Is(err, ErrCorrupt) {
			t.Errorf("OpenStore: %v", err)
		}
	}
}

// The store stays compatible in both directions with raft-boltdb alone, as early releases use it.
func TestStoreSurvivesDowngrade(t *testing.T) {
	s, _, file := filledStore(t)
	want := dumpStore(s.Logs, s.Stable)
	check(t, s.Close())
	old, err := boltstore.NewBoltStore(file)
	check(t, err)
	if dumpStore(old, old) != want {
		t.Error("raft-boltdb reads other contents")
	}
	check(t, errors.Join(old.SetUint64([]byte(KeyCurrentTerm), 8), old.StoreLog(&raft.Log{Index: 20, Term: 8})))
	want = dumpStore(old, old)
	check(t, old.Close())
	db, err := openBolt(file)
	check(t, err)
	if dumpStore(db, db) != want {
		t.Error("the contents differ after the upgrade")
	}
	check(t, db.close())
}

// Some releases put an entry's checksum after its encoded value. Such entries are read, and verified.
func TestEntryWithTrailingChecksum(t *testing.T) {
	s, _, file := filledStore(t)
	check(t, s.Close())
	var value []byte
	check(t, codec.NewEncoderBytes(&value, new(codec.MsgpackHandle)).Encode(&raft.Log{Index: 21, Term: 7, Data: []byte("data")}))
	value = binary.BigEndian.AppendUint32(value, crc32.ChecksumIEEE(value))
	reopenWith := func(value []byte) (*boltStore, error) {
		db, err := bbolt.Open(file, 0, nil)
		check(t, err)
		check(t, errors.Join(db.Update(func(tx *bbolt.Tx) error {
			return tx.Bucket([]byte(logsBucket)).Put(binary.BigEndian.AppendUint64(nil, 21), value)
		}), db.Close()))
		return openBolt(file)
	}
	db, err := reopenWith(value)
	check(t, err)
	var e raft.Log
	if check(t, errors.Join(db.GetLog(21, &e), db.close())); string(e.Data) != "data" {
		t.Errorf("read %+v", e)
	}
	if _, err := reopenWith(bytes.Replace(value, []byte("data"), []byte("date"), 1)); !errors.Is(err, ErrCorrupt) {
		t.Errorf("with an altered entry: %v", err)
	}
}

package raftstore

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"runtime/debug"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"
)

// initialFileBytes is the size of a new, sparse raft.db. A write that must grow the file costs three
// fsyncs instead of two.
const initialFileBytes = 4 << 20

// boltStore wraps raft-boltdb, which stores raft.db. It adds a checksum to each entry and term, and turns
// corruption into ErrCorrupt. Safe for concurrent use.
type boltStore struct {
	db *raftboltdb.BoltStore
	// damage holds the error for detected file corruption. Once it is set, every operation fails.
	damage atomic.Pointer[error]
}

// openBolt opens or creates a file, after verifying all of it.
func openBolt(file string) (*boltStore, error) {
	if err := verifyFile(file); err != nil {
		return nil, err
	}
	db, err := raftboltdb.New(raftboltdb.Options{Path: file,
		BoltOptions: &bbolt.Options{Timeout: time.Second, FreelistType: bbolt.FreelistMapType, InitialMmapSize: initialFileBytes}})
	if err != nil {
		return nil, err
	}
	return &boltStore{db: db}, nil
}

// containFaults turns a panic or memory fault of bbolt into ErrCorrupt: the file may be damaged while it
// is mapped.
func containFaults(use func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%w: unreadable contents (%v)", ErrCorrupt, p)
		}
	}()
	return use()
}

// guard calls use unless the file is known to be corrupt, and records any corruption that it finds.
func (s *boltStore) guard(use func() error) error {
	if err := s.corruption(); err != nil {
		return err
	}
	err := containFaults(use)
	if errors.Is(err, ErrCorrupt) {
		s.damage.Store(&err)
	}
	return err
}

func (s *boltStore) corruption() error {
	if err := s.damage.Load(); err != nil {
		return *err
	}
	return nil
}

func (s *boltStore) close() error {
	if s.corruption() != nil {
		// Close in the background, because Close never returns if a panic has left a bbolt mutex
		// locked.
		go s.db.Close()
		return nil
	}
	return s.db.Close()
}

func (s *boltStore) FirstIndex() (index uint64, err error) {
	err = s.guard(func() (err error) { index, err = s.db.FirstIndex(); return err })
	return index, err
}

func (s *boltStore) LastIndex() (index uint64, err error) {
	err = s.guard(func() (err error) { index, err = s.db.LastIndex(); return err })
	return index, err
}

func (s *boltStore) GetLog(index uint64, e *raft.Log) error {
	return s.guard(func() error {
		*e = raft.Log{}
		err := s.db.GetLog(index, e)
		if errors.Is(err, raft.ErrLogNotFound) || errors.Is(err, bolterrors.ErrDatabaseNotOpen) {
			return err
		}
		if err != nil || !validEntry(index, e) {
			return invalidEntry(index)
		}
		e.Extensions = nil
		return nil
	})
}

func (s *boltStore) StoreLog(e *raft.Log) error { return s.StoreLogs([]*raft.Log{e}) }

func (s *boltStore) StoreLogs(entries []*raft.Log) error {
	sealed := make([]*raft.Log, len(entries))
	for i, e := range entries {
		sealed[i] = new(*e)
		sealed[i].Extensions = entryChecksum(e)
	}
	return s.guard(func() error { return s.db.StoreLogs(sealed) })
}

func (s *boltStore) DeleteRange(first, last uint64) error {
	return s.guard(func() error { return s.db.DeleteRange(first, last) })
}

func (s *boltStore) Get(key []byte) (value []byte, err error) {
	err = s.guard(func() (err error) { value, err = s.db.Get(key); return err })
	return value, err
}

func (s *boltStore) Set(key, value []byte) error {
	return s.guard(func() error { return s.db.Set(key, value) })
}

func (s *boltStore) GetUint64(key []byte) (uint64, error) {
	value, err := s.Get(key)
	if err != nil {
		return 0, err
	}
	return decodeUint64(key, value)
}

// SetUint64 appends a checksum, which raft-boltdb's GetUint64 in earlier releases ignores.
func (s *boltStore) SetUint64(key []byte, n uint64) error {
	value := binary.BigEndian.AppendUint64(nil, n)
	return s.Set(key, binary.BigEndian.AppendUint32(value, crc32.ChecksumIEEE(value)))
}

func decodeUint64(key, value []byte) (uint64, error) {
	if !validSuffix(value, 8) {
		return 0, fmt.Errorf("%w: %s is invalid", ErrCorrupt, key)
	}
	return binary.BigEndian.Uint64(value), nil
}

// validSuffix reports whether the first n bytes of b are followed by their checksum, or by nothing.
func validSuffix(b []byte, n int) bool {
	return len(b) == n || len(b) == n+crc32.Size && binary.BigEndian.Uint32(b[n:]) == crc32.ChecksumIEEE(b[:n])
}

// entryChecksum returns what is stored in the Extensions of e, which have no other use here. Earlier
// releases replicate that field unchanged, and leave it empty in their own entries.
func entryChecksum(e *raft.Log) []byte {
	header := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64([]byte{byte(e.Type)}, e.Index), e.Term)
	return binary.BigEndian.AppendUint32(nil, crc32.Update(crc32.ChecksumIEEE(header), crc32.IEEETable, e.Data))
}

func validEntry(index uint64, e *raft.Log) bool {
	intact := len(e.Extensions) == 0 || bytes.Equal(e.Extensions, entryChecksum(e))
	return intact && e.Index == index && e.Type <= raft.LogConfiguration
}

func invalidEntry(index uint64) error {
	return fmt.Errorf("%w: Raft log entry %d is invalid", ErrCorrupt, index)
}

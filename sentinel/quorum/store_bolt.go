package quorum

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"runtime/debug"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
)

const (
	logsBucket   = "logs"
	stableBucket = "conf"
)

// initialFileBytes is the size of a new, sparse raft.db. A write that must grow the file costs three
// fsyncs instead of two.
const initialFileBytes = 4 << 20

// errKeyNotFound has the text by which the Raft library recognizes it.
var errKeyNotFound = errors.New("not found")

// boltStore is raft.db, in the format of hashicorp/raft-boltdb, which earlier releases use. In
// addition it stores a vote in one transaction, and appends a checksum to entries and terms, which
// those releases ignore. Safe for concurrent use.
type boltStore struct {
	db *bbolt.DB
	// damage holds the error for detected file corruption. Once it is set, every operation fails.
	damage atomic.Pointer[error]
}

// openBolt opens or creates a file, and verifies all of it.
func openBolt(file string) (*boltStore, error) {
	if err := verifyPages(file); err != nil {
		return nil, err
	}
	db, err := bbolt.Open(file, 0o600, &bbolt.Options{Timeout: time.Second, FreelistType: bbolt.FreelistMapType, InitialMmapSize: initialFileBytes})
	if err != nil {
		return nil, err
	}
	s := &boltStore{db: db}
	if err = s.createBuckets(); err == nil {
		err = s.verifyValues()
	}
	if err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return s, nil
}

// guard turns a panic or memory fault of bbolt into errCorrupt: the file may be damaged while it
// is mapped.
func (s *boltStore) guard(use func() error) (err error) {
	if err := s.corruption(); err != nil {
		return err
	}
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%w: unreadable contents (%v)", errCorrupt, p)
		}
		if errors.Is(err, errCorrupt) {
			damage := err
			s.damage.Store(&damage)
		}
	}()
	return use()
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

func (s *boltStore) view(bucket string, read func(*bbolt.Bucket) error) error {
	return s.guard(func() error {
		return s.db.View(func(tx *bbolt.Tx) error { return read(tx.Bucket([]byte(bucket))) })
	})
}

func (s *boltStore) update(bucket string, write func(*bbolt.Bucket) error) error {
	return s.guard(func() error {
		return s.db.Update(func(tx *bbolt.Tx) error { return write(tx.Bucket([]byte(bucket))) })
	})
}

// createBuckets initializes a file that has no bucket yet.
func (s *boltStore) createBuckets() error {
	tx, err := s.db.Begin(true)
	if err != nil {
		return err
	}
	defer tx.Rollback() //nolint:errcheck // fails after Commit
	if first, _ := tx.Cursor().First(); first != nil {
		return nil
	}
	for _, name := range []string{logsBucket, stableBucket} {
		if _, err := tx.CreateBucket([]byte(name)); err != nil {
			return err
		}
	}
	return tx.Commit()
}

func encodeUint64(n uint64) []byte { return binary.BigEndian.AppendUint64(nil, n) }

func appendChecksum(b []byte) []byte { return binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(b)) }

// validChecksum reports whether the first n bytes of b are followed by their checksum, or by
// nothing, as earlier releases write them.
func validChecksum(b []byte, n int) bool {
	return len(b) == n || len(b) == n+crc32.Size && binary.BigEndian.Uint32(b[n:]) == crc32.ChecksumIEEE(b[:n])
}

func entryCodec() *codec.MsgpackHandle {
	h := &codec.MsgpackHandle{}
	h.TimeNotBuiltin = true
	return h
}

func decodeEntry(key, value []byte, e *raft.Log) error {
	*e = raft.Log{}
	r := bytes.NewReader(value)
	err := codec.NewDecoder(r, entryCodec()).Decode(e)
	if err != nil || !validChecksum(value, len(value)-r.Len()) || !bytes.Equal(key, encodeUint64(e.Index)) || e.Type > raft.LogConfiguration {
		return fmt.Errorf("%w: Raft log entry %#x is invalid", errCorrupt, key)
	}
	return nil
}

func (s *boltStore) FirstIndex() (uint64, error) { return s.indexAt((*bbolt.Cursor).First) }
func (s *boltStore) LastIndex() (uint64, error)  { return s.indexAt((*bbolt.Cursor).Last) }

func (s *boltStore) indexAt(seek func(*bbolt.Cursor) (key, value []byte)) (index uint64, err error) {
	err = s.view(logsBucket, func(b *bbolt.Bucket) error {
		if key, _ := seek(b.Cursor()); key != nil {
			index = binary.BigEndian.Uint64(key)
		}
		return nil
	})
	return index, err
}

func (s *boltStore) GetLog(index uint64, e *raft.Log) error {
	return s.view(logsBucket, func(b *bbolt.Bucket) error {
		key := encodeUint64(index)
		if value := b.Get(key); value != nil {
			return decodeEntry(key, value, e)
		}
		return raft.ErrLogNotFound
	})
}

func (s *boltStore) StoreLog(e *raft.Log) error { return s.StoreLogs([]*raft.Log{e}) }

func (s *boltStore) StoreLogs(entries []*raft.Log) error {
	return s.update(logsBucket, func(b *bbolt.Bucket) error {
		for _, e := range entries {
			var value []byte
			if err := codec.NewEncoderBytes(&value, entryCodec()).Encode(e); err != nil {
				return err
			}
			if err := b.Put(encodeUint64(e.Index), appendChecksum(value)); err != nil {
				return err
			}
		}
		return nil
	})
}

func (s *boltStore) DeleteRange(first, last uint64) error {
	return s.update(logsBucket, func(b *bbolt.Bucket) error {
		c := b.Cursor()
		for key, _ := c.Seek(encodeUint64(first)); key != nil && binary.BigEndian.Uint64(key) <= last; key, _ = c.Seek(key) {
			if err := c.Delete(); err != nil {
				return err
			}
		}
		return nil
	})
}

func (s *boltStore) Get(key []byte) (value []byte, err error) {
	err = s.view(stableBucket, func(b *bbolt.Bucket) error {
		if value = bytes.Clone(b.Get(key)); value == nil {
			return errKeyNotFound
		}
		return nil
	})
	return value, err
}

func (s *boltStore) Set(key, value []byte) error {
	return s.update(stableBucket, func(b *bbolt.Bucket) error { return b.Put(key, value) })
}

func (s *boltStore) GetUint64(key []byte) (uint64, error) {
	value, err := s.Get(key)
	if err != nil {
		return 0, err
	}
	if !validChecksum(value, 8) {
		return 0, fmt.Errorf("%w: %s is invalid", errCorrupt, key)
	}
	return binary.BigEndian.Uint64(value), nil
}

func (s *boltStore) SetUint64(key []byte, n uint64) error {
	return s.Set(key, appendChecksum(encodeUint64(n)))
}

func (s *boltStore) setVote(term uint64, candidate []byte) error {
	return s.update(stableBucket, func(b *bbolt.Bucket) error {
		return errors.Join(b.Put([]byte(keyLastVoteTerm), appendChecksum(encodeUint64(term))), b.Put([]byte(keyLastVoteCand), candidate))
	})
}

package raftstore

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"
	"github.com/rs/zerolog"
	"go.etcd.io/bbolt"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/sentinel/internal/boltcheck"
)

// A corrupt store is never repaired: it may have lost a vote or an acknowledged entry, so its
// server id must not be used again.

// ErrCorrupt means that the contents of the store are damaged.
var ErrCorrupt = boltcheck.ErrCorrupt

// corruptStoresKept bounds the directories corrupt-1 (the newest), corrupt-2 and so on.
const corruptStoresKept = 3

// The buckets of raft-boltdb.
const (
	logsBucket   = "logs"
	stableBucket = "conf"
)

// verifyFile checks the pages and then the values of raft.db, if it exists. It reads the file itself,
// because raft-boltdb would recreate a lost bucket, and cannot list keys.
func verifyFile(file string) error {
	if err := verifyPages(file); errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	db, err := bbolt.Open(file, 0, &bbolt.Options{Timeout: time.Second, ReadOnly: true})
	if err != nil {
		return err
	}
	return errors.Join(containFaults(func() error { return db.View(verifyValues) }), db.Close())
}

// verifyPages checks that bbolt can safely open the file.
func verifyPages(file string) error {
	f, err := os.OpenFile(file, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	return boltcheck.Verify(f, info.Size())
}

// verifyValues decodes every value. It checks the metadata first, because a newer store version may
// encode the other values differently.
func verifyValues(tx *bbolt.Tx) error {
	if first, _ := tx.Cursor().First(); first == nil {
		return nil // a crash interrupted the creation of the file
	}
	logs, stable := tx.Bucket([]byte(logsBucket)), tx.Bucket([]byte(stableBucket))
	if logs == nil || stable == nil {
		return fmt.Errorf("%w: a bucket is missing", ErrCorrupt)
	}
	meta, err := decodeStoreMeta(stable.Get([]byte(storeKey)))
	if err != nil {
		return err
	}
	if meta != nil && len(meta.Local) > 0 {
		if _, err := failover.ReadSnapshot(meta.Local); err != nil {
			return fmt.Errorf("%w: %w", ErrCorrupt, err)
		}
	}
	term, termErr := storedTerm(stable, KeyCurrentTerm)
	_, voteErr := storedTerm(stable, KeyLastVoteTerm)
	if err := cmp.Or(termErr, voteErr, verifyKeys(stable)); err != nil {
		return err
	}
	if first, _ := logs.Cursor().First(); first != nil && (meta == nil || term == 0) {
		return fmt.Errorf("%w: the Raft log has entries, but the store's metadata or current term is missing", ErrCorrupt)
	}
	return logs.ForEach(verifyEntry)
}

// storedTerm returns 0 if the key is absent.
func storedTerm(b *bbolt.Bucket, key string) (uint64, error) {
	if value := b.Get([]byte(key)); value != nil {
		return decodeUint64([]byte(key), value)
	}
	return 0, nil
}

// verifyEntry checks a stored entry. Some earlier releases put its checksum after the encoded value.
func verifyEntry(key, value []byte) error {
	if len(key) != 8 {
		return fmt.Errorf("%w: the Raft log has the key %.40q", ErrCorrupt, key)
	}
	var e raft.Log
	index, r := binary.BigEndian.Uint64(key), bytes.NewReader(value)
	if codec.NewDecoder(r, new(codec.MsgpackHandle)).Decode(&e) != nil || !validSuffix(value, len(value)-r.Len()) || !validEntry(index, &e) {
		return invalidEntry(index)
	}
	if e.Type == raft.LogConfiguration {
		raft.DecodeConfiguration(e.Data) // panics if it is invalid; see containFaults
	}
	return nil
}

// verifyKeys rejects unknown keys in the bucket, to detect a value that is lost because its key is
// damaged. Adding a key therefore requires a new Version.
func verifyKeys(b *bbolt.Bucket) error {
	return b.ForEach(func(key, _ []byte) error {
		if !slices.Contains([]string{storeKey, KeyCurrentTerm, KeyLastVoteTerm, KeyLastVoteCand}, string(key)) {
			return fmt.Errorf("%w: unknown key %.40q", ErrCorrupt, key)
		}
		return nil
	})
}

// The JSON metadata ends with a checksum of the preceding bytes. Earlier releases ignore and drop the
// field.
const (
	checksumField      = `,"crc32":"`
	checksumFieldBytes = len(checksumField + `01234567"}`)
)

func checksumSuffix(body []byte) []byte {
	return fmt.Appendf(nil, `%s%08x"}`, checksumField, crc32.ChecksumIEEE(body))
}

func addMetaChecksum(object []byte) []byte {
	body := object[:len(object)-1]
	return append(body, checksumSuffix(body)...)
}

func validMetaChecksum(object []byte) bool {
	n := max(0, len(object)-checksumFieldBytes)
	return !bytes.HasPrefix(object[n:], []byte(checksumField)) || bytes.Equal(object[n:], checksumSuffix(object[:n]))
}

// quarantine moves raft.db and the snapshots to corrupt-1. raft.db goes last, so that the next
// start finishes the job after a crash.
func quarantine(path string, cause error, log zerolog.Logger) error {
	dir := func(n int) string { return filepath.Join(path, fmt.Sprint("corrupt-", n)) }
	move := func(from, to string) error {
		if err := os.Rename(from, to); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	}
	err := os.RemoveAll(dir(corruptStoresKept))
	for n := corruptStoresKept; n > 1; n-- {
		err = errors.Join(err, move(dir(n-1), dir(n)))
	}
	err = errors.Join(err, os.Mkdir(dir(1), 0o700))
	for _, name := range []string{snapshotsDir, boltFile} {
		if err == nil {
			err = move(filepath.Join(path, name), filepath.Join(dir(1), name))
		}
	}
	if err != nil {
		return fmt.Errorf("%w; moving the corrupt store aside failed: %w", cause, err)
	}
	log.Error().Err(cause).Str("moved_to", dir(1)).Msg("the Raft store is corrupt: this sentinel rejoins its cluster with an empty one")
	return nil
}

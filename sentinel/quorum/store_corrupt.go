package quorum

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/hashicorp/raft"
	"github.com/rs/zerolog"
	"go.etcd.io/bbolt"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/sentinel/internal/boltcheck"
)

// A corrupt store is never repaired: it may have lost a vote or an acknowledged entry, so its
// server id must not be used again.

var errCorrupt = boltcheck.ErrCorrupt

// corruptStoresKept bounds the directories corrupt-1 (the newest), corrupt-2 and so on.
const corruptStoresKept = 3

// verifyPages checks that bbolt can safely open the file, or that it does not exist.
func verifyPages(file string) error {
	f, err := os.OpenFile(file, os.O_RDWR, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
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
func (s *boltStore) verifyValues() error {
	meta, err := readStoreMeta(s)
	if err != nil {
		return err
	}
	if meta != nil && len(meta.Local) > 0 {
		if _, err := failover.ReadSnapshot(meta.Local); err != nil {
			return fmt.Errorf("%w: %w", errCorrupt, err)
		}
	}
	term, termErr := s.GetUint64([]byte(keyCurrentTerm))
	_, voteErr := s.GetUint64([]byte(keyLastVoteTerm))
	for _, err := range []error{termErr, voteErr} {
		if errors.Is(err, errCorrupt) {
			return err
		}
	}
	if err := s.view(stableBucket, verifyKeys); err != nil {
		return err
	}
	return s.view(logsBucket, func(b *bbolt.Bucket) error {
		return b.ForEach(func(key, value []byte) error {
			var e raft.Log
			if err := decodeEntry(key, value, &e); err != nil {
				return err
			}
			if meta == nil || term == 0 {
				return fmt.Errorf("%w: the Raft log has entries, but the store's metadata or current term is missing", errCorrupt)
			}
			if e.Type == raft.LogConfiguration {
				// This panics on an invalid configuration, which boltStore.guard turns into errCorrupt.
				raft.DecodeConfiguration(e.Data)
			}
			return nil
		})
	})
}

// verifyKeys rejects unknown keys in the bucket, to detect a value that is lost because its key is
// damaged. Adding a key therefore requires a new storeVersion.
func verifyKeys(b *bbolt.Bucket) error {
	return b.ForEach(func(key, _ []byte) error {
		if !slices.Contains([]string{storeKey, keyCurrentTerm, keyLastVoteTerm, keyLastVoteCand}, string(key)) {
			return fmt.Errorf("%w: unknown key %.40q", errCorrupt, key)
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

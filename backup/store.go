// Package backup takes, checks and restores backups of a replica set or a Redis Cluster. It has one
// operation for each command: `vedette backup`, `restore`, `init --rebuild` and `drill restore`.
//
// The packages in internal do the work:
//
//	job       takes snapshots and records the stream
//	restore   reads them back into a deployment, a directory or a scratch server
//	recovery  the restore drill
//	report    text for operators
//	catalog   restorable times, restore plans and retention; pure
//	stream    the format of the recorded stream; pure
//	archive   manifests, compression and encryption
//	objects   a directory or S3
//	source    finds the servers
package backup

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/backup/internal/archive"
	"github.com/vedette-ha/vedette/backup/internal/catalog"
	"github.com/vedette-ha/vedette/backup/internal/objects"
	"github.com/vedette-ha/vedette/backup/internal/report"
	"github.com/vedette-ha/vedette/backup/internal/restore"
)

// Options configure access to a [Store].
type Options struct {
	WorkDir    string   // for temporary files
	EncryptTo  []string // age public keys, or files that contain them
	Identities []string // files with age private keys
	S3         S3Options
	// Progress, if set, is called during long steps. total is in bytes, or 0 if it is unknown.
	Progress func(step string, done, total int64)
}

// S3Options apply to a location that starts with s3://.
type S3Options = objects.Options

// Retention selects the backups to keep.
type Retention = catalog.Retention

// Result is the outcome of an operation.
type Result struct {
	Text []string // lines for an operator
	JSON any      // the same for programs
}

// Store is a backup location.
type Store struct {
	archive  *archive.Archive
	rdbFile  string // set by [OpenFile]; archive then has no objects
	identity string // the first of [Options.Identities]
	set      string // see [Store.SetName]
}

// Open returns the store at location, which is a directory or s3://bucket/prefix. It creates nothing and
// sends no request.
func Open(location string, o Options) (*Store, error) {
	keys, err := archive.ParseKeys(o.EncryptTo, o.Identities)
	if err != nil {
		return nil, err
	}
	if location != "" && !strings.Contains(location, "://") {
		if location, err = filepath.Abs(location); err != nil {
			return nil, err
		}
	}
	store, err := objects.Open(location, o.S3)
	if err != nil {
		return nil, err
	}
	return &Store{archive: &archive.Archive{Store: store, Keys: keys, WorkDir: o.WorkDir, Progress: o.Progress}, identity: cmp.Or(o.Identities...)}, nil
}

// Machine reads the files of another machine, for [OpenRemote].
type Machine = objects.Machine

// OpenRemote is like [Open] for a directory of the machine with the given name. The store can only be read.
func OpenRemote(m Machine, name, dir string, o Options) (*Store, error) {
	s, err := Open("/", o)
	if err == nil {
		s.archive.Store = objects.OpenRemote(m, name, dir)
	}
	return s, err
}

// OpenFile returns a store that consists of one RDB file. It supports only restores.
func OpenFile(path string, o Options) *Store {
	return &Store{archive: &archive.Archive{WorkDir: o.WorkDir, Progress: o.Progress}, rdbFile: path}
}

// LocationEntries returns the names that backups create at the top of their location.
func LocationEntries() []string { return archive.TopLevelNames() }

// String returns the location.
func (s *Store) String() string {
	if s.rdbFile != "" {
		return s.rdbFile
	}
	return s.archive.Store.String()
}

// SetName makes the restore commands that [Store.List] shows name a set of vedette.yaml instead of the location.
func (s *Store) SetName(set string) { s.set = set }

// List describes the backups and the restorable times.
func (s *Store) List(ctx context.Context) (Result, error) {
	index, err := s.archive.Survey(ctx)
	if err != nil {
		return Result{}, err
	}
	l := report.NewListing(s.String(), index)
	l.Identity, l.Set = s.identity, s.set
	if l.Configs, err = s.archive.ConfigTimes(ctx); err != nil {
		return Result{}, err
	}
	return Result{l.Text(time.Now()), l}, nil
}

// Prune deletes the backups that keep does not select, and the stream that only they need.
func (s *Store) Prune(ctx context.Context, keep Retention, dryRun bool) (Result, error) {
	p, err := s.archive.Prune(ctx, keep, time.Now(), dryRun)
	if err != nil {
		return Result{}, err
	}
	return Result{report.Pruned(p, s.String(), dryRun), p}, nil
}

// Verification is the outcome of [Store.Verify].
type Verification struct {
	Result
	OK bool // everything is intact and restorable

	passed *catalog.Catalog
	began  time.Time
}

// Verify reads back the backup with the given ID, or everything if id is empty. With replay, it also restores
// the data into a scratch server. An empty store is an error, but has a Verification for [Job.Report].
func (s *Store) Verify(ctx context.Context, id string, replay bool) (*Verification, error) {
	began := time.Now()
	read, err := s.archive.Verify(ctx, id)
	v := &restore.Verification{Verification: read}
	if err == nil && replay {
		err = v.Rehearse(ctx, s.archive)
	}
	switch {
	case errors.Is(err, catalog.ErrEmpty):
		return &Verification{passed: catalog.New(nil, nil), began: began}, err
	case err != nil:
		return nil, err
	}
	return &Verification{Result: Result{report.Verified(v), v}, OK: v.OK(), passed: v.Catalog, began: began}, nil
}

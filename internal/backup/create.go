// Package backup takes backups of a replica set or a Redis Cluster: one with [Job.Create], or continuously
// with [Job.Run]. Package restore reads them back.
//
// Reading order: create.go, run.go (schedule, retention, reporting), audit.go (whether the store still
// has the backup), record.go (a follower per shard), follower.go (one shard's stream), resume.go (where a
// stream continues).
package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/rs/zerolog"
	"golang.org/x/sync/errgroup"

	"github.com/vedette-ha/vedette/internal/backup/archive"
	"github.com/vedette-ha/vedette/internal/backup/catalog"
	"github.com/vedette-ha/vedette/internal/backup/source"
	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/lineage"
)

// Job backs up one source into one archive.
type Job struct {
	Source  *source.Source
	Archive *archive.Archive
	Log     zerolog.Logger
	Version string // of Vedette, for the manifest
	// NewSource permits adding to an archive whose backups seem to be of another deployment, and accepts
	// a [catalog.Loss].
	NewSource bool
	// Wait limits how long a backup waits for slot migrations to pause.
	Wait time.Duration
}

const (
	// concurrentShards bounds the memory of a cluster backup.
	concurrentShards = 8
	migrationPoll    = 200 * time.Millisecond
	reportTimeout    = 3 * time.Second
)

// errSlotsMoved means that the shards' snapshots might lack a slot, or hold it twice.
var errSlotsMoved = errors.New("slots are being migrated")

// Create takes one backup, and reports the result to the sentinels.
func (j *Job) Create(ctx context.Context) (b *catalog.Backup, err error) {
	c, err := j.checkArchive(ctx)
	if err == nil {
		b, err = j.create(ctx)
	}
	var loss *catalog.Loss
	if err == nil {
		loss = catalog.New(append(c.Backups, b), c.Segments).Loss()
		j.logLoss(loss)
	}
	if ctx.Err() == nil && !errors.As(err, new(foreignError)) {
		if err := j.report(ctx, j.describe(b, loss, err)); err != nil {
			j.Log.Warn().Err(err).Msg("The sentinels were not told about this backup")
		}
	}
	return b, err
}

// checkArchive returns the archive's catalog, or an error if it belongs to another deployment.
func (j *Job) checkArchive(ctx context.Context) (*catalog.Catalog, error) {
	index, err := j.Archive.Load(ctx)
	if err != nil {
		return nil, err
	}
	newest := index.Newest()
	if newest != nil && newest.Encrypted && !j.Archive.Keys.Encrypts() {
		j.Log.Warn().Msg("The previous backup is encrypted, but this one will not be: --encrypt-to is not set")
	}
	if newest == nil || j.NewSource {
		return index.Catalog, nil
	}
	masters, err := j.Source.Masters(ctx)
	if err == nil && !SameDeployment(newest, index.Tips(), j.Source.Name, masters) {
		err = foreignError{j.Archive.Store.String(), newest}
	}
	return index.Catalog, err
}

// create takes a backup, and tries again if slots move meanwhile.
func (j *Job) create(ctx context.Context) (*catalog.Backup, error) {
	if err := j.Archive.CheckWritable(ctx); err != nil {
		return nil, err
	}
	deadline := time.Now().Add(j.Wait)
	for logged := false; ; logged = true {
		began := time.Now()
		b, err := j.attempt(ctx)
		if !errors.Is(err, errSlotsMoved) {
			return b, err
		}
		if time.Now().After(deadline) {
			return nil, fmt.Errorf("%w, so the shards have no consistent slot map. Try again when the migration has ended; "+
				"vedette cluster fix completes an interrupted one", err)
		}
		if !logged {
			j.Log.Info().Msg("Waiting for a slot migration to end")
		}
		if !source.Sleep(ctx, max(migrationPoll, time.Since(began))) { // keep the servers busy at most half of the time
			return nil, context.Cause(ctx)
		}
	}
}

func (j *Job) attempt(ctx context.Context) (*catalog.Backup, error) {
	masters, err := j.Source.Masters(ctx)
	if err != nil {
		return nil, err
	}
	if err := j.Source.CheckConfirmed(ctx, masters...); err != nil {
		return nil, err
	}
	if !source.Settled(masters) {
		return nil, errSlotsMoved
	}
	b := &catalog.Backup{ID: archive.NewID(time.Now()), Source: j.Source.Name, Servers: servers(masters), Writer: j.Version,
		Accepted: j.NewSource || slices.ContainsFunc(masters, func(m *source.State) bool { return m.Restored }),
		Shards:   make([]catalog.Snapshot, len(masters))}
	captures := make([]*archive.Capture, len(masters))
	defer func() {
		for _, capture := range captures {
			if capture != nil {
				capture.Close()
			}
		}
	}()
	group, groupCtx := errgroup.WithContext(ctx)
	group.SetLimit(concurrentShards)
	meter := j.Archive.Meter(groupCtx, "Receiving the snapshot", 0)
	for i, master := range masters {
		group.Go(func() (err error) {
			b.Shards[i], captures[i], err = j.snapshot(groupCtx, master, meter)
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	b.Time = slices.MaxFunc(b.Shards, func(x, y catalog.Snapshot) int { return x.Time.Compare(y.Time) }).Time
	if err := j.Archive.PutBackup(ctx, b, captures); err != nil {
		return nil, err
	}
	return b, nil
}

// snapshot captures a shard, from an in-sync replica if there is one. The snapshot has every write that
// master had when it was observed, and exactly its slots.
func (j *Job) snapshot(ctx context.Context, master *source.State, meter archive.Meter) (s catalog.Snapshot, _ *archive.Capture, _ error) {
	// A writable replica may have keys of its own.
	from := j.Source.InSyncReplica(ctx, master, func(r *source.State) bool { return !r.Writable })
	var rdb *source.Snapshot
	var err error
	if from != nil {
		if rdb, err = j.Source.Snapshot(ctx, from.Addr); err != nil && ctx.Err() == nil {
			j.Log.Warn().Err(err).Msg("A replica refused the snapshot: using the master")
		}
	}
	if rdb == nil {
		from = master
		if rdb, err = j.Source.Snapshot(ctx, master.Addr); err != nil {
			return s, nil, err
		}
	}
	defer rdb.Close()
	chain := master.Lineage()
	switch {
	case rdb.ReplID == master.ReplID && rdb.Offset >= master.MasterOffset:
	case !master.HasBacklog(): // a server takes a new replication ID when it creates its backlog
		chain = lineage.Root(rdb.ReplID)
	default:
		return s, nil, fmt.Errorf("%s restarted or changed its master during the backup", from.Addr)
	}
	if err := j.checkLayout(ctx, master); err != nil {
		return s, nil, err
	}
	c, err := j.Archive.Capture(meter(rdb))
	if err != nil {
		return s, nil, err
	}
	if c.Unreadable != nil {
		j.Log.Warn().Err(c.Unreadable).Str("server", from.Addr).Msg("The snapshot has a valid checksum, but Vedette cannot load it")
	}
	return catalog.Snapshot{Time: catalog.Stamp(rdb.Time), Server: from.Addr, Version: from.Version, Lineage: chain,
		Offset: rdb.Offset, Ownership: master.Layout.Ownership}, c, nil
}

// checkLayout returns errSlotsMoved if the slots of a cluster master have changed since it was observed.
func (j *Job) checkLayout(ctx context.Context, master *source.State) error {
	if !j.Source.Cluster {
		return nil
	}
	now, err := j.Source.Observe(ctx, master.Addr)
	if err == nil && now.Layout != master.Layout {
		return errSlotsMoved
	}
	return err
}

// logLoss logs l unless it is nil.
func (j *Job) logLoss(l *catalog.Loss) {
	if l != nil {
		j.Log.Error().Msgf("The deployment seems to have lost its data: it had %d keys, and restarted with %d. Run vedette restore --at %s, "+
			"or accept the loss with vedette backup create --new-source. Until then, the earlier data is not pruned",
			l.KeysBefore, l.KeysAfter, catalog.FormatTime(l.Before))
	}
}

// describe returns the report for the sentinels. Any argument may be nil.
func (j *Job) describe(newest *catalog.Backup, loss *catalog.Loss, failure error) diagnosis.BackupReport {
	r := diagnosis.BackupReport{Location: j.Archive.Store.String()}
	if newest != nil {
		r.ID, r.Taken, r.Bytes, r.RecoveryPoint = newest.ID, newest.Time, newest.Size(), newest.Time
	}
	if loss != nil {
		r.BeforeLoss = loss.Before
	}
	if failure != nil {
		r.Error = failure.Error()
	}
	return r
}

func (j *Job) report(ctx context.Context, r diagnosis.BackupReport) error {
	if j.Source.Name == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	return j.Source.Deployment().ReportBackup(ctx, j.Source.Name, r)
}

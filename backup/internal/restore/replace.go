package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/backup/internal/source"
	"github.com/vedette-ha/vedette/internal/admin/waits"
	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/slot"
	"github.com/vedette-ha/vedette/internal/topology"
)

// Target is a running deployment, as it was before the restore.
type Target struct {
	Source  *source.Source
	Masters []*source.State

	owners []int // by slot, the index of its master or -1; nil outside Redis Cluster
}

// Inspect finds the masters to restore into.
func Inspect(ctx context.Context, src *source.Source) (*Target, error) {
	masters, err := src.Masters(ctx)
	if err != nil {
		return nil, err
	}
	if !masters[0].IsMaster() {
		return nil, fmt.Errorf("%s is a replica: restore into its master, %s", masters[0].Addr, masters[0].MasterAddr)
	}
	t := &Target{Source: src, Masters: masters}
	if !src.Cluster {
		return t, nil
	}
	if !source.Settled(masters) {
		return nil, errors.New("slots are being migrated: try again when that has ended; vedette cluster fix completes an interrupted migration")
	}
	t.owners = slices.Repeat([]int{-1}, slot.Count)
	for i, m := range masters {
		owned, err := slot.ParseSet(m.Layout.Slots)
		if err != nil {
			return nil, err
		}
		for n, has := range owned {
			if has {
				t.owners[n] = i
			}
		}
	}
	return t, nil
}

// masterOf returns the index of the master that a key belongs on.
func (t *Target) masterOf(r *rdb.Record) (int, error) {
	switch {
	case t.owners == nil:
		return 0, nil
	case r.DB != 0:
		return -1, fmt.Errorf("key %.64q is in database %d, but a cluster has only database 0: use --db 0 to restore that", r.Key, r.DB)
	case t.owners[slot.Of(r.Key)] < 0:
		return -1, fmt.Errorf("no master owns slot %d of key %.64q: run vedette cluster fix", slot.Of(r.Key), r.Key)
	}
	return t.owners[slot.Of(r.Key)], nil
}

// CheckReplaceable returns an error unless every master would accept a new dataset now.
func (t *Target) CheckReplaceable(ctx context.Context) error {
	for _, m := range t.Masters {
		u, err := beginUpload(ctx, t.Source, m.Addr)
		if err != nil {
			return err
		}
		err = u.send(ctx, 0, "DATASET", "ABORT")
		if u.close(); err != nil {
			return err
		}
	}
	return nil
}

// Replaced is the result of replacing a deployment's data.
type Replaced struct {
	Masters  []Loaded `json:"masters"`
	Replicas int      `json:"replicas"` // that have acknowledged the restored data
	// Recorded is set if the sentinels' history has the restore.
	Recorded bool `json:"recorded"`
}

// ErrUnchanged marks an error after which the deployment still has its old data.
var ErrUnchanged = errors.New("nothing was changed")

// Replace makes d the whole dataset of t, and waits up to wait for the replicas. No master starts before
// all have received their data. The result lists the masters that have loaded it, even on error.
func (d *Data) Replace(ctx context.Context, t *Target, wait time.Duration) (r Replaced, err error) {
	uploads, err := d.upload(ctx, t)
	defer func() {
		for _, u := range uploads {
			u.close()
		}
	}()
	if err != nil {
		return r, fmt.Errorf("%w; %w", cmp.Or(context.Cause(ctx), err), ErrUnchanged)
	}
	known := t.restoreRecords(ctx)
	loaded, failures := make([]Loaded, len(uploads)), make([]error, len(uploads))
	var wg sync.WaitGroup
	for i, u := range uploads {
		u.replicaWait, u.replicas = wait, t.replicas()
		wg.Go(func() { loaded[i], failures[i] = u.commit(ctx, t.Masters[i].Layout.Slots, d.archive.Progress) })
	}
	wg.Wait()
	r.Masters = slices.DeleteFunc(slices.Clone(loaded), func(l Loaded) bool { return l.Master == "" })
	if err := errors.Join(failures...); err != nil && len(r.Masters) > 0 {
		return r, fmt.Errorf("only %d of %d shards were restored; run the restore again: %w", len(r.Masters), len(uploads), err)
	} else if err != nil {
		return r, err
	}
	if r.Replicas, err = d.awaitReplicas(ctx, t, loaded, wait); err != nil {
		return r, err
	}
	for began := time.Now(); known >= 0 && !r.Recorded && time.Since(began) < recordTimeout; {
		if r.Recorded = t.restoreRecords(ctx) > known; !r.Recorded && !source.Sleep(ctx, pollPeriod) {
			break
		}
	}
	return r, nil
}

// isVerbatim reports whether t gets the snapshot and the commands as they are stored.
func (d *Data) isVerbatim(t *Target) bool { return d.isWhole() && !t.Source.Cluster }

// upload sends each master its part of d.
func (d *Data) upload(ctx context.Context, t *Target) (uploads []*upload, err error) {
	verbatim := d.isVerbatim(t)
	if !verbatim {
		if err := d.replay(ctx); err != nil { // before any connection is idle
			return nil, err
		}
	}
	var outputs []io.Writer
	for _, m := range t.Masters {
		u, err := beginUpload(ctx, t.Source, m.Addr)
		if err != nil {
			return uploads, err
		}
		uploads, outputs = append(uploads, u), append(outputs, u)
	}
	const step = "Sending the data"
	if verbatim {
		err = uploads[0].copy(ctx, d.shards[0].Dataset, d.archive.Meter(ctx, step, d.rdbSize()))
	} else {
		err = d.split(ctx, step, d.vedetteFormat(), outputs, t.masterOf)
	}
	for _, u := range uploads {
		if err == nil {
			err = u.finish(ctx)
		}
	}
	return uploads, err
}

// recordTimeout is how long the sentinels get to record a restore once the replicas have it.
const recordTimeout = 5 * time.Second

// restoreRecords returns the ID of the latest restore in the sentinels' history: 0 if there is none, and
// -1 if there is no history.
func (t *Target) restoreRecords(ctx context.Context) int64 {
	if t.Source.Name == "" {
		return -1
	}
	records, err := t.Source.Deployment().History(ctx, "", 100)
	if err != nil {
		return -1
	}
	var latest int64
	for _, r := range records {
		if r.Outcome == topology.Restored && (r.Master == t.Source.Name || strings.HasPrefix(r.Master, t.Source.Name+"/")) {
			latest = max(latest, r.ID)
		}
	}
	return latest
}

// awaitReplicas waits until each shard has as many replicas with the restored data as it had online
// before, and returns their number.
func (d *Data) awaitReplicas(ctx context.Context, t *Target, loaded []Loaded, wait time.Duration) (synced int, err error) {
	want := len(t.replicas())
	for deadline := waits.NewDeadline(wait, t.Source.Deployment().Sampler(ctx, t.replicas()...)); ; {
		var masters []*source.State
		if masters, err = t.Source.Masters(ctx); err == nil {
			synced, err = t.countSynced(masters, loaded)
		}
		if err == nil || errors.Is(err, errSuperseded) {
			return synced, err
		}
		d.archive.Progress.Report(fmt.Sprintf("Waiting for the replicas (%d of %d)", synced, want), 0, 0)
		if deadline.Expired() || !source.Sleep(ctx, pollPeriod) {
			return synced, fmt.Errorf("the data was restored, but a failover could still undo that: %w. See vedette status", err)
		}
	}
}

// replicas returns the addresses of the replicas that were online before the restore.
func (t *Target) replicas() (addrs []string) {
	for _, m := range t.Masters {
		addrs = append(addrs, m.OnlineReplicas()...)
	}
	return addrs
}

var errSuperseded = errors.New("a failover or restart has brought back the old data; run the restore again")

// countSynced returns the number of replicas with the restored data, and an error if more are expected.
func (t *Target) countSynced(masters []*source.State, loaded []Loaded) (synced int, err error) {
	for i, l := range loaded {
		k := slices.IndexFunc(masters, func(m *source.State) bool { return m.Lineage().Has(l.ReplID) })
		if k < 0 {
			return synced, fmt.Errorf("%s: %w", l.Master, errSuperseded)
		}
		now, before := masters[k], t.Masters[i]
		acked := len(slices.DeleteFunc(slices.Clone(now.Acks), func(a info.Ack) bool { return a.Offset < l.Offset || a.Addr.Port == 0 }))
		switch synced += acked; {
		case acked < len(before.OnlineReplicas()):
			err = fmt.Errorf("only %d of the %d replicas of %s have it", acked, len(before.OnlineReplicas()), now.Addr)
		case now.NoLoss.On && (now.NoLoss.Stuck && !before.NoLoss.Stuck || now.NoLoss.Wish != nil || len(now.NoLoss.Set) < len(before.NoLoss.Set)):
			err = fmt.Errorf("the in-sync set of %s is not complete again", now.Addr)
		}
	}
	return synced, err
}

package backup

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/backup/catalog"
	"github.com/vedette-ha/vedette/internal/backup/objects"
)

type unreachableStore struct{ objects.Store }

func (unreachableStore) List(context.Context, string) ([]objects.Object, error) {
	return nil, errors.New("the store is unreachable")
}

// hidingStore omits an object from its listings.
type hidingStore struct {
	objects.Store
	hidden string
}

func (s hidingStore) List(ctx context.Context, dir string) ([]objects.Object, error) {
	listed, err := s.Store.List(ctx, dir)
	return slices.DeleteFunc(listed, func(o objects.Object) bool { return o.Name == s.hidden }), err
}

func TestAuditReportsOnlyLostData(t *testing.T) {
	f := newFixture(t)
	stop := f.start()
	f.checkpoint()
	stop()
	x := f.index()
	audit := func(store objects.Store) (*runner, error) {
		f.Archive.Store = store
		defer func() { f.Archive.Store = f.store }()
		r := &runner{Job: f.Job, Schedule: Schedule{Every: time.Hour}, backups: slices.Clone(x.Backups), segments: slices.Clone(x.Segments)}
		return r, r.audit(t.Context())
	}
	_, segments := recoveryObjects(x.Catalog)
	for _, object := range []string{"backups/" + x.Newest().ID + ".json", x.Newest().Shards[0].Object, segments[len(segments)-1].Object} {
		r, err := audit(hidingStore{f.store, object})
		if s := r.status(); err != nil || !s.Missing || !s.RecoveryPoint.Before(x.RecoveryPoint()) || r.backupReason(time.Now()) == "" {
			t.Errorf("without %s: %+v, %v", object, s, err)
		}
	}
	if r, err := audit(unreachableStore{f.store}); err == nil || r.status().Missing || r.backupReason(time.Now()) != "" {
		t.Errorf("with an unreachable store: %+v, %v", r.status(), err)
	}
	newer := must(f.Create(t.Context()))
	must(f.Archive.Prune(t.Context(), catalog.Retention{Last: 1}, time.Now(), false))
	if r, err := audit(f.store); err != nil || r.status().Missing || r.status().ID != newer.ID {
		t.Errorf("after another process has pruned: %+v, %v", r.status(), err)
	}
}

func TestRunReplacesADeletedBackup(t *testing.T) {
	f := newFixture(t)
	f.start()
	f.do(f.set.Master(), "SET", "k", "v")
	if err := f.store.Delete(t.Context(), f.index().Newest().Shards[0].Object); err != nil {
		t.Fatal(err)
	}
	if got := f.valueAt(f.checkpoint(), "k"); got != "v" {
		t.Errorf("the latest value is %q", got)
	}
}

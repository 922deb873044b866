package job

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/backup/internal/archive"
	"github.com/vedette-ha/vedette/backup/internal/catalog"
	"github.com/vedette-ha/vedette/backup/internal/objects"
	"github.com/vedette-ha/vedette/internal/testsupport/hang"
)

// fill takes a backup, and stores three seconds of stream. It returns the backup and the second segment.
func (w *world) fill() (*catalog.Backup, *catalog.Segment) {
	b := w.backUp(false)
	for range 3 {
		w.second(fmt.Sprint("SET k", len(w.past), " v"))
	}
	return b, w.current().Segments[len(w.current().Segments)-2]
}

func names(damage []*archive.Damage, object string) bool {
	return slices.ContainsFunc(damage, func(d *archive.Damage) bool { return d.Object == object })
}

// Any fault of any object is logged, listed and found by verify, also after the next backup. One that
// concerns the latest data retracts the claim and causes a backup.
func TestAuditFindsEveryFault(t *testing.T) {
	for _, fault := range faults {
		t.Run(fault, func(t *testing.T) {
			t.Parallel()
			for i, target := range []string{"manifest", "snapshot", "segment", "older manifest", "older snapshot", "older segment"} {
				w := newWorld(t)
				older, olderSegment := w.fill()
				b, segment := w.fill()
				object := []string{b.ManifestObject(), b.Shards[0].Object, segment.Object, older.ManifestObject(), older.Shards[0].Object, olderSegment.Object}[i]
				w.store.damage(object, fault)
				w.audit()
				latest := !strings.HasPrefix(target, "older")
				if s := w.status(); s.Missing != latest || (w.backupReason(w.now()) != "") != latest || latest && s.ID == b.ID && !s.RecoveryPoint.Before(w.at) {
					t.Errorf("%s: %+v", target, s)
				}
				w.fill()
				w.startRunner(w.Job)
				x, v := w.list(), w.verify()
				if !strings.Contains(w.log.String(), object) || !names(x.Damaged, object) || !names(v.Damaged, object) {
					t.Errorf("%s: list has %v, verify has %v, and the log\n%s", target, x.Damaged, v.Damaged, &w.log)
				}
				if replaced := i < 2; (len(x.Lost()) == 0) != replaced || !w.restores(x.Catalog, w.now()) {
					t.Errorf("%s: %v is lost, and %v is restorable", target, x.Lost(), x.Ranges())
				}
			}
		})
	}
}

func TestRepairedObjectIsRestorableAgain(t *testing.T) {
	w := newWorld(t)
	_, s := w.fill()
	intact := w.store.objects[s.Object]
	w.store.damage(s.Object, "altered payload")
	w.audit()
	w.store.objects[s.Object] = intact
	w.audit()
	if x := w.list(); len(x.Damaged)+len(x.Lost()) > 0 || !w.verify().OK() || !w.restores(w.current(), w.now()) {
		t.Errorf("damaged %v, lost %v, restorable %v", x.Damaged, x.Lost(), w.current().Ranges())
	}
}

type unreachableStore struct{ objects.Store }

func (unreachableStore) List(context.Context, string) ([]objects.Object, error) {
	return nil, errors.New("the store is unreachable")
}

func TestUnreachableStoreProvesNothing(t *testing.T) {
	w := newWorld(t)
	w.fill()
	w.Archive.Store = unreachableStore{w.store}
	if err := w.auditor.audit(t.Context()); err == nil || w.status().Missing || w.backupReason(w.now()) != "" {
		t.Errorf("%+v, %v", w.status(), err)
	}
}

func TestAuditOfAnIntactStoreMakesTwoRequests(t *testing.T) {
	w := newWorld(t)
	w.fill()
	clear(w.store.requests)
	if must(0, w.auditor.audit(t.Context())); w.store.requests["list"] != 2 || w.store.requests["get"] > 0 {
		t.Errorf("requests: %v", w.store.requests)
	}
}

// A lane reads every object once per cycle, however large, and exceeds its budget only for that.
func TestReadBackKeepsItsBudget(t *testing.T) {
	b := budget{auditPeriod, bucketBytes, bucketObjects}
	for name, sizes := range map[string][]int64{"large": {50 << 30}, "small": slices.Repeat([]int64{100}, 500), "mixed": {1, 5 << 30, 64 << 20, 1}} {
		var all []readable
		var total, spent int64
		for i, size := range sizes {
			all, total = append(all, readable{name: fmt.Sprint(i), size: size}), total+size
		}
		l, read, rounds := lane{cycle: recentCycle}, map[string]bool{}, int64(recentCycle/auditPeriod)+2
		for range rounds {
			due := l.next(all, b)
			for _, o := range due {
				read[o.name], spent = true, spent+o.size
			}
			if len(due) > b.objects {
				t.Fatalf("%s: %d objects in a round", name, len(due))
			}
		}
		if len(read) < len(all) || spent > max(total+total/100, rounds*b.bytes) {
			t.Errorf("%s: read %d of %d objects, and %d bytes", name, len(read), len(all), spent)
		}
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

// The claim is retracted while no backup can be taken.
func TestRunRetractsDuringBackOff(t *testing.T) {
	f := newFixture(t)
	f.start()
	f.store.down.Store(true)
	defer f.store.down.Store(false)
	must(0, f.store.Delete(t.Context(), f.index().Newest().Shards[0].Object))
	for began := time.Now(); ; time.Sleep(50 * time.Millisecond) {
		reply := must(f.Source.Deployment().Sentinel(t.Context(), f.set.SentinelAddrs()[0], "SENTINEL", "BACKUP", f.Source.Name, "GET")).Text()
		if strings.Contains(reply, `"missing":true`) && !strings.Contains(reply, "recovery_point") {
			return
		}
		if time.Since(began) > hang.Timeout {
			t.Fatalf("the sentinel holds %s", reply)
		}
	}
}

func TestVerificationRetractsABackupOfCron(t *testing.T) {
	f := newFixture(t)
	first, last := must(f.Create(t.Context())), must(f.Create(t.Context()))
	for _, want := range []string{last.ID, first.ID} {
		must(0, f.ReportVerification(t.Context(), must(f.Archive.Verify(t.Context(), "")).Catalog, time.Now().Add(time.Second)))
		if r := must(f.Source.Deployment().LastBackup(t.Context(), f.Source.Name, f.store.String())); r.ID != want || r.Missing != (want == first.ID) {
			t.Errorf("the sentinels hold %+v, want %s", r, want)
		}
		must(0, f.Archive.Delete(t.Context(), []string{last.ManifestObject(), last.Shards[0].Object}))
	}
}

package keyspace

import (
	"fmt"
	"testing"

	"github.com/vedette-ha/vedette/internal/slot"
)

// The stale keys of a slot that has moved to another node (OutdateSlot) are hidden from Len, scans and
// snapshots, but can be deleted. Deleting the last one makes the slot visible again.
func TestOutdatedSlots(t *testing.T) {
	s := New(Options{Seed: 7, CountSlots: true})
	s.SetNow(1)
	db := s.DB(0)
	set := func(key string) {
		if err := db.SetString([]byte(key), []byte("v"), Raw, SetOpt{}); err != nil {
			t.Fatal(err)
		}
	}
	for i := range 1000 {
		set(fmt.Sprint("{old}", i))
	}
	for i := range 3 {
		set(fmt.Sprint("{kept}", i))
	}
	old := slot.Of([]byte("{old}"))
	db.OutdateSlot(slot.Of([]byte("{no key}")))
	db.OutdateSlot(old)
	check := func(when string, want int) {
		t.Helper()
		seen := map[string]int{"Len": db.Len()}
		db.Each(func(e Entry) bool {
			if !e.Hidden() {
				seen["Each"]++
			}
			return true
		})
		for cursor := uint64(0); ; {
			if cursor = db.Scan(cursor, 10, func(Entry) { seen["Scan"]++ }); cursor == 0 {
				break
			}
		}
		sn, err := s.BeginSnapshot(func(Record) { seen["snapshot"]++ })
		if err != nil {
			t.Fatal(err)
		}
		sn.Step(nil)
		for _, by := range []string{"Len", "Each", "Scan", "snapshot"} {
			if seen[by] != want {
				t.Errorf("%s: %s sees %d keys, want %d", when, by, seen[by], want)
			}
		}
		for range 20 {
			if e, ok := db.RandomKey(); !ok || want == 3 && slot.Of(e.Key()) == old {
				t.Fatalf("%s: RandomKey finds %v", when, ok)
			}
		}
	}
	check("outdated", 3)
	for i := range 1000 {
		if got := db.OutdatedSlots(); len(got) != 1 || got[0] != old {
			t.Fatalf("%v are outdated", got)
		}
		db.Delete(fmt.Appendf(nil, "{old}%d", i))
	}
	if db.IsOutdated(old) {
		t.Error("empty slot is still outdated")
	}
	set("{old}new")
	check("with another key", 4)
	if err := s.check(); err != nil {
		t.Error(err)
	}
}

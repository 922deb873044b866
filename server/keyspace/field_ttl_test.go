package keyspace

import (
	"fmt"
	"testing"
)

// fakePerishable is a Perishable with a settable next expiry.
type fakePerishable struct {
	stringObject
	next int64
}

func (p *fakePerishable) NextExpire() int64 { return p.next }
func (p *fakePerishable) Freeze() Object    { c := *p; return &c }

// The field TTL index follows keys through RENAME, COPY and SWAPDB, and drops keys that no longer have
// field TTLs.
func TestFieldTTLIndex(t *testing.T) {
	calls := 0
	s := New(Options{Databases: 2, OnPerishable: func() { calls++ }})
	defer s.Close()
	s.SetNow(1000)
	db := s.DB(0)
	set := func(key string, next int64) {
		if err := db.SetObject([]byte(key), &fakePerishable{next: next}, SetOpt{}); err != nil {
			t.Fatal(err)
		}
	}
	set("never", NoExpire)
	if s.Perishing() || calls > 0 {
		t.Fatal("key without field TTLs was indexed")
	}
	set("past", 999)
	set("future", 5000)
	due, scanned := db.Perished(nil, 10)
	if fmt.Sprintf("%s", due) != "[past]" || scanned != 2 || calls != 1 {
		t.Fatalf("Perished = %s, %d; OnPerishable called %d times", due, scanned, calls)
	}
	db.Rename([]byte("past"), []byte("renamed"))
	db.Copy([]byte("future"), s.DB(1), []byte("copied"))
	s.SetNow(6000)
	if due, _ := db.Perished(nil, 10); len(due) != 2 {
		t.Errorf("after RENAME %s are due", due)
	}
	if due, _ := s.DB(1).Perished(nil, 10); fmt.Sprintf("%s", due) != "[copied]" {
		t.Errorf("after COPY %s are due", due)
	}
	s.SwapDB(0, 1)
	if s.DB(0).Perishing() != 1 || calls != 2 {
		t.Errorf("after SWAPDB: %d keys, OnPerishable called %d times", s.DB(0).Perishing(), calls)
	}
	s.FlushAll(false)
	if s.Perishing() {
		t.Error("field TTL index is not empty after FlushAll")
	}
	set("in place", NoExpire)
	o, _ := db.MutableObject([]byte("in place"))
	o.(*fakePerishable).next = 1
	db.NotePerishable([]byte("in place"))
	if !s.Perishing() {
		t.Error("key modified in place was not indexed")
	}
	o.(*fakePerishable).next = NoExpire
	if s.Perishing() || db.Perishing() > 0 {
		t.Error("key is still indexed after losing its field TTLs")
	}
}

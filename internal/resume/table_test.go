package resume

import (
	"bytes"
	"reflect"
	"slices"
	"strconv"
	"testing"
)

func sessionNumber(i int) ID { return SessionID([]byte(strconv.Itoa(i))) }

// record stores replies for the requests numbered from first, and returns the message to replicate.
func record(t *Table, id ID, acked, first uint64, replies ...string) []byte {
	var l Log
	l.Reset(first)
	for _, reply := range replies {
		l.Add([]byte(reply))
	}
	return t.Record(nil, id, "ann", acked, &l, 0)
}

func wantReplies(t *testing.T, table *Table, id ID, from uint64, want string) {
	t.Helper()
	got, _, known := table.Replies(id, ID{1}, "ann", from)
	if !known {
		got = []byte("unknown")
	}
	if string(got) != want {
		t.Errorf("from %d: got %.40q, want %q", from, got, want)
	}
}

func TestReplies(t *testing.T) {
	var master, replica, late Table
	a, b := sessionNumber(1), sessionNumber(2)
	master.Begin(ID{1})
	replica.Apply(record(&master, a, 0, 0, "a", "b"), 0)
	second := record(&master, a, 1, 2, "c")
	replica.Apply(second, 0)
	late.Apply(second, 0)
	wantReplies(t, &late, a, 1, "unknown")
	wantReplies(t, &late, b, 0, "unknown")
	for _, table := range []*Table{&master, &replica} {
		for from, want := range []string{"unknown", "bc", "c", "", ""} {
			wantReplies(t, table, a, uint64(from), want)
		}
		wantReplies(t, table, b, 0, "")
		table.Expire(Retention - 1)
		wantReplies(t, table, a, 2, "c")
		table.Expire(Retention)
		wantReplies(t, table, a, 2, "unknown")
		wantReplies(t, table, a, 3, "")
	}
}

func TestPurgeInvalidatesTheTableID(t *testing.T) {
	var master, replica Table
	master.Begin(ID{1})
	for i := range maxOrphans + 1 {
		replica.Apply(record(&master, sessionNumber(i), 0, 0, "a"), 0)
	}
	master.Purge(Retention, func(id ID) bool { return id == sessionNumber(0) }, ID{2})
	replica.Apply(record(&master, sessionNumber(0), 0, 1, "b"), 0)
	for _, table := range []*Table{&master, &replica} {
		wantReplies(t, table, sessionNumber(0), 0, "ab")
		wantReplies(t, table, sessionNumber(1), 0, "unknown")
	}
}

func TestSizeLimits(t *testing.T) {
	var table Table
	large := string(make([]byte, MaxReplyBytes))
	record(&table, ID{1}, 0, 0, large+"x")
	record(&table, ID{2}, 0, 0, slices.Repeat([]string{large}, 5)...)
	for i := range uint64(5) {
		record(&table, ID{3}, 0, i, large)
	}
	for _, id := range []ID{{1}, {2}, {3}} {
		wantReplies(t, &table, id, 0, "unknown")
	}
	for i := range 20 {
		record(&table, sessionNumber(i), 0, 0, large)
	}
	wantReplies(t, &table, sessionNumber(19), 0, large)
	if wantReplies(t, &table, sessionNumber(0), 0, "unknown"); table.Memory() > maxTableBytes+maxLogBytes {
		t.Errorf("the table holds %d bytes", table.Memory())
	}
}

// Sessions with huge replies lose their own, and not the older ones of others.
func TestLimitFallsOnTheLargestReplies(t *testing.T) {
	var table Table
	modest, large := string(make([]byte, 8<<10)), string(make([]byte, 200<<10))
	table.SetMaxMemory(8 << 20)
	record(&table, ID{1}, 0, 0, modest)
	for i := range 20 {
		record(&table, sessionNumber(i), 0, 0, large)
	}
	wantReplies(t, &table, ID{1}, 0, modest)
	wantReplies(t, &table, sessionNumber(0), 0, "unknown")
}

// After any message, a snapshot reproduces the table and the memory accounting is exact.
func FuzzApply(f *testing.F) {
	var master Table
	f.Add(master.Begin(ID{1}))
	first := record(&master, ID{2}, 0, 0, "a", "b")
	f.Add(record(&master, ID{2}, 1, 2, "c"))
	master.End(ID{2})
	f.Add(record(&master, ID{3}, 5, 7, "d"))
	f.Add(first[:len(first)-1])
	f.Fuzz(func(t *testing.T, message []byte) {
		var table, restored Table
		table.Apply(first, 0)
		table.Apply(message, 0)
		snapshot := slices.Collect(table.Snapshot())
		for _, m := range snapshot {
			restored.Apply(m, 0)
		}
		if !reflect.DeepEqual(snapshot, slices.Collect(restored.Snapshot())) {
			t.Error("the snapshots differ")
		}
		for _, id := range table.entries.Keys() {
			e := table.entries.Get(id)
			want, _ := e.replies.from(e.replies.first)
			if got, next, known := restored.Replies(id, ID{}, e.user, e.replies.first); !known || next != e.replies.next || !bytes.Equal(got, want) {
				t.Errorf("restored %q, %d, %t, want %q", got, next, known, want)
			}
			table.End(id)
		}
		if table.Memory() != 0 {
			t.Errorf("an empty table holds %d bytes", table.Memory())
		}
	})
}

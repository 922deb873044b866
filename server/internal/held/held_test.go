package held

import (
	"strconv"
	"testing"

	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/appendonly"
)

func place(at replication.Offset) appendonly.Place { return appendonly.Place{At: at} }

func TestOutputsAreTakenInOrderOnceDurable(t *testing.T) {
	var q Queue[string]
	for i, await := range []appendonly.Place{place(10), place(20), {At: 20, Inserted: 1}, place(30), place(5)} {
		q.Add(&Output[string]{Client: strconv.Itoa(i)}, 1, await, 0)
	}
	q.All()[3].Close()
	for _, step := range []struct {
		safe appendonly.Place
		want string
	}{{place(9), ""}, {place(20), "01"}, {place(25), ""}, {appendonly.Place{At: 20, Inserted: 1}, "234"}} {
		got := ""
		for _, o := range q.TakeDurable(step.safe) {
			got += o.Client
		}
		if got != step.want {
			t.Errorf("safe %v: took %q, want %q", step.safe, got, step.want)
		}
	}
}

// A client that keeps sending gets each batch when it is durable, and no byte earlier.
func TestLaterOutputFormsTheNextBatch(t *testing.T) {
	var q Queue[string]
	var o Output[string]
	o.Begin(3)
	q.Add(&o, 10, place(1), 0)
	if !o.Held() || o.ReleasedEnd() != 3 {
		t.Fatalf("before the release: %+v", o)
	}
	q.TakeDurable(place(1))
	if o.Release(25) || !o.Held() || o.ReleasedEnd() != 10 {
		t.Fatalf("after the first release: %+v", o)
	}
	q.Add(&o, 25, place(2), 0)
	if o.Shift(8); o.ReleasedEnd() != 2 {
		t.Fatalf("after a buffer was freed: %+v", o)
	}
	if !o.Release(17) || o.Held() {
		t.Fatalf("after the last release: %+v", o)
	}
}

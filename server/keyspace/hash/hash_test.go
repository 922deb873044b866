package hash

import (
	"fmt"
	"maps"
	"math"
	"testing"

	"pgregory.net/rapid"

	"github.com/vedette-ha/vedette/internal/encoding/listpack"
	"github.com/vedette-ha/vedette/server/keyspace"
)

var _ keyspace.Perishable = (*Hash)(nil)

// model holds the expected values and expiry times of a hash.
type model struct {
	vals  map[string]string
	times map[string]int64
}

func newModel() model { return model{map[string]string{}, map[string]int64{}} }

func (m model) clone() model { return model{maps.Clone(m.vals), maps.Clone(m.times)} }

// check compares h with the model and verifies its expiry bookkeeping.
func (m model) check(t interface{ Errorf(string, ...any) }, h *Hash) {
	vals, times, first := map[string]string{}, map[string]int64{}, int64(math.MaxInt64)
	for field, val := range h.All() {
		vals[string(field)] = string(val)
		if at := h.ExpireAt(field); at != keyspace.NoExpire {
			times[string(field)] = at
			first = min(first, at)
		}
	}
	if !maps.Equal(vals, m.vals) || !maps.Equal(times, m.times) {
		t.Errorf("%d fields, %d expire; want %d, %d", len(vals), len(times), len(m.vals), len(m.times))
	}
	if h.Expiring() != len(times) || len(times) > 0 && h.NextExpire() > first || len(times) == 0 && h.NextExpire() != keyspace.NoExpire {
		t.Errorf("%d expire, the next at %d; want %d, not after %d", h.Expiring(), h.NextExpire(), len(times), first)
	}
}

// Under random operations a Hash and its snapshot match a map-based model.
func TestHashMatchesModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		h, m, now := New(), newModel(), int64(1000)
		var frozen *Hash
		var frozenModel model
		field := func() string { return fmt.Sprint(rapid.IntRange(0, 200).Draw(t, "field")) }
		t.Repeat(map[string]func(*rapid.T){
			"": func(t *rapid.T) {
				m.check(t, h)
				if frozen != nil {
					frozenModel.check(t, frozen)
				}
			},
			"set": func(t *rapid.T) {
				f := field()
				_, exists := m.vals[f]
				if h.Set([]byte(f), []byte("v"+f)) == exists {
					t.Fatalf("Set is new: %v", exists)
				}
				m.vals[f] = "v" + f
			},
			"fill": func(t *rapid.T) {
				for i := range 200 {
					f := fmt.Sprint(i)
					h.Set([]byte(f), nil)
					m.vals[f] = ""
					if i%2 == 0 {
						h.SetExpire([]byte(f), now+int64(i))
						m.times[f] = now + int64(i)
					}
				}
			},
			"delete": func(t *rapid.T) {
				f := field()
				h.Delete([]byte(f))
				delete(m.vals, f)
				delete(m.times, f)
			},
			"expire": func(t *rapid.T) {
				f := field()
				if _, ok := m.vals[f]; ok {
					m.times[f] = now + rapid.Int64Range(-5, 300).Draw(t, "ms")
					h.SetExpire([]byte(f), m.times[f])
				}
			},
			"persist": func(t *rapid.T) {
				f := field()
				_, had := m.times[f]
				if h.Persist([]byte(f)) != had {
					t.Fatalf("Persist = %v", !had)
				}
				delete(m.times, f)
			},
			"live": func(t *rapid.T) {
				n := len(m.vals)
				for f, at := range m.times {
					if at < now {
						n--
					}
					if h.Expired([]byte(f), now) != (at < now) {
						t.Fatalf("%s expires at %d, now is %d", f, at, now)
					}
				}
				if h.Live(now) != n {
					t.Fatalf("Live = %d, want %d", h.Live(now), n)
				}
			},
			"reap": func(t *rapid.T) {
				limit := rapid.SampledFrom([]int{1, 30, 1000}).Draw(t, "looks")
				_, done := h.Reap(now, limit, func(field []byte) {
					f := string(field)
					if at, ok := m.times[f]; !ok || at >= now {
						t.Fatalf("%s was deleted before it expired", f)
					}
					delete(m.vals, f)
					delete(m.times, f)
				})
				if limit == 1000 && !done {
					t.Fatal("Reap did not complete its scan")
				}
			},
			"reap all": func(t *rapid.T) {
				for range 2 { // finish the current scan, then run a full one
					for done := false; !done; {
						_, done = h.Reap(now, 10, func(field []byte) {
							delete(m.vals, string(field))
							delete(m.times, string(field))
						})
					}
				}
				if h.Due(now) {
					t.Fatal("Due is still true after a full scan")
				}
			},
			"wait":   func(t *rapid.T) { now += rapid.Int64Range(0, 200).Draw(t, "ms") },
			"freeze": func(t *rapid.T) { frozen, frozenModel = h.Freeze().(*Hash), m.clone() },
		})
	})
}

// A snapshot can be read while the original's TTLs are modified concurrently. Run with -race.
func TestSnapshotConcurrentRead(t *testing.T) {
	h, m := New(), newModel()
	for i := range 2000 {
		f := fmt.Sprint(i)
		h.Set([]byte(f), []byte(f))
		h.SetExpire([]byte(f), int64(i))
		m.vals[f], m.times[f] = f, int64(i)
	}
	f := h.Freeze().(*Hash)
	done := make(chan struct{})
	go func() {
		defer close(done)
		m.check(t, f)
	}()
	for i := range 2000 {
		h.SetExpire(fmt.Append(nil, i), 5000)
		if i%10 == 0 {
			h.Reap(int64(i), 100, func([]byte) {})
		}
	}
	<-done
}

func TestFromListpack(t *testing.T) {
	lp := listpack.New()
	for _, s := range []string{"a", "1", "-5", "", "long", "text"} {
		lp = listpack.Append(lp, []byte(s))
	}
	model{map[string]string{"a": "1", "-5": "", "long": "text"}, map[string]int64{}}.check(t, FromListpack(lp))
}

package keyspace

import (
	"fmt"
	"testing"
)

func fixedPolicy(p ExpirePolicy) func() ExpirePolicy { return func() ExpirePolicy { return p } }

func TestExpirePolicies(t *testing.T) {
	for _, tc := range []struct {
		policy       ExpirePolicy
		found, stays bool
	}{
		{ExpireDelete, false, false},
		{ExpireHide, false, true},
		{ExpireKeep, true, true},
	} {
		s := newTestSpace(t, Options{Policy: fixedPolicy(tc.policy)})
		db := s.DB(0)
		mustSet(t, db, "k", "v", SetOpt{ExpireAt: s.Now() + 10})
		s.SetNow(s.Now() + 10)
		if _, ok := db.Get([]byte("k")); !ok {
			t.Errorf("policy %d: key expired during its last millisecond", tc.policy)
		}
		s.SetNow(s.Now() + 1)
		if _, ok := db.Get([]byte("k")); ok != tc.found {
			t.Errorf("policy %d: found %v", tc.policy, ok)
		}
		if stays := db.Len() == 1; stays != tc.stays {
			t.Errorf("policy %d: still there %v", tc.policy, stays)
		}
	}
}

// OnExpire is called once per expired key, with the key's current database number.
func TestOnExpireReceivesDatabaseAndKey(t *testing.T) {
	var got []string
	s := newTestSpace(t, Options{Databases: 2, OnExpire: func(db int, key []byte) {
		got = append(got, fmt.Sprint(db, string(key)))
	}})
	mustSet(t, s.DB(0), "lazy", "v", SetOpt{ExpireAt: s.Now() + 1})
	mustSet(t, s.DB(0), "active", "v", SetOpt{ExpireAt: s.Now() + 1})
	mustSet(t, s.DB(0), "lives", "v", SetOpt{ExpireAt: s.Now() + 1000})
	s.SwapDB(0, 1)
	s.SetNow(s.Now() + 2)
	s.DB(1).Get([]byte("lazy"))
	s.ActiveExpire(1, nil)
	if want := "[1lazy 1active]"; fmt.Sprint(got) != want {
		t.Errorf("got %v, want %v", got, want)
	}
	if st := s.Stats(); st.ExpiredTotal != 2 || st.Keys != 1 {
		t.Errorf("%+v", st)
	}
}

// Active expiration deletes expired keys incrementally, keeps live keys, and estimates the average TTL.
func TestActiveExpire(t *testing.T) {
	s := newTestSpace(t, Options{Databases: 4})
	const n = 5000
	for i := range n {
		mustSet(t, s.DB(1), fmt.Sprint("dies", i), "v", SetOpt{ExpireAt: s.Now() + 1})
		mustSet(t, s.DB(2), fmt.Sprint("lives", i), "v", SetOpt{ExpireAt: s.Now() + 50_002})
	}
	s.SetNow(s.Now() + 2)
	r := s.ActiveExpire(1, func() bool { return false })
	if !r.TimeUp || r.Expired == 0 || r.Expired > 100 {
		t.Errorf("cycle with no time budget: %+v", r)
	}
	calls := 0
	for r.TimeUp {
		left := 10
		r = s.ActiveExpire(1, func() bool { left--; return left >= 0 })
		calls++
	}
	if s.DB(1).Len() > n/10 || s.DB(2).Len() != n || calls < 10 {
		t.Errorf("after %d calls %d and %d keys are left", calls, s.DB(1).Len(), s.DB(2).Len())
	}
	if ttl := s.DB(2).AvgTTL(); ttl != 50_000 {
		t.Errorf("AvgTTL = %d", ttl)
	}
}

func TestActiveExpireOnlyOnAMaster(t *testing.T) {
	for _, p := range []ExpirePolicy{ExpireHide, ExpireKeep} {
		s := newTestSpace(t, Options{Policy: fixedPolicy(p)})
		mustSet(t, s.DB(0), "k", "v", SetOpt{ExpireAt: 1})
		if r := s.ActiveExpire(10, nil); r != (ExpireResult{}) || s.DB(0).Len() != 1 {
			t.Errorf("policy %d: %+v", p, r)
		}
	}
}

// As in Redis, RANDOMKEY returns a key on a replica whose keys have all expired.
func TestRandomKeyEndsWhenAllAreExpired(t *testing.T) {
	policy := ExpireHide
	s := newTestSpace(t, Options{Policy: func() ExpirePolicy { return policy }})
	for i := range 10 {
		mustSet(t, s.DB(0), fmt.Sprint(i), "v", SetOpt{ExpireAt: 1})
	}
	if _, ok := s.DB(0).RandomKey(); !ok {
		t.Error("ExpireHide: RandomKey returned no key")
	}
	policy = ExpireDelete
	if _, ok := s.DB(0).RandomKey(); ok || s.DB(0).Len() != 0 {
		t.Error("ExpireDelete: an expired key was returned or not deleted")
	}
}

func TestIdleTimeWraparound(t *testing.T) {
	s := newTestSpace(t, Options{})
	db := s.DB(0)
	s.SetNow((1<<24 - 5) * 1000) // five seconds before the clock wraps
	mustSet(t, db, "k", "v", SetOpt{})
	s.SetNow((1<<24 + 7) * 1000)
	if e, _ := db.Peek([]byte("k")); e.IdleSeconds() != 12 {
		t.Errorf("idle %d s, want 12", e.IdleSeconds())
	}
	db.Get([]byte("k"))
	if e, _ := db.Peek([]byte("k")); e.IdleSeconds() != 0 {
		t.Errorf("idle %d s after an access", e.IdleSeconds())
	}
	mustSet(t, db, "restored", "v", SetOpt{Access: &AccessMark{IdleSeconds: 100}})
	if e, _ := db.Peek([]byte("restored")); e.IdleSeconds() != 100 {
		t.Errorf("idle %d s, want 100", e.IdleSeconds())
	}
}

// The LFU counter grows logarithmically with accesses and decays over time.
func TestFrequency(t *testing.T) {
	s := newTestSpace(t, Options{})
	s.SetAccess(Access{Frequency: true, LogFactor: 10, DecayMinutes: 1})
	db := s.DB(0)
	mustSet(t, db, "k", "v", SetOpt{})
	freq := func() uint8 {
		e, _ := db.Peek([]byte("k"))
		return e.Freq()
	}
	if freq() != lfuInitial {
		t.Errorf("LFU counter of a new key = %d", freq())
	}
	for range 1000 {
		db.Get([]byte("k"))
	}
	hot := freq()
	if hot < 10 || hot > 30 { // the Redis documentation gives 18 for 1000 accesses
		t.Errorf("after 1000 accesses: %d", hot)
	}
	mustSet(t, db, "k", "other", SetOpt{})
	if freq() != hot {
		t.Errorf("overwriting changed %d to %d", hot, freq())
	}
	s.SetNow(s.Now() + 3*60_000)
	if freq() != hot-3 {
		t.Errorf("after three minutes: %d, want %d", freq(), hot-3)
	}
	s.SetNow(s.Now() + 300*60_000)
	if freq() != 0 {
		t.Errorf("after five hours: %d", freq())
	}
	mustSet(t, db, "k", "v", SetOpt{Access: &AccessMark{Freq: 200}})
	if freq() != 200 {
		t.Errorf("restored to %d", freq())
	}
}

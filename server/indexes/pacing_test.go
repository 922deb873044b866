package indexes

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/keyspace"
)

func TestGarbageAllowance(t *testing.T) {
	const mb = 1 << 20
	for name, c := range map[string]struct {
		garbage, live, ofOtherIndexes int64
		maxMemory                     uint64
		want                          bool
	}{
		"a small index within 16 MB":           {16 * mb, mb, 0, 0, false},
		"a small index beyond 16 MB":           {17 * mb, mb, 0, 0, true},
		"a small index far below maxmemory":    {17 * mb, mb, 0, 800 * mb, true},
		"a large index within its live size":   {500 * mb, 500 * mb, 0, 0, false},
		"a large index beyond its live size":   {501 * mb, 500 * mb, 0, 0, true},
		"within an eighth of maxmemory":        {100 * mb, 500 * mb, 0, 800 * mb, false},
		"beyond an eighth of maxmemory":        {101 * mb, 500 * mb, 0, 800 * mb, true},
		"a small maxmemory":                    {2 * mb, mb, 0, 8 * mb, true},
		"beyond an eighth, with other indexes": {10 * mb, 10 * mb, 91 * mb, 800 * mb, true},
		"other indexes, without maxmemory":     {10 * mb, 10 * mb, 900 * mb, 0, false},
	} {
		use := garbageUse{garbage: c.garbage, live: c.live, totalGarbage: c.garbage + c.ofOtherIndexes}
		if got := use.exceedsAllowance(c.maxMemory); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}

// slowHost is a fake master whose clock advances with every reading.
type slowHost struct {
	stubHost
	now *time.Duration
}

func (h slowHost) Mono() time.Duration {
	*h.now += time.Millisecond
	return *h.now
}

// A mass expiry or deletion leaves garbage, but it cannot go on forever, so no writer has to wait for it.
func TestDeletionsDoNotThrottleWriters(t *testing.T) {
	const documents = 100
	space, log, cfg := keyspace.New(keyspace.Options{Databases: 1}), zerolog.Nop(), config.New()
	defer space.Close()
	cfg.MaxMemory = 1 << 20
	s := New(slowHost{now: new(time.Duration)}, space, cfg, &log)
	defer s.Clear()
	if err := s.Define(bytes.Fields([]byte("FT.CREATE i ON JSON SCHEMA $.t TEXT"))); err != nil {
		t.Fatal(err)
	}
	write := func(key []byte) {
		var words []byte
		for i := range 200 {
			words = fmt.Appendf(words, "d%sw%d ", key, i)
		}
		if err := space.DB(DB).SetBlob(key, keyspace.JSON, keyspace.Raw, fmt.Appendf(nil, `{"t":%q}`, words), keyspace.SetOpt{}); err != nil {
			t.Fatal(err)
		}
	}
	throttles := func(change func(key []byte)) (throttled bool) {
		for i := range documents {
			key := fmt.Append(nil, i)
			change(key)
			s.Touch(DB, key)
			s.Follow()
			throttled = throttled || s.Throttled()
		}
		for s.Busy() {
			s.Step()
		}
		return throttled
	}
	if throttles(write); !throttles(write) {
		t.Error("overwriting the documents has not throttled writers")
	}
	if throttles(func(key []byte) { space.DB(DB).Delete(key) }) {
		t.Error("deleting the documents has throttled writers")
	}
}

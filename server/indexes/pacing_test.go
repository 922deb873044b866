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

// pacedIndex is an index of 100 JSON documents on a slow host, whose garbage exceeds its allowance easily.
type pacedIndex struct {
	*Set
	t *testing.T
}

func newPacedIndex(t *testing.T) pacedIndex {
	space, log, cfg := keyspace.New(keyspace.Options{Databases: 1}), zerolog.Nop(), config.New()
	t.Cleanup(space.Close)
	cfg.MaxMemory = 1 << 20
	p := pacedIndex{New(slowHost{now: new(time.Duration)}, space, cfg, &log), t}
	t.Cleanup(p.Clear)
	if err := p.Define(bytes.Fields([]byte("FT.CREATE i ON JSON SCHEMA $.t TEXT"))); err != nil {
		t.Fatal(err)
	}
	p.changeUntilThrottled(p.write)
	p.finishWork()
	return p
}

func (p pacedIndex) write(key []byte) {
	var words []byte
	for i := range 200 {
		words = fmt.Appendf(words, "d%sw%d ", key, i)
	}
	if err := p.space.DB(DB).SetBlob(key, keyspace.JSON, keyspace.Raw, fmt.Appendf(nil, `{"t":%q}`, words), keyspace.SetOpt{}); err != nil {
		p.t.Fatal(err)
	}
}

// changeUntilThrottled changes one document after another, and reports whether writers have to wait.
func (p pacedIndex) changeUntilThrottled(change func(key []byte)) bool {
	for i := 0; i < 100 && !p.Throttled(); i++ {
		key := fmt.Append(nil, i)
		change(key)
		p.Touch(DB, key)
		p.Follow()
	}
	return p.Throttled()
}

func (p pacedIndex) finishWork() {
	for p.Busy() {
		p.Step()
	}
}

// A mass expiry or deletion leaves garbage, but it cannot go on forever, so no writer has to wait for it.
func TestDeletionsDoNotThrottleWriters(t *testing.T) {
	p := newPacedIndex(t)
	if !p.changeUntilThrottled(p.write) {
		t.Error("overwriting the documents has not throttled writers")
	}
	p.finishWork()
	if p.changeUntilThrottled(func(key []byte) { p.space.DB(DB).Delete(key) }) {
		t.Error("deleting the documents has throttled writers")
	}
}

// Queries get their share after each payment, including the one that ends the writers' wait.
func TestGCSliceReportsEveryPayment(t *testing.T) {
	p := newPacedIndex(t)
	if !p.changeUntilThrottled(p.write) {
		t.Fatal("overwriting the documents has not throttled writers")
	}
	for p.Throttled() {
		p.Step()
		if p.GCSlice() != gcSlice {
			t.Errorf("got %s after a payment, want %s", p.GCSlice(), gcSlice)
		}
	}
	p.Step()
	if p.GCSlice() != 0 {
		t.Errorf("got %s without a payment", p.GCSlice())
	}
}

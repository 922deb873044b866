package diagnosis

import (
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
)

// A disk that fills is noticed within a minute, and one that has room for long is not called full
// for what happened within minutes.
func TestDiskFills(t *testing.T) {
	start := time.Date(2026, 12, 24, 3, 0, 0, 0, time.UTC)
	var p Past
	left := func(after time.Duration, free int64) time.Duration {
		i := Info{RunID: "a", Role: info.RoleMaster, DiskFree: free}
		p.Add(start.Add(after), &i)
		return p.Trend(start.Add(after), &i).DiskFullIn
	}
	left(0, 0)
	for free := int64(12 * mb); free > 6*mb; free -= mb {
		start = start.Add(8 * time.Second)
		left(0, free)
	}
	if in := left(0, 6*mb); in == 0 {
		t.Error("a disk that fills since the server started is not noticed")
	}
	start, p = start.Add(time.Hour), Past{}
	for after := time.Duration(0); after <= 20*time.Minute; after += 10 * time.Second {
		if in := left(after, 500*mb); in != 0 {
			t.Fatalf("after %s, full in %s though nothing is written", after, in)
		}
	}
	in := time.Duration(0)
	for after, free := 20*time.Minute, int64(500*mb); after <= 21*time.Minute; after, free = after+10*time.Second, free-20*mb {
		in = left(after, free)
	}
	if in < 2*time.Minute || in > 7*time.Minute { // 380 MB at 2 MB a second
		t.Errorf("full in %s", in)
	}
	if in := fullIn(80<<30, 78<<30, 6*time.Minute); in != 0 {
		t.Errorf("a build of some minutes fills the disk in %s", in)
	}
}

// What was counted before a restart is no trend, and restarts are.
func TestRestartsAreCounted(t *testing.T) {
	at := time.Date(2026, 12, 24, 3, 0, 0, 0, time.UTC)
	var p Past
	for _, run := range []string{"a", "b", "c", "d"} {
		at = at.Add(time.Minute)
		p.Add(at, &Info{RunID: run, FullSyncs: 3})
	}
	last := Info{RunID: "d", FullSyncs: 5}
	p.Add(at, &last)
	if got := p.Trend(at, &last); got.Restarts != 3 || got.FullSyncs != 2 {
		t.Errorf("%+v", got)
	}
}

// Passwords that are refused once a second are a trend until that ends, and no longer.
func TestTrendsEnd(t *testing.T) {
	at := time.Date(2026, 12, 24, 3, 0, 0, 0, time.UTC)
	var p Past
	look := func(logins int64) int64 {
		at = at.Add(time.Second)
		i := Info{RunID: "a", AuthFailures: logins}
		p.Add(at, &i)
		return p.Trend(at, &i).BadLogins
	}
	for n := range int64(45) {
		look(n)
	}
	if got := look(45); got < loginsWarn {
		t.Errorf("%d refused passwords are seen", got)
	}
	for range 6 {
		look(45)
	}
	if got := look(45); got != 0 {
		t.Errorf("%d are seen after the end", got)
	}
}

// A replica that received the data set again and again, and has them, is no trouble any more.
func TestSynchronizationsEnd(t *testing.T) {
	at := time.Date(2026, 12, 24, 3, 0, 0, 0, time.UTC)
	var p Past
	look := func(syncs int64) int64 {
		at = at.Add(10 * time.Second)
		i := Info{RunID: "a", FullSyncs: syncs}
		p.Add(at, &i)
		return p.Trend(at, &i).FullSyncs
	}
	look(1)
	for n := range int64(12) {
		look(1 + n/2) // each takes 20 s
	}
	if got := look(7); got < syncsWarn {
		t.Errorf("%d synchronizations are seen", got)
	}
	for range 10 {
		look(7)
	}
	if got := look(7); got != 0 {
		t.Errorf("%d are seen after the end", got)
	}
}

package server

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/persist/aof/frail"
)

// Fifty clients write again as soon as they have their replies. A flush waits until they are all
// there, also if they came in two halves before; not when they stay away, and then less often.
func TestFlushWaitsForGroup(t *testing.T) {
	c := flushGroup{usual: time.Millisecond}
	all := make([]*session, 50)
	for i := range all {
		all[i] = new(session)
	}
	for range 3 {
		c.begin(all[:25])
		c.begin(all[25:])
	}
	const soon, late = 100 * time.Microsecond, 2 * time.Millisecond
	if !c.worthWaiting(25, soon) || c.worthWaiting(45, soon) {
		t.Error("one half does not wait for the other, or all wait for nobody")
	}
	c.begin(all)
	if !c.worthWaiting(25, soon) {
		t.Error("they do not wait for those they went with")
	}
	tries, waits := 2000, 0
	for range tries { // one is left
		if c.worthWaiting(1, soon) {
			waits++
			if c.worthWaiting(1, late) {
				t.Fatal("one waits for ever")
			}
		}
		c.begin(all[:1], all[1:40]) // and yet they look as many
	}
	if waits < 2 || waits > 10 {
		t.Errorf("%d of %d flushes wait for others that never come in time", waits, tries)
	}
}

// A single client never waits.
func TestFlushForOne(t *testing.T) {
	c := flushGroup{usual: time.Millisecond}
	one := []*session{new(session)}
	for range 5 {
		if c.worthWaiting(1, 0) {
			t.Fatal("it waits")
		}
		c.begin(one)
	}
}

// What is in the file and not on disk is flushed when a reader asks for it, though nobody writes:
// here because appendfsync was everysec for a moment.
func TestReaderNeedsNoGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startFrail(t, frail.New("/data"), func(c *config.Config) { c.AppendFsync = config.FsyncAlways })
		c := f.dial()
		c.wants(t, []string{"SET a 1", "CONFIG SET appendfsync everysec", "SET a 2"}, "+OK", "+OK", "+OK")
		f.srv.loop.Post(func() { f.srv.aof.group = flushGroup{known: 50, usual: time.Millisecond} })
		began := time.Now()
		c.wants(t, []string{"CONFIG SET appendfsync always", "EXISTS a"}, "+OK", ":1")
		if took := time.Since(began); took > 0 {
			t.Errorf("it waited for %v", took)
		}
		f.end()
	})
}

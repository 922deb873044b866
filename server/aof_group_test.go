package server

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/pace"
	"github.com/vedette-ha/vedette/server/persist/aof/frail"
)

// What is in the file and not on disk is flushed when a reader asks for it, though nobody writes:
// here because appendfsync was everysec for a moment.
func TestReaderNeedsNoGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startFrail(t, frail.New("/data"), func(c *config.Config) { c.AppendFsync = config.FsyncAlways })
		c := f.dial()
		c.wants(t, []string{"SET a 1", "CONFIG SET appendfsync everysec", "SET a 2"}, "+OK", "+OK", "+OK")
		f.srv.loop.Post(func() { // as if fifty clients had written, on a slow disk
			f.srv.aof.Group = pace.Flushes{}
			f.srv.aof.Group.Begin(50, 0)
			f.srv.aof.Group.Took(time.Second)
		})
		began := time.Now()
		c.wants(t, []string{"CONFIG SET appendfsync always", "EXISTS a"}, "+OK", ":1")
		if took := time.Since(began); took > 0 {
			t.Errorf("it waited for %v", took)
		}
		f.end()
	})
}

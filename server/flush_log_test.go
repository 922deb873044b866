package server

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/internal/changelog"
	"github.com/vedette-ha/vedette/server/persist/aof/frail"
)

func TestFlushesAreLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startCrashServer(t, frail.New(simulatedDir), func(*config.Config) {})
		c := f.dial()
		run := func(lines ...string) {
			for _, line := range lines {
				if _, err := c.do(line); err != nil {
					t.Fatal(err)
				}
			}
		}
		run("CLIENT SETNAME app", "MSET a 1 b 2", "SELECT 1", "SET c 3", `EVAL "redis.call('FLUSHDB')" 0`, "FLUSHALL")
		for range changelog.MaxFlushLines {
			run("SET a 1", "FLUSHALL")
		}
		time.Sleep(2 * changelog.FlushLogPeriod)
		run("FLUSHDB")
		f.shutdown()
		for want, count := range map[string]int{
			`name=app user=default","keys":1,"db":1,"message":"FLUSHDB executed"`: 1,
			`name=app user=default","keys":2,"message":"FLUSHALL executed"`:       1,
			`FLUSHALL executed`:     changelog.MaxFlushLines - 1,
			`"commands":2,"keys":2`: 1,
			`"keys":0,"db":1`:       1,
		} {
			if got := strings.Count(f.log.String(), want); got != count {
				t.Errorf("%d lines with %s, want %d:\n%s", got, want, count, f.log)
			}
		}
	})
}

package server

import (
	"io"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/persist/aof"
	"github.com/vedette-ha/vedette/server/persist/aof/frail"
)

// fullInfo returns the default INFO reply.
func (c *crashClient) fullInfo(t *testing.T) string {
	t.Helper()
	header, _ := c.do("INFO")
	n, err := strconv.Atoi(strings.TrimPrefix(header, "$"))
	text := make([]byte, n+len("\r\n"))
	if _, readErr := io.ReadFull(c.br, text); err != nil || readErr != nil {
		t.Fatal(header, readErr)
	}
	return string(text)
}

func (c *crashClient) responsiveness(t *testing.T) info.Responsiveness {
	t.Helper()
	return info.ParseServer(c.fullInfo(t), time.Time{}).Responsiveness
}

func TestStallsNameTheCommand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCrashServer(t, frail.New(simulatedDir), func(c *config.Config) { c.EnableDebugCommand = config.ActionYes }).dial()
		for range 20 {
			if got, err := c.do("DEBUG SLEEP 0.4"); got != "+OK" {
				t.Fatal(got, err)
			}
		}
		want := info.Delays{Count: 20, Mean: 400 * time.Millisecond, Longest: 400 * time.Millisecond, Cause: "cmd_debug", Sustained: true}
		if got := c.responsiveness(t).Stalls; got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
		time.Sleep(5 * time.Second)
		if c.responsiveness(t).Stalls.Sustained || !strings.Contains(c.fullInfo(t), "stallstat_cmd_debug:count=20,usec=8000000") {
			t.Error(c.fullInfo(t))
		}
	})
}

// slowDisk adds a delay to each fsync of a file.
type slowDisk struct {
	aof.FS
	delay *atomic.Int64
}

type slowFile struct {
	aof.File
	delay *atomic.Int64
}

func (d slowDisk) OpenFile(name string, flag int) (aof.File, error) {
	f, err := d.FS.OpenFile(name, flag)
	if err != nil {
		return nil, err
	}
	return slowFile{f, d.delay}, nil
}

func (f slowFile) Sync() error {
	time.Sleep(time.Duration(f.delay.Load()))
	return f.File.Sync()
}

func TestPendingAndSlowFsyncsAreReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := slowDisk{frail.New(simulatedDir), &atomic.Int64{}}
		c := startCrashServer(t, disk, func(c *config.Config) { c.AppendFsync = config.FsyncEverySec }).dial()
		time.Sleep(2 * time.Second)
		disk.delay.Store(int64(8 * time.Second))
		for i := range 3 {
			_, _ = c.do("SET k v")
			time.Sleep(6 * time.Second)
			if got := c.responsiveness(t).DiskPending; got != 6*time.Second {
				t.Errorf("round %d: pending for %v, want 6s", i, got)
			}
			time.Sleep(3 * time.Second)
		}
		if got := c.responsiveness(t); got.DiskPending != 0 || !got.SlowFsyncs.Sustained || got.SlowFsyncs.Mean != 8*time.Second {
			t.Errorf("after three slow fsyncs: %+v", got)
		}
		disk.delay.Store(0)
	})
}

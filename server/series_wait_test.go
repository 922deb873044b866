package server

import (
	"testing"
	"testing/synctest"
	"time"
)

// TS.READ blocks until there are enough samples. On timeout or key deletion it returns the samples
// available.
func TestSeriesReaderWaits(t *testing.T) {
	withVirtualServer(t, defaultConfig, func(t *testing.T, v *virtualServer) {
		reader, other := v.newClient(), v.newClient()
		waits := func(command string, writes ...string) {
			t.Helper()
			reader.send(command + "\r\n")
			synctest.Wait()
			for _, w := range writes {
				other.send(w + "\r\n")
				other.line()
			}
		}
		waits("TS.READ s $ BLOCK 0 1", "TS.ADD s 100 1")
		reader.expect("*1\r\n*2\r\n:100\r\n+1\r\n")
		waits("TS.READ s $ BLOCK 0 2", "TS.ADD s 200 2", "TS.INCRBY s 1 TIMESTAMP 300")
		reader.expect("*2\r\n*2\r\n:200\r\n+2\r\n*2\r\n:300\r\n+3\r\n")

		start := time.Now()
		waits("TS.READ s + MAX_COUNT 9 BLOCK 1000 9", "TS.ADD s 400 4")
		reader.expect("*2\r\n*2\r\n:300\r\n+3\r\n*2\r\n:400\r\n+4\r\n")
		if d := time.Since(start); d < time.Second || d > 1002*time.Millisecond {
			t.Errorf("timed out after %v, want 1s", d)
		}
		waits("TS.READ s $ BLOCK 1 1")
		reader.expect("*0\r\n")

		for _, gone := range []string{"DEL s", "FLUSHALL", "PEXPIRE s 1", "RENAME s t"} {
			other.send("FLUSHALL\r\nTS.ADD s 100 1\r\n")
			other.expect("+OK\r\n:100\r\n")
			waits("TS.READ s - BLOCK 0 2", gone)
			reader.expect("*0\r\n")
		}
		waits("TS.READ s - BLOCK 0 1", "SET s x")
		other.send("DEL s\r\nTS.CREATE s\r\nTS.CREATE low\r\nTS.CREATERULE s low AGGREGATION sum 10\r\n")
		other.expect(":1\r\n+OK\r\n+OK\r\n+OK\r\n")
		waits("", "TS.ADD s 1 1")
		reader.expect("*1\r\n*2\r\n:1\r\n+1\r\n")
		waits("TS.READ low - BLOCK 0 1", "TS.ADD s 20 1")
		reader.expect("*1\r\n*2\r\n:0\r\n+1\r\n")
	})
}

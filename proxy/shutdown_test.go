package proxy_test

import (
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// No waiting client delays a shutdown for long, and other clients are served until it can finish.
func TestShutdownIsPrompt(t *testing.T) {
	for _, tc := range []struct {
		input, output string
		limit         time.Duration
	}{
		{"BLPOP jobs 30\r\n", "*-1\r\n", 0},
		{"PING\r\nBLPOP jobs 0\r\n", "+PONG\r\n", 0}, // without a timeout, a client does not expect nil
		{"BZPOPMIN jobs 30\r\nINCR n\r\n", "*-1\r\n", 0},
		{"XREAD BLOCK 30000 STREAMS s $\r\n", "*-1\r\n", 0},
		{"PING\r\nXREAD BLOCK 0 STREAMS s $\r\n", "+PONG\r\n", 0},
		{"SUBSCRIBE c\r\n", ":1\r\n", 0},
		{"MONITOR\r\n", "", 0},
		{"WATCH k\r\n", "+OK\r\n", 200 * time.Millisecond},
		{"MULTI\r\nINCR n\r\n", "+QUEUED\r\n", time.Second},
		{"SET k v\r\nWAIT 9 0\r\n", "+OK\r\n", 1100 * time.Millisecond},
		{"*2\r\n$3\r\nGET\r\n", "", time.Second},
		{"SETRANGE large 3000000 x\r\n" + strings.Repeat("GET large\r\n", 10), "", 1100 * time.Millisecond},
		{"CLIENT PAUSE 3000 WRITE\r\nINCR n\r\n", ":1\r\n", 3 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newProxiedSet(t)
			stop, stopped := s.startProxy(nil)
			nc := s.send(tc.input)
			time.Sleep(20 * time.Millisecond)
			began := time.Now()
			if stop(); tc.limit > 0 {
				time.Sleep(tc.limit / 2)
				s.connect(s.host.Dial, mainPort)("PING")
			}
			<-stopped
			took := time.Since(began)
			if got, _ := io.ReadAll(nc); !strings.HasSuffix(string(got), tc.output) || took > tc.limit+50*time.Millisecond {
				t.Errorf("%.40q: got %.40q, and the shutdown took %v", tc.input, got, took)
			}
		})
	}
}

func TestShutdownWaitsForAnActiveTransaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newProxiedSet(t)
		stop, _ := s.startProxy(nil)
		do := s.connect(s.host.Dial, mainPort)
		do("MULTI")
		stop()
		for range 5 {
			time.Sleep(800 * time.Millisecond)
			do("INCR", "n")
		}
		if v := do("EXEC"); len(v.Array) != 5 {
			t.Errorf("EXEC = %v", v)
		}
	})
}

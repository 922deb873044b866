package dev

import (
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/reference/loopback"
	"github.com/vedette-ha/vedette/internal/resp"
)

// eventLog prints lines in the background, because a test suite may never read them from its pipe.
type eventLog struct {
	lines chan string // closed by close; if it is full, lines are dropped
	done  chan struct{}
}

func startEventLog(w io.Writer) *eventLog {
	l := &eventLog{lines: make(chan string, 256), done: make(chan struct{})}
	go func() {
		defer close(l.done)
		for line := range l.lines {
			fmt.Fprintln(w, line)
		}
	}()
	return l
}

// printf prints a line with the time, and returns its text.
func (l *eventLog) printf(format string, args ...any) string {
	text := resp.PrintableLines(fmt.Sprintf(format, args...))
	select {
	case l.lines <- time.Now().Format("15:04:05.000  ") + text:
	default:
	}
	return text
}

func (l *eventLog) close() {
	close(l.lines)
	select {
	case <-l.done:
	case <-time.After(time.Second): // the pipe is full
	}
}

const watchInterval = 200 * time.Millisecond

// watchProcesses reports processes that exit between operations.
func (s *session) watchProcesses(ctx context.Context) {
	for sleep(ctx, watchInterval) {
		if s.turn.TryLock() {
			s.noteExits()
			s.turn.Unlock()
		}
	}
}

// watchFailovers reports each new master, whatever caused the failover.
func (s *session) watchFailovers(ctx context.Context, master int) {
	announce := func(now int) {
		if now == master || now == loopback.NoServer {
			return
		}
		master = now
		if at := s.takeInjectedAt(); at.IsZero() {
			s.events.printf("%s is the new master", loopback.ServerName(master))
		} else {
			s.events.printf("%s is the new master after %d ms", loopback.ServerName(master), time.Since(at).Milliseconds())
		}
	}
	for i := 0; ; i = (i + 1) % loopback.Members {
		s.followSentinel(ctx, s.set.Admin.Sentinels[i], announce)
		if !sleep(ctx, watchInterval) {
			return
		}
	}
}

// followSentinel passes the master to announce now and after each failover, until the connection fails.
func (s *session) followSentinel(ctx context.Context, addr string, announce func(master int)) {
	c, err := client.Dial(ctx, "tcp", addr, s.set.Admin.Sentinel)
	if err != nil {
		return
	}
	defer c.Close()
	if _, err := c.Do(ctx, "SUBSCRIBE", "+switch-master"); err != nil {
		return
	}
	if master, err := s.set.Master(ctx); err == nil {
		announce(master)
	}
	for v, err := c.Receive(ctx); err == nil && len(v.Array) == 3; v, err = c.Receive(ctx) {
		if f := strings.Fields(v.Array[2].Text()); len(f) == 5 && f[0] == s.set.MasterName(0) { // name, old host and port, new host and port
			announce(s.set.Index(net.JoinHostPort(f[3], f[4])))
		}
	}
}

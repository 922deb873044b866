package server

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"golang.org/x/sys/unix"

	"github.com/vedette-ha/vedette/internal/netpoll"
	"github.com/vedette-ha/vedette/server/config"
)

// What a command costs the loop when threads do the sockets' work, in processor time of its
// own: 500 clients, values of 100 bytes. A thread plays the sockets, too, so that two
// processors are enough to keep the loop busy.
func BenchmarkMill(b *testing.B) {
	value := strings.Repeat("x", 100)
	for _, keys := range []int{100_000, 3_000_000} {
		for _, command := range []string{"GET key:%012d", "SET key:%012d " + value} {
			for _, pipeline := range []int{1, 16} {
				name := fmt.Sprintf("%s/%dkeys/%d", command[:3], keys, pipeline)
				b.Run(name, func(b *testing.B) { benchmarkMill(b, command, value, keys, pipeline) })
			}
		}
	}
}

func benchmarkMill(b *testing.B, command, value string, keys, pipeline int) {
	cfg := config.New()
	cfg.Dir, cfg.SavePoints, cfg.IOThreads = b.TempDir(), nil, 2
	s, err := New(Options{Config: cfg, Log: zerolog.Nop()})
	if err != nil {
		b.Fatal(err)
	}
	defer s.loop.Poller.Close()
	fill := s.newSession()
	fill.conn = nowhere{}
	for i := range keys {
		fill.turn(request("SET", fmt.Sprintf("key:%012d", i), value))
	}
	reply := len("+OK\r\n")
	if command[0] == 'G' {
		reply = len("$100\r\n\r\n") + len(value)
	}
	rng := rand.New(rand.NewPCG(1, 2))
	for fd := range 500 {
		g := &netpoll.Grist{Reply: reply * pipeline}
		for range 256 / pipeline {
			var packet []byte
			for range pipeline {
				packet = append(packet, request(strings.Fields(fmt.Sprintf(command, rng.IntN(keys)))...)...)
			}
			g.Packets = append(g.Packets, packet)
		}
		c := s.newSession()
		if c.conn, err = s.loop.Poller.Grind(g, fd, c); err != nil {
			b.Fatal(err)
		}
		s.addSession(c)
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	runtime.GC()
	s.stats.commands = 0
	s.turn = func() { s.loop.Stopped = s.stats.commands >= uint64(b.N) }
	start := threadTime()
	b.ResetTimer()
	if err := s.runTurns(b.Context()); err != nil {
		b.Fatal(err)
	}
	b.ReportMetric(float64(threadTime()-start)/float64(s.stats.commands), "loop-ns/op")
}

// threadTime is the processor time of the thread that calls it.
func threadTime() time.Duration {
	var t unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &t)
	return time.Duration(t.Nano())
}

package server

import (
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/server/config"
)

// spreadForTests has threads read and write the sockets of a server that runs on real ones as
// VEDETTE_TEST_IO_THREADS says: a value for io-threads, or "random" for another number of them
// every few milliseconds. So all tests here are tests of the threads, too.
func spreadForTests(tb testing.TB, s *Server) {
	tb.Helper()
	switch asked := os.Getenv("VEDETTE_TEST_IO_THREADS"); asked {
	case "":
	case "random":
		s.cfg.IOThreads = 1 // the rule stays out of it
		var next time.Duration
		s.turn = func() {
			if now := s.loop.Mono(); now >= next {
				next = now + time.Duration(rand.IntN(10))*time.Millisecond
				if err := s.loop.Poller.Spread(rand.IntN(4)); err != nil {
					tb.Error(err)
				}
			}
		}
	default:
		n, err := strconv.Atoi(asked)
		if err != nil {
			tb.Fatal(err)
		}
		s.cfg.IOThreads = n
	}
}

// Who sends on behind a script that does not end is in nobody's way, though one thread reads
// from all: the script can be killed.
func TestUnreadBytesAreInNobodysWay(t *testing.T) {
	cfg := config.New()
	cfg.IOThreads, cfg.BusyReplyThreshold = 2, 1
	_, port := startOnPort(t, cfg)
	nc, err := net.Dial("tcp", fmt.Sprintf("127.0.0.1:%d", port))
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	if _, err := nc.Write(request("EVAL", "while true do end", "0")); err != nil {
		t.Fatal(err)
	}
	go func() { _, _ = nc.Write(slices.Repeat(request("PING"), 1<<18)) }()
	other := dialPort(t, port)
	for end := time.Now().Add(time.Minute); ; {
		reply, err := other.Do(t.Context(), "SCRIPT", "KILL")
		if err == nil && reply.Text() == "OK" {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("SCRIPT KILL = %s, %v", reply.Text(), err)
		}
	}
}

// A client that has hung up while it waits takes nothing out of a list, whichever socket or thread the
// loop hears first.
func TestWhoHasHungUpTakesNothing(t *testing.T) {
	for _, threads := range []int{1, 3} {
		t.Run(strconv.Itoa(threads), func(t *testing.T) { hungUpTakesNothing(t, threads) })
	}
}

func hungUpTakesNothing(t *testing.T, threads int) {
	cfg := config.New()
	cfg.IOThreads = threads
	s, port := startOnPort(t, cfg)
	observer := dialPort(t, port)
	await := func(want string, args ...any) {
		t.Helper()
		for end := time.Now().Add(time.Minute); ; {
			reply, err := observer.Do(t.Context(), args...)
			if err == nil && strings.Contains(reply.Text(), want) {
				return
			}
			if time.Now().After(end) {
				t.Fatalf("%v = %s, %v; want %s", args, reply.Text(), err, want)
			}
		}
	}
	send := func(args ...string) net.Conn {
		nc, err := net.Dial("tcp", fmt.Sprintf("127.0.0.1:%d", port))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { nc.Close() })
		_, _ = nc.Write(request(args...))
		return nc
	}
	for round := range 20 {
		key := strconv.Itoa(round)
		producer := send("CLIENT", "SETNAME", "producer"+key)
		await("name=producer"+key+" ", "CLIENT", "LIST")
		worker := send("BLPOP", key, "0")
		await("blocked_clients:1\r", "INFO", "clients")
		s.loop.Post(func() { // the loop is away while both happen
			push := request("RPUSH", key, "job")
			_, _ = producer.Write(push[:1]) // so its socket is reported first
			worker.Close()
			_, _ = producer.Write(push[1:])
			runtime.Gosched()
		})
		await("cmdstat_rpush:calls="+strconv.Itoa(round+1)+",", "INFO", "commandstats")
		await("blocked_clients:0\r", "INFO", "clients")
		if reply, _ := observer.Do(t.Context(), "LINDEX", key, 0); reply.Text() != "job" {
			t.Fatalf("round %d: the job is gone", round)
		}
	}
}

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

	"github.com/vedette-ha/vedette/internal/testsupport/hang"
	"github.com/vedette-ha/vedette/server/config"
)

// configureTestIOThreads applies VEDETTE_TEST_IO_THREADS, so that any test on real sockets can exercise
// the I/O threads. The value is an io-threads setting, or "random" to change the count every few
// milliseconds.
func configureTestIOThreads(tb testing.TB, s *Server) {
	tb.Helper()
	switch asked := os.Getenv("VEDETTE_TEST_IO_THREADS"); asked {
	case "":
	case "random":
		s.cfg.IOThreads = 1 // disable automatic scaling
		var next time.Duration
		s.onIteration = func() {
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

// A client that keeps sending behind its own endless script must not stall the shared I/O thread.
// SCRIPT KILL must get through.
func TestUnreadInputDoesNotBlockScriptKill(t *testing.T) {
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
	for end := time.Now().Add(hang.Timeout); ; {
		reply, err := other.Do(t.Context(), "SCRIPT", "KILL")
		if err == nil && reply.Text() == "OK" {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("SCRIPT KILL = %s, %v", reply.Text(), err)
		}
	}
}

// A blocked client that has disconnected pops no element, even if the event loop sees the push before
// the disconnect.
func TestDisconnectedClientPopsNothing(t *testing.T) {
	for _, threads := range []int{1, 3} {
		t.Run(strconv.Itoa(threads), func(t *testing.T) { testDisconnectedPop(t, threads) })
	}
}

func testDisconnectedPop(t *testing.T, threads int) {
	cfg := config.New()
	cfg.IOThreads = threads
	s, port := startOnPort(t, cfg)
	observer := dialPort(t, port)
	await := func(want string, args ...any) {
		t.Helper()
		for end := time.Now().Add(hang.Timeout); ; {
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
		s.loop.Post(func() { // block the event loop during both the close and the push
			push := request("RPUSH", key, "job")
			_, _ = producer.Write(push[:1]) // so that the producer's socket is reported first
			worker.Close()
			_, _ = producer.Write(push[1:])
			runtime.Gosched()
		})
		await("cmdstat_rpush:calls="+strconv.Itoa(round+1)+",", "INFO", "commandstats")
		await("blocked_clients:0\r", "INFO", "clients")
		if reply, _ := observer.Do(t.Context(), "LINDEX", key, 0); reply.Text() != "job" {
			t.Fatalf("round %d: the pushed element was lost", round)
		}
	}
}

package server

import (
	"fmt"
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/netpoll"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/config"
)

// nowhere is a stub connection that discards all output.
type nowhere struct{ netpoll.Conn }

func (nowhere) Write(p []byte) (int, error) { return len(p), nil }
func (nowhere) Send(p []byte) (int, error)  { return len(p), nil }
func (nowhere) RemoteAddr() string          { return "10.0.0.2:1" }
func (nowhere) Unix() bool                  { return false }
func (nowhere) LocalAddr() string           { return "10.0.0.1:6379" }
func (nowhere) FD() int                     { return 0 }
func (nowhere) PauseRead(bool)              {}
func (nowhere) Close()                      {}

// newDirectSession returns a session on a server with no running event loop. The test feeds it input
// directly.
func newDirectSession(tb testing.TB) *session {
	cfg := config.New()
	cfg.Dir, cfg.SlowlogLogSlowerThan = tb.TempDir(), -1
	s, err := New(Options{Config: cfg, Log: zerolog.Nop(), Virtual: true})
	if err != nil {
		tb.Fatal(err)
	}
	c := s.newSession()
	c.conn = nowhere{}
	s.addSession(c)
	return c
}

// turn simulates one event-loop iteration: it executes packet and flushes the replies.
func (c *session) turn(packet []byte) {
	c.srv.startIteration()
	c.consume(packet)
	c.srv.flushOutputs()
}

// longElement is too long for the listpack encoding.
var longElement = strings.Repeat("long", 30)

// The fixed work of an event-loop iteration does not allocate.
func TestIterationDoesNotAllocate(t *testing.T) {
	s := newDirectSession(t).srv
	if n := testing.AllocsPerRun(100, s.finishIteration); n > 0 {
		t.Errorf("%v allocations", n)
	}
}

// Common commands do not allocate.
func TestNoAllocations(t *testing.T) {
	for _, args := range [][]string{
		{"GET", "key"}, {"GET", "nokey"}, {"SET", "key", "a value of some length"}, {"INCR", "n"}, {"EXISTS", "key"},
		{"PING"}, {"APPEND", "b", "x"}, {"GETRANGE", "key", "0", "3"}, {"STRLEN", "key"}, {"MGET", "key", "n", "nokey"}, {"TTL", "key"},
		{"SADD", "ints", "5"}, {"SADD", "words", "a"}, {"SADD", "long", longElement}, {"SISMEMBER", "ints", "5"}, {"SISMEMBER", "words", "a"},
		{"RPUSH", "list", "a"}, {"LPOP", "list"}, {"LRANGE", "list", "0", "-1"}, {"LINDEX", "list", "1"}, {"LMOVE", "list", "list", "LEFT", "RIGHT"},
		{"RPUSH", "longlist", longElement}, {"RPOP", "longlist"}, {"LRANGE", "longlist", "0", "50"}, {"LINDEX", "longlist", "40"},
		{"LMOVE", "longlist", "longlist", "RIGHT", "LEFT"}, {"LSET", "longlist", "3", longElement},
		{"SISMEMBER", "long", longElement}, {"SREM", "ints", "7"}, {"SMEMBERS", "words"}, {"SRANDMEMBER", "long"}, {"SCARD", "long"}, {"SPOP", "hundreds"}, {"SPOP", "manyints"}, {"SPOP", "manywords"},
		{"HSET", "small", "f", "v"}, {"HSET", "hash", "f", "v"}, {"HGET", "small", "f"}, {"HGET", "hash", "f"}, {"HGETALL", "small"}, {"HGETALL", "hash"},
		{"HINCRBY", "small", "n", "1"}, {"HINCRBY", "hash", "n", "1"}, {"HMGET", "hash", "f", "x"}, {"HRANDFIELD", "small"}, {"HRANDFIELD", "hash"}, {"HLEN", "hash"},
		{"HDEL", "hash", "none"}, {"HEXISTS", "timed", "a"},
	} {
		c := newDirectSession(t)
		c.turn(request("SET", "key", "some value"))
		c.turn(request("HSET", "small", "f", "v", "n", "1"))
		c.turn(request("HSET", "hash", "f", longElement, "n", "1"))
		c.turn(request("HSETEX", "timed", "EX", "100", "FIELDS", "1", "a", "1"))
		c.turn(request("SADD", "ints", "5", "6"))
		c.turn(request("SADD", "words", "a", "b"))
		c.turn(request("SADD", "long", longElement))
		for i := range 300 {
			c.turn(request("SADD", "hundreds", fmt.Sprint("word", i)))
			c.turn(request("SADD", "manyints", fmt.Sprint(i*1000)))
		}
		c.turn(request("CONFIG", "SET", "set-max-listpack-entries", "500"))
		for i := range 300 {
			c.turn(request("SADD", "manywords", fmt.Sprint("word", i)))
		}
		c.turn(request("RPUSH", "list", "a", "b", "c"))
		for range 500 {
			c.turn(request("RPUSH", "longlist", longElement))
		}
		packet := request(args...)
		for range 5 {
			c.turn(packet)
		}
		if n := testing.AllocsPerRun(200, func() { c.turn(packet) }); n > 0 {
			t.Errorf("%v: %v allocations", args, n)
		}
	}
}

func request(args ...string) []byte {
	argv := make([][]byte, len(args))
	for i, a := range args {
		argv[i] = []byte(a)
	}
	return resp.AppendCommand(nil, argv...)
}

func BenchmarkTurn(b *testing.B) {
	for _, args := range [][]string{{"PING"}, {"GET", "key:000000000042"}, {"SET", "key:000000000042", "xxx"}} {
		for _, pipeline := range []int{1, 16} {
			b.Run(fmt.Sprintf("%s/%d", args[0], pipeline), func(b *testing.B) {
				c := newDirectSession(b)
				var packet []byte
				for range pipeline {
					packet = append(packet, request(args...)...)
				}
				b.ReportAllocs()
				for b.Loop() {
					c.turn(packet)
				}
			})
		}
	}
}

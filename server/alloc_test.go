package server

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/netpoll"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/testsupport/allocs"
	"github.com/vedette-ha/vedette/server/config"
)

// discardConn is a stub connection that discards all output.
type discardConn struct{ netpoll.Conn }

func (discardConn) Write(p []byte) (int, error) { return len(p), nil }
func (discardConn) Send(p []byte) (int, error)  { return len(p), nil }
func (discardConn) RemoteAddr() string          { return "10.0.0.2:1" }
func (discardConn) Unix() bool                  { return false }
func (discardConn) LocalAddr() string           { return "10.0.0.1:6379" }
func (discardConn) FD() int                     { return 0 }
func (discardConn) PauseRead(bool)              {}
func (discardConn) WantWrite(bool)              {}
func (discardConn) Close()                      {}

// newDirectSession returns a session on a server with no running event loop. The test feeds it input
// directly.
func newDirectSession(tb testing.TB) *session {
	cfg := config.New()
	cfg.Dir, cfg.SlowlogLogSlowerThan = tb.TempDir(), -1
	s, err := New(Options{Config: cfg, Log: zerolog.Nop(), Virtual: true})
	if err != nil {
		tb.Fatal(err)
	}
	s.requests.Spend(-time.Hour) // defers the next profile sample, which is due by time and allocates
	c := s.newSession()
	c.conn = discardConn{}
	s.addSession(c)
	return c
}

// runIteration simulates one event-loop iteration: it executes packet and flushes the replies.
func (c *session) runIteration(packet []byte) {
	c.srv.startIteration()
	c.consume(packet)
	c.srv.flushOutputs()
}

// longElement is too long for the listpack encoding.
var longElement = strings.Repeat("long", 30)

// The fixed work of an event-loop iteration does not allocate.
func TestIterationDoesNotAllocate(t *testing.T) {
	s := newDirectSession(t).srv
	if n := allocs.PerCall(100, s.finishIteration); n > 0 {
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
		c.runIteration(request("SET", "key", "some value"))
		c.runIteration(request("HSET", "small", "f", "v", "n", "1"))
		c.runIteration(request("HSET", "hash", "f", longElement, "n", "1"))
		c.runIteration(request("HSETEX", "timed", "EX", "100", "FIELDS", "1", "a", "1"))
		c.runIteration(request("SADD", "ints", "5", "6"))
		c.runIteration(request("SADD", "words", "a", "b"))
		c.runIteration(request("SADD", "long", longElement))
		for i := range 300 {
			c.runIteration(request("SADD", "hundreds", fmt.Sprint("word", i)))
			c.runIteration(request("SADD", "manyints", fmt.Sprint(i*1000)))
		}
		c.runIteration(request("CONFIG", "SET", "set-max-listpack-entries", "500"))
		for i := range 300 {
			c.runIteration(request("SADD", "manywords", fmt.Sprint("word", i)))
		}
		c.runIteration(request("RPUSH", "list", "a", "b", "c"))
		for range 500 {
			c.runIteration(request("RPUSH", "longlist", longElement))
		}
		packet := request(args...)
		for range 5 {
			c.runIteration(packet)
		}
		if n := allocs.PerCall(200, func() { c.runIteration(packet) }); n > 0 {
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

func BenchmarkIteration(b *testing.B) {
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
					c.runIteration(packet)
				}
			})
		}
	}
}

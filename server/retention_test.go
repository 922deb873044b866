package server

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/testsupport/allocs"
)

// Huge arguments of denied, slow or invalid commands are not retained in full, for example by the slow
// log or ACL LOG.
func TestHugeArgumentsAreNotRetained(t *testing.T) {
	const size, times = 100 << 10, 12
	admin := newDirectSession(t)
	s := admin.srv
	s.cfg.SlowlogLogSlowerThan = 0
	s.cfg.LatencyMonitorThreshold = 1
	admin.runIteration(request("ACL", "SETUSER", "limited", "on", "nopass", "+@all", "~a*", "&a*"))
	c := s.newSession()
	c.conn = discardConn{}
	s.addSession(c)
	c.runIteration(request("AUTH", "limited", ""))
	heap := func() int {
		return allocs.Live() - s.spareOut.Bytes // exclude the buffer pool, which is bounded
	}
	before := heap()
	for _, argv := range [][]string{
		{"GET", "*"}, {"MGET", "a", "*"}, {"PUBLISH", "*", "x"}, {"PUBLISH", "a", "*"},
		{"GET", "a*"}, {"*"}, {"*", "*"}, {"GET", "a", "*"}, {"CONFIG", "*"}, {"CONFIG", "GET", "*"}, {"SELECT", "*"}, {"ACL", "GETUSER", "*"},
		{"ACL", "DRYRUN", "limited", "GET", "*"}, {"ACL", "SETUSER", "limited", "+*"}, {"ACL", "DELUSER", "*"}, {"LATENCY", "HISTORY", "*"},
		{"CLIENT", "SETNAME", "*"}, {"CLIENT", "SETINFO", "LIB-NAME", "*"}, {"CLIENT", "SETINFO", "LIB-VER", "*"}, {"HELLO", "3", "SETNAME", "*"},
		{"CLIENT", "KILL", "*"}, {"CLIENT", "LIST", "TYPE", "*"}, {"SCRIPT", "EXISTS", "*"}, {"EVALSHA", "*", "0"}, {"EVAL", "(*", "0"}, {"FUNCTION", "LOAD", "*"},
		{"EVAL", "return redis.error_reply(ARGV[1]..' x')", "0", "*"}, {"EVAL", "error(ARGV[1])", "0", "*"}, {"EVAL", "return redis.call(ARGV[1])", "0", "*"},
		{"FCALL", "*", "0"}, {"WATCH", "a*"}, {"UNWATCH"}, {"SUBSCRIBE", "a*"}, {"UNSUBSCRIBE"}, {"PSUBSCRIBE", "a*"}, {"PUNSUBSCRIBE"},
		{"MULTI"}, {"SET", "*", "x"}, {"SET", "a*", "x"}, {"DISCARD"}, {"REPLCONF", "*", "*"}, {"SLOWLOG", "*"}, {"MEMORY", "USAGE", "a*"}, {"DEBUG", "*"},
		append([]string{"MGET"}, append(slices.Repeat([]string{"a"}, 100), "a*")...), {"AUTH", "*", "x"}, // last, because failed AUTH is throttled
	} {
		for i := range times {
			sent := make([]string, len(argv))
			for n, w := range argv {
				sent[n] = strings.Replace(w, "*", fmt.Sprintf("b%d", i)+strings.Repeat("x", size), 1)
			}
			c.runIteration(request(sent...))
		}
		if c.ctx.Args != nil {
			t.Errorf("%q: the last command is kept", argv)
		}
		now := heap()
		switch grown := now - before; argv[0] {
		case "WATCH", "SUBSCRIBE", "PSUBSCRIBE", "SET": // legitimately retained, so it must be accounted for
			if n := c.memory(); grown > size && n < times*size {
				t.Errorf("%q: the session accounts for only %d bytes", argv, n)
			}
		default:
			if grown > times/3*size { // allow for the most recent command
				t.Errorf("%q: %d KB retained", argv, grown>>10)
			}
		}
		before = now
	}
}

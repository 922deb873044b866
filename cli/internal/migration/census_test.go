package migration

import (
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
	"github.com/vedette-ha/vedette/vedettetest"
)

// Whatever a server omits or refuses, a key that any command reveals is never reported as copied.
func TestVerifyTrustsNoSingleListing(t *testing.T) {
	const denied, bare = "-NOPERM no\r\n", "# Server\r\nredis_version:7.1\r\n"
	empty := vedettetest.Start(t).Addr()
	for _, text := range []string{bare, bare + "# Keyspace\r\n"} {
		for _, odd := range [][2]string{{}, {"DBSIZE", denied}, {"DBSIZE", ":0\r\n"}, {"SCAN", denied}, {"SCAN", "*2\r\n$1\r\n0\r\n*0\r\n"},
			{"RANDOMKEY", denied}, {"SELECT", denied}, {"TYPE", denied}} {
			replies := map[string]string{"INFO": fmt.Sprintf("$%d\r\n%s\r\n", len(text), text), "DBSIZE": ":1\r\n", "RANDOMKEY": "$1\r\nk\r\n",
				"SCAN": "*2\r\n$1\r\n0\r\n*1\r\n$1\r\nk\r\n", "TYPE": "+string\r\n", "PEXPIRETIME": ":-1\r\n", "GETRANGE": "$1\r\nv\r\n", "FUNCTION": "*0\r\n"}
			replies[odd[0]] = odd[1]
			l, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			go redistest.Serve(l, func(args []string) string {
				if reply, ok := replies[args[0]]; ok {
					return reply
				}
				return "-ERR unknown command\r\n"
			})
			r, err := Verify(t.Context(), endpoint(l.Addr().String()), endpoint(empty), VerifyOptions{Settle: time.Millisecond, Progress: func(_, _ int64) {}})
			if l.Close(); err == nil && r.Different+r.Unverified != 1 || err != nil && odd[1] != denied {
				t.Errorf("%q, %q: %+v, %v", text, odd, r, err)
			}
		}
	}
}

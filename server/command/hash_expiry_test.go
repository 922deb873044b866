package command

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/keyspace"
)

// Checks the replies of the hash field TTL commands of Redis 7.4 and 8.0, on a hash with fields a (TTL
// 10 s) and b (no TTL). The expected replies are hard-coded because those Redis versions are not
// available to the tests.
func TestFieldExpiryReplies(t *testing.T) {
	const missing = "-ERR Mandatory argument FIELDS is missing or not at the right position"
	const mismatch = "-ERR The `numfields` parameter must match the number of arguments"
	const notPositive = "-ERR Number of fields must be a positive integer"
	tests := []struct{ do, want string }{
		{"HTTL h FIELDS 3 a b c", "10 -1 -2"},
		{"HPTTL h FIELDS 1 a", "10000"},
		{"HEXPIRETIME h FIELDS 2 a b", "1010 -1"},
		{"HPEXPIRETIME h FIELDS 1 a", "1010000"},
		{"HTTL none FIELDS 2 a b", "-2 -2"},
		{"HTTL h FIELD 1 a", missing},
		{"HTTL h FIELDS 0 a", notPositive},
		{"HTTL h FIELDS x a", notPositive},
		{"HTTL h FIELDS 2 a", mismatch},
		{"HTTL h FIELDS 1 a b", mismatch},
		{"HTTL s FIELDS 1 a", "-" + resp.ErrWrongType.Error()},
		{"HPERSIST h FIELDS 3 a b c", "1 -1 -2"},
		{"HPERSIST none FIELDS 1 a", "-2"},
		{"HEXPIRE h 20 FIELDS 3 a b c", "1 1 -2"},
		{"HEXPIRE h 20 NX FIELDS 2 a b", "0 1"},
		{"HEXPIRE h 20 xx FIELDS 2 a b", "1 0"},
		{"HEXPIRE h 20 GT FIELDS 2 a b", "1 0"},
		{"HEXPIRE h 10 GT FIELDS 1 a", "0"},
		{"HEXPIRE h 20 LT FIELDS 2 a b", "0 1"},
		{"HEXPIRE h 5 LT FIELDS 1 a", "1"},
		{"HEXPIRE h 0 FIELDS 2 a c", "2 -2"},
		{"HEXPIREAT h 1 FIELDS 2 a b", "2 2"},
		{"HPEXPIREAT h 5000000 FIELDS 1 a", "1"},
		{"HEXPIRE none 20 FIELDS 2 a b", "-2 -2"},
		{"HEXPIRE h x FIELDS 1 a", "-ERR value is not an integer or out of range"},
		{"HEXPIRE h -1 FIELDS 1 a", "-ERR invalid expire time, must be >= 0"},
		{"HEXPIRE h 70368744178 FIELDS 1 a", "-ERR invalid expire time in 'hexpire' command"},
		{"HPEXPIREAT h 70368744177664 FIELDS 1 a", "1"},
		{"HPEXPIREAT h 9223372036854775807 FIELDS 1 a", "-ERR invalid expire time in 'hpexpireat' command"},
		{"HEXPIRE h 10 NX XX FIELDS 1 a", "-ERR Multiple condition flags specified"},
		{"HEXPIRE h 10 ZZ FIELDS 1 a", missing},
		{"HEXPIRE h 10 FIELDS 0 a", "-ERR Parameter `numFields` should be greater than 0"},
		{"HEXPIRE h 10 FIELDS 2 a", "-ERR wrong number of arguments"},
		{"HEXPIRE s 10 FIELDS 1 a", "-" + resp.ErrWrongType.Error()},
		{"HGETDEL h FIELDS 3 a c b", "1 nil 2"},
		{"HGETDEL h FIELDS 2 a a", "1 nil"},
		{"HGETDEL none FIELDS 1 a", "nil"},
		{"HGETDEL h FIELDS 2 a", mismatch},
		{"HGETDEL h x 1 a", missing},
		{"HGETEX h FIELDS 2 a c", "1 nil"},
		{"HGETEX h EX 5 FIELDS 1 b", "2"},
		{"HGETEX none PERSIST FIELDS 1 b", "nil"},
		{"HGETEX h EX 5 PX 5 FIELDS 1 b", "-ERR Only one of EX, PX, EXAT, PXAT or PERSIST arguments can be specified"},
		{"HGETEX h KEEPTTL FIELDS 1 b", "-ERR unknown argument: KEEPTTL"},
		{"HGETEX h EX -5 FIELDS 1 b", "-ERR invalid expire time, must be >= 0"},
		{"HGETEX h FIELDS 0 b", "-ERR invalid number of fields"},
		{"HSETEX h FIELDS 2 a 5 c 6", "1"},
		{"HSETEX h FNX FIELDS 2 a 5 c 6", "0"},
		{"HSETEX h FXX FIELDS 2 a 5 c 6", "0"},
		{"HSETEX h fxx px 100 FIELDS 2 a 5 b 6", "1"},
		{"HSETEX h FXX FNX FIELDS 1 a 1", "-ERR Only one of FXX or FNX arguments can be specified"},
		{"HSETEX h EX 1 KEEPTTL FIELDS 1 a 1", "-ERR Only one of EX, PX, EXAT, PXAT or KEEPTTL arguments can be specified"},
		{"HSETEX h FIELDS 2 a 1", "-ERR wrong number of arguments"},
		{"HSETEX h EX 1 FNX a 1", "-ERR unknown argument: a"},
	}
	for _, tc := range tests {
		w := newHashHarness(t, hashOptions())
		w.run("HSET h a 1 b 2")
		w.run("HEXPIRE h 10 FIELDS 1 a")
		w.ctx.DB.SetString([]byte("s"), nil, keyspace.Raw, keyspace.SetOpt{})
		if got := flattenReply(w.run(tc.do)); got != tc.want {
			t.Errorf("%s: %q, want %q", tc.do, got, tc.want)
		}
	}
}

// Field expiry publishes the expected keyspace events, and deletes the key along with its last field.
func TestFieldExpiryEvents(t *testing.T) {
	w := newHashHarness(t, hashOptions())
	steps := []struct{ do, want, events string }{
		{"HSET h a 1 b 2 c 3", "3", "hset h"},
		{"HPEXPIRE h 10 FIELDS 2 a none", "1 -2", "hexpire h"},
		{"HPERSIST h FIELDS 1 a", "1", "hpersist h"},
		{"HPEXPIRE h 10 FIELDS 2 a b", "1 1", "hexpire h"},
		{"HGET h a", "1", ""},
		{"wait 10", "", ""},
		{"HGET h a", "1", ""},
		{"wait 1", "", ""},
		{"HGET h a", "nil", "hexpired h"},
		{"HLEN h", "1", ""},
		{"HPEXPIRE h 0 FIELDS 1 c", "2", "hdel h,del h"},
		{"HSETEX h PX 5 FIELDS 1 a 1", "1", "hset h,hexpire h"},
		{"HGETEX h PX 9 FIELDS 1 a", "1", "hexpire h"},
		{"HSETEX h PX 0 FIELDS 1 z 1", "1", "hset h,hdel h"},
		{"HSETEX h EXAT 1 FIELDS 1 a 1", "1", "hset h,hdel h,del h"},
		{"HSETEX h EX 0 FIELDS 2 a 1 a 2", "1", "hset h,hdel h,del h"},
		{"HSETEX h PX 5 FIELDS 1 a 1", "1", "hset h,hexpire h"},
		{"wait 10", "", ""},
		{"HGETALL h", "", "hexpired h,del h"},
		{"HGETALL h", "", ""},
	}
	for _, s := range steps {
		w.events = nil
		if ms, ok := strings.CutPrefix(s.do, "wait "); ok {
			n, _ := strconv.ParseInt(ms, 10, 64)
			w.setNow(w.ctx.Now + n)
			continue
		}
		got := flattenReply(w.run(s.do))
		w.events = slices.DeleteFunc(w.events, func(e string) bool { return strings.HasPrefix(e, "keymiss") })
		if events := strings.Join(w.events, ","); got != s.want || events != s.events {
			t.Errorf("%s: %q, %q; want %q, %q", s.do, got, events, s.want, s.events)
		}
	}
}

package server

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/server/script"
)

// BenchmarkCommands measures commands without network I/O, in pipelines of 16, on redis-benchmark-style
// values and on large ones.
func BenchmarkCommands(b *testing.B) {
	c := newDirectSession(b)
	for i := range 20000 {
		c.runIteration(request("RPUSH", "biglist", fmt.Sprint("element:", i)))
	}
	c.runIteration(request("RPUSH", "list", "a", "b", "c", "d", "e"))
	c.runIteration(request("SADD", "set", "element:000000000000"))
	c.runIteration(request("ZADD", "zset", "0", "element:000000000000"))
	c.runIteration(request("HSET", "hash", "element:000000000000", "xxx"))
	for i := range 100 {
		n := strconv.Itoa(i)
		c.runIteration(request("ZADD", "zset100", n, "member:"+n))
		if i < 50 {
			c.runIteration(request("HSET", "hash50", "field:"+n, "value:"+n))
			c.runIteration(request("SADD", "set50", "member:"+n))
		}
	}
	for _, bc := range []struct {
		name string
		args []string
	}{
		{"GET_nokey", []string{"GET", "nokey"}},
		{"SET", []string{"SET", "key", "xxx"}},
		{"SADD", []string{"SADD", "set", "element:000000000000"}},
		{"ZADD", []string{"ZADD", "zset", "0", "element:000000000000"}},
		{"HSET", []string{"HSET", "hash", "element:000000000000", "xxx"}},
		{"SPOP_nokey", []string{"SPOP", "nokey"}},
		{"RPOP_nokey", []string{"RPOP", "nokey"}},
		{"LPUSH", []string{"LPUSH", "biglist", "xxx"}},
		{"RPUSH", []string{"RPUSH", "biglist", "xxx"}},
		{"LMOVE_big", []string{"LMOVE", "biglist", "biglist", "LEFT", "RIGHT"}},
		{"LMOVE_small", []string{"LMOVE", "list", "list", "LEFT", "RIGHT"}},
		{"LINDEX", []string{"LINDEX", "biglist", "10000"}},
		{"LRANGE_small", []string{"LRANGE", "list", "0", "-1"}},
		{"LRANGE_100", []string{"LRANGE", "biglist", "0", "99"}},
		{"LRANGE_600", []string{"LRANGE", "biglist", "0", "599"}},
		{"ZRANGE_100", []string{"ZRANGE", "zset100", "0", "99"}},
		{"HGETALL_50", []string{"HGETALL", "hash50"}},
		{"SMEMBERS_50", []string{"SMEMBERS", "set50"}},
		{"XADD", []string{"XADD", "stream", "MAXLEN", "~", "10000", "*", "field", "value"}},
	} {
		b.Run(bc.name, func(b *testing.B) {
			const pipeline = 16
			packet := slices.Repeat(request(bc.args...), pipeline)
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				if i%pipeline == 0 {
					c.runIteration(packet)
				}
			}
		})
	}
}

// BenchmarkScripts measures typical application scripts without network I/O, in pipelines of 16.
func BenchmarkScripts(b *testing.B) {
	for _, bc := range []struct{ name, script, args string }{
		{"empty", `return 1`, "1 key:%012d"},
		{"limiter", `local hits = redis.call("INCR", KEYS[1])
redis.call("PEXPIRE", KEYS[1], ARGV[2], "NX")
if hits > tonumber(ARGV[1]) then
  return {0, redis.call("PTTL", KEYS[1])}
end
return {1, redis.call("PTTL", KEYS[1])}`, "1 key:%012d 10 60000"},
		{"lock", `if redis.call("SET", KEYS[1], ARGV[1], "NX", "PX", ARGV[2]) then
  if redis.call("GET", KEYS[1]) == ARGV[1] then return redis.call("DEL", KEYS[1]) end
end
return 0`, "1 key:%012d mine 60000"},
		{"hash", `redis.call("HSET", KEYS[1], "a", ARGV[1], "b", ARGV[2])
local all = redis.call("HGETALL", KEYS[1])
return cjson.encode({all[1], all[2], #all})`, "1 key:%012d 10 60000"},
	} {
		b.Run(bc.name, func(b *testing.B) {
			const keys, pipeline = 100_000, 16
			c := newDirectSession(b)
			c.runIteration(request("SCRIPT", "LOAD", bc.script))
			packets := make([][]byte, keys/pipeline)
			for i := range packets {
				for n := range pipeline {
					args := fmt.Sprintf("EVALSHA "+script.SHA([]byte(bc.script))+" "+bc.args, i*pipeline+n)
					packets[i] = append(packets[i], request(strings.Fields(args)...)...)
				}
			}
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				if i%pipeline == 0 {
					c.runIteration(packets[i/pipeline%len(packets)])
				}
			}
		})
	}
}

// BenchmarkLargeCollections measures commands on random members of 100,000-member collections.
func BenchmarkLargeCollections(b *testing.B) {
	const members, pipeline = 100_000, 16
	for _, bc := range []struct {
		name string
		args func(n, m string) []string
	}{
		{"SADD", func(n, _ string) []string { return []string{"SADD", "set", "member:" + n} }},
		{"SISMEMBER", func(n, _ string) []string { return []string{"SISMEMBER", "set", "member:" + n} }},
		{"HSET", func(n, _ string) []string { return []string{"HSET", "hash", "field:" + n, "value"} }},
		{"HGET", func(n, _ string) []string { return []string{"HGET", "hash", "field:" + n} }},
		{"ZADD", func(n, m string) []string { return []string{"ZADD", "zset", m, "member:" + n} }},
		{"ZSCORE", func(n, _ string) []string { return []string{"ZSCORE", "zset", "member:" + n} }},
		{"ZRANK", func(n, _ string) []string { return []string{"ZRANK", "zset", "member:" + n} }},
		{"LPUSH", func(n, _ string) []string { return []string{"LPUSH", "list", "value:" + n} }},
	} {
		b.Run(bc.name, func(b *testing.B) {
			c := newDirectSession(b)
			rng := rand.New(rand.NewPCG(1, 2))
			var packets [][]byte
			for range 2 * members / pipeline {
				var packet []byte
				for range pipeline {
					n, m := fmt.Sprintf("%012d", rng.IntN(members)), fmt.Sprintf("%012d", rng.IntN(members))
					packet = append(packet, request(bc.args(n, m)...)...)
				}
				packets = append(packets, packet)
			}
			for i := range members {
				n := fmt.Sprintf("%012d", i)
				c.runIteration(request("SADD", "set", "member:"+n))
				c.runIteration(request("HSET", "hash", "field:"+n, "value"))
				c.runIteration(request("ZADD", "zset", n, "member:"+n))
			}
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				if i%pipeline == 0 {
					c.runIteration(packets[i/pipeline%len(packets)])
				}
			}
		})
	}
}

package main

import (
	"context"
	"crypto/sha1"
	"encoding/hex"
	"strings"

	"github.com/redis/go-redis/v9"
)

// The benchmarked scripts: two typical application scripts and two CPU-bound ones.
const (
	limiterScript = `local hits = redis.call("INCR", KEYS[1])
redis.call("PEXPIRE", KEYS[1], ARGV[2], "NX")
if hits > tonumber(ARGV[1]) then
  return {0, redis.call("PTTL", KEYS[1])}
end
return {1, redis.call("PTTL", KEYS[1])}`

	releaseScript = `if redis.call("GET", KEYS[1]) == ARGV[1] then
  return redis.call("DEL", KEYS[1])
end
return 0`

	loopScript = `local t, sum = {}, 0
for i = 1, 10000 do
  sum = sum + i
  t[i] = sum
end
return #t`

	jsonScript = `return #cjson.encode(cjson.decode(ARGV[1]))`
)

// document is 2 KB of typical application JSON, without whitespace.
var document = "[" + strings.Repeat(`{"id":1234,"name":"some-user","email":"user@example.com","active":true,`+
	`"score":12.5,"tags":["a","bc","def"],"address":{"city":"Berlin","zip":"10115"},"note":null},`, 12) + "{}]"

// trackedKeys is the number of keys read in the CLIENT TRACKING cases.
const trackedKeys = 100_000

func scriptLoads() []typeLoad {
	const locks = 700_000
	return []typeLoad{
		{name: "limiter-P1", title: "rate limiter, pipeline 1", command: evalsha(limiterScript, "1 limit:__rand_int__ 10 60000"),
			randRange: 100_000, requests: 60_000, pipeline: 1, prepare: loadScript(limiterScript)},
		{name: "limiter-P16", title: "rate limiter, pipeline 16", command: evalsha(limiterScript, "1 limit:__rand_int__ 10 60000"),
			randRange: 100_000, requests: 150_000, pipeline: 16, prepare: loadScript(limiterScript)},
		{name: "release-P16", title: "lock release: GET, compare, DEL, pipeline 16", command: evalsha(releaseScript, "1 lock:__rand_int__ mine"),
			randRange: locks, requests: 200_000, pipeline: 16, prepare: func(ctx context.Context, addr string, n int) error {
				if err := fillN("SET lock:%012d mine", locks)(ctx, addr, n); err != nil {
					return err
				}
				return loadScript(releaseScript)(ctx, addr, n)
			}},
		{name: "loop", title: "a loop of 10 000 additions and table writes", command: evalsha(loopScript, "0"),
			randRange: 1, requests: 3_000, pipeline: 1, prepare: loadScript(loopScript)},
		{name: "cjson", title: "cjson: decode and encode 2 KB", command: evalsha(jsonScript, "0 "+document),
			randRange: 1, requests: 20_000, pipeline: 1, prepare: loadScript(jsonScript)},
		{name: "tracking-P1", title: "GET with tracking on, 100 000 keys, pipeline 1", command: "GET key:__rand_int__", tracked: true,
			randRange: trackedKeys, requests: 60_000, pipeline: 1, prepare: fillN("SET key:%012d value", trackedKeys)},
		{name: "tracking-P16", title: "GET with tracking on, 100 000 keys, pipeline 16", command: "GET key:__rand_int__", tracked: true,
			randRange: trackedKeys, requests: 500_000, pipeline: 16, prepare: fillN("SET key:%012d value", trackedKeys)},
	}
}

// evalsha returns the EVALSHA command line that calls script.
func evalsha(script, rest string) string {
	sum := sha1.Sum([]byte(script))
	return "EVALSHA " + hex.EncodeToString(sum[:]) + " " + rest
}

// loadScript returns a prepare function that sends SCRIPT LOAD.
func loadScript(script string) func(context.Context, string, int) error {
	return func(ctx context.Context, addr string, _ int) error {
		c := redis.NewClient(&redis.Options{Addr: addr, Protocol: 2, DisableIdentity: true})
		defer c.Close()
		return c.ScriptLoad(ctx, script).Err()
	}
}

func scriptsSuite() suite {
	loads := func() []typeLoad {
		ls := scriptLoads()
		for i := range ls {
			ls[i].conns = 50
		}
		return ls
	}
	return suite{
		name: "scripts", title: "Scripts and client-side caching", cases: casesOf(loads),
		run: func(ctx context.Context, b *bench) error { return runLoads(ctx, b, loads()) },
		report: func(t *table, j *journal, cases []benchCase) {
			reportLoads(t, j, cases)
			t.note("EVALSHA over fifty connections. Six in seven lock releases find the lock held.")
		},
	}
}

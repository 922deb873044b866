package lua

import (
	"strings"
	"testing"
)

// These scripts have performance targets. `make bench WHAT=scripts` compares them with Redis.
func BenchmarkScripts(b *testing.B) {
	for _, script := range []struct{ name, text string }{
		{"empty", `for i = 1, 10000 do end`},
		{"loop", `local t = {} local x = 0 for i = 1, 10000 do x = x + i t[i] = x end return x`},
		{"calls", `local function f(a) return a + 1 end local x = 0 for i = 1, 10000 do x = f(x) end return x`},
		{"fields", `local t = {n = 0} for i = 1, 10000 do t.n = t.n + 1 end return t.n`},
		{"concat", `local s for i = 1, 10000 do s = "key:" .. i end return s`},
		{"pairs", `local t = {} for i = 1, 100 do t[i] = i end local x = 0 for n = 1, 100 do for k, v in pairs(t) do x = x + v end end return x`},
		{"fib", `local function fib(n) if n < 2 then return n end return fib(n-1) + fib(n-2) end return fib(20)`},
		{"host", `local x = call("get", "key") if x == "1" then return call("incr", "key") else return call("del", "key") end`},
		{"encode", `return cjson.encode(doc)`},
		{"decode", `return cjson.decode(text)`},
	} {
		b.Run(script.name, func(b *testing.B) {
			s := New(Limits{})
			f, err := s.Load(script.text, "@user_script", nil)
			if err != nil {
				b.Fatal(err)
			}
			s.SetGlobal("call", s.Function(func(c Call) int {
				if name, ok := c.Arg(1).Str(); ok && name == "get" && c.Len() == 2 {
					return c.Return(String("2"))
				}
				return c.Return(Int(1))
			}).Value())
			s.SetGlobal("text", String(document))
			if _, err := run(b, s, `doc = cjson.decode(text)`); err != nil {
				b.Fatal(err)
			}
			b.ReportAllocs()
			for b.Loop() {
				if _, err := s.Call(f); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

func BenchmarkLoad(b *testing.B) {
	s := New(Limits{})
	b.ReportAllocs()
	for b.Loop() {
		if _, err := s.Load(limiter, "@user_script", nil); err != nil {
			b.Fatal(err)
		}
	}
}

const limiter = `
local key, limit, window = KEYS[1], tonumber(ARGV[1]), tonumber(ARGV[2])
local count = redis.call("INCR", key)
if count == 1 then
  redis.call("PEXPIRE", key, window)
end
if count > limit then
  return {0, redis.call("PTTL", key)}
end
return {limit - count, -1}`

// document is 2 KB of typical application JSON.
var document = "[" + strings.Repeat(`{"id":1234,"name":"some user","email":"user@example.com","active":true,`+
	`"score":12.5,"tags":["a","bc","def"],"address":{"city":"Berlin","zip":"10115"},"note":null},`, 12) + `{}]`

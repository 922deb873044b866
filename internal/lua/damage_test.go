package lua

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/gomodule/redigo/redis"

	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
)

// validInputs holds sample inputs for each decoder. The tests corrupt them.
var validInputs = map[string][]string{
	"cjson.decode": {`{"a":[1,2.5,-3e2,true,false,null],"b":{"":"\u00e9\ud83d\ude00\n\"\\\/"}}`, ` [ [ ] , { } , 0 , "x" ] `, `[0.1e-3,1E5,-0]`},
	"cmsgpack.unpack": {"\x83\xa1a\x93\x01\xcd\x01\x00\xcb\x3f\xf8\x00\x00\x00\x00\x00\x00\x01\xc0\xa2bc\xc3", "\xdc\x00\x02\xd1\xff\x00\xda\x00\x01x",
		"\xdf\x00\x00\x00\x01\xd9\x01k\xcf\x00\x00\x00\x01\x00\x00\x00\x00", "\xca\x3f\xc0\x00\x00\xe0\xd0\x80\xc4\x01x\x91\x90"},
	"struct.unpack": {"\x01\x02\x03\x04\x05\x06\x07\x08abc\x00\xff\xfe\xfd\xfc\xfb\xfa\x00\x00\x80\x3f"},
}

// corruptDecodeScript returns a script that calls a decoder on randomly corrupted input.
func corruptDecodeScript(r *rand.Rand) string {
	readers := []string{"cjson.decode", "cmsgpack.unpack", "struct.unpack"}
	reader := readers[r.IntN(len(readers))]
	samples := validInputs[reader]
	b := []byte(samples[r.IntN(len(samples))])
	for range r.IntN(4) {
		at := r.IntN(len(b) + 1)
		switch r.IntN(4) {
		case 0:
			b = b[:at]
		case 1:
			b = slices.Insert(b, at, byte(r.Uint32()))
		case 2:
			b = slices.Insert(b, at, b[at:min(at+1+r.IntN(4), len(b))]...)
		default:
			if at < len(b) {
				b[at] ^= 1 << r.IntN(8)
			}
		}
	}
	format := ""
	if reader == "struct.unpack" {
		format = literal([]byte(randomFormat(r))) + ", "
	}
	return "return " + reader + "(" + format + literal(b) + ")"
}

// randomFormat returns a random format string for the struct library.
func randomFormat(r *rand.Rand) string {
	var b strings.Builder
	for range r.IntN(6) {
		b.WriteString([]string{"b", "B", "h", "H", "l", "L", "i", "I", "i3", "I5", "c0", "c2", "Bc0", "s", "f", "d", "x", " ", "<", ">", "=", "!", "!4", "i0", "i33", "z"}[r.IntN(26)])
	}
	return b.String()
}

// literal returns b as a Lua string literal.
func literal(b []byte) string {
	var s strings.Builder
	for _, c := range b {
		fmt.Fprintf(&s, "\\%03d", c)
	}
	return `"` + s.String() + `"`
}

// Corrupt JSON, MessagePack and struct input yields the same result or error as in redis-server.
func TestCorruptInputMatchesRedis(t *testing.T) {
	c, err := redis.Dial("tcp", redistest.Start(t))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	s := newSandbox(Limits{})
	for seed := range uint64(10 * *scripts) {
		script := corruptDecodeScript(rand.New(rand.NewPCG(seed, 2)))
		want, err := redis.String(c.Do("EVAL", harness, 0, script))
		if err != nil {
			t.Fatalf("seed %d: %v\n%s", seed, err, script)
		}
		if strings.Contains(want, "[{") {
			continue // the order of table-valued keys depends on their addresses
		}
		if got := evalIn(t, s, script); got != want {
			t.Errorf("seed %d\n%s\n got %.1000s\nwant %.1000s", seed, script, got, want)
		}
	}
}

// Arbitrary input is decoded or rejected. Decoded JSON and MessagePack keep their encoded length across
// a further round trip.
func FuzzReaders(f *testing.F) {
	for _, samples := range validInputs {
		for _, b := range samples {
			f.Add([]byte(b), "<i3Bc0s")
		}
	}
	s := newSandbox(Limits{Memory: 32 << 20, String: 1 << 20})
	read, err := s.Load(`
local bytes, format = ARGV[1], ARGV[2]
pcall(struct.unpack, format, bytes)
for _, lib in pairs({{cjson.decode, cjson.encode}, {cmsgpack.unpack, cmsgpack.pack}}) do
  local ok, v = pcall(lib[1], bytes)
  local written, text = pcall(lib[2], v)
  if ok and written then
    local again = lib[2](lib[1](text))
    if #again ~= #text then return text, again end
  end
end`, "@test", nil)
	if err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, b []byte, format string) {
		argv := s.NewTable(2, 0)
		argv.SetInt(1, Bytes(slices.Clone(b)))
		argv.SetInt(2, String(strings.Clone(format)))
		s.SetGlobal("ARGV", argv.Value())
		differ, err := s.Call(read)
		if err != nil && !errors.Is(err, ErrMemory) {
			t.Errorf("%q: %v", b, err)
		} else if len(differ) > 0 {
			was, _ := differ[0].Str()
			is, _ := differ[1].Str()
			t.Errorf("%q is written as %q, and that as %q", b, was, is)
		}
	})
}

package lua

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/gomodule/redigo/redis"

	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
)

// A scriptGenerator generates random scripts that are deterministic and terminate.
type scriptGenerator struct {
	*rand.Rand
	b      strings.Builder
	locals int
	depth  int
}

func (w *scriptGenerator) pick(choices ...string) string { return choices[w.IntN(len(choices))] }

func (w *scriptGenerator) variable() string {
	if w.locals == 0 {
		return "nil"
	}
	return fmt.Sprint("v", w.IntN(w.locals))
}

func (w *scriptGenerator) expr() string {
	w.depth++
	defer func() { w.depth-- }()
	if w.depth > 4 {
		return w.leaf()
	}
	switch w.IntN(12) {
	case 0, 1:
		return "(" + w.expr() + " " + w.pick("+", "-", "*", "/", "%", "^", "..", "..") + " " + w.expr() + ")"
	case 2:
		return "(" + w.expr() + " " + w.pick("==", "~=", "<", "<=", ">", ">=") + " " + w.expr() + ")"
	case 3:
		return "(" + w.expr() + " " + w.pick("and", "or") + " " + w.expr() + ")"
	case 4:
		return w.pick("not ", "-", "#") + w.expr()
	case 5:
		return "{" + w.expr() + ", " + w.pick("a", "b", "[2]", "["+w.leaf()+" or 1]") + " = " + w.expr() + ", " + w.expr() + "}"
	case 6:
		return "(" + w.expr() + ")" + w.pick(".a", ".b", "[1]", "["+w.expr()+"]")
	case 7:
		return "(function(a, ...) " + w.pick("return a, ...", "return select('#', ...)", "local b = a; a = "+w.leaf()+"; return b, a") + " end)(" + w.expr() + ", " + w.expr() + ")"
	case 8:
		return w.pick("text", "tonumber", "type", "string.len", "string.upper", "string.reverse", "math.floor", "math.abs", "cjson.encode", "cmsgpack.pack", "unpack", "next", "table.concat", "table.getn") + "(" + w.expr() + ")"
	case 9:
		return w.pick("string.rep", "string.sub", "string.find", "string.match", "string.byte", "string.format", "math.max", "math.fmod", "rawget", "rawequal", "bit.band", "bit.lshift", "select") + "(" + w.expr() + ", " + w.pick("1", "2", "-1", w.leaf()) + ")"
	case 10:
		return "({pcall(function() return " + w.expr() + " end)})[" + w.pick("1", "2") + "]"
	}
	return w.leaf()
}

func (w *scriptGenerator) leaf() string {
	return w.pick(w.variable(), w.variable(), w.variable(), "nil", "true", "false", "0", "1", "2", "-1", "3.5", "10",
		"'a'", "'abc'", "'10'", "'%a'", "'%d'", "'%s'", "''", "{}", "{1, 2, 3}", "'0x10'", "1e15", "'a.b'", "(0/0)")
}

func (w *scriptGenerator) block(n int) {
	locals := w.locals
	for range n {
		w.statement()
	}
	w.locals = locals
}

func (w *scriptGenerator) statement() {
	w.depth++
	defer func() { w.depth-- }()
	kind := w.IntN(13)
	if w.depth > 3 {
		kind = w.IntN(4)
	}
	switch kind {
	case 0, 1, 2:
		e := w.expr()
		if w.IntN(4) > 0 {
			e = "try(function() return " + e + " end)"
		}
		fmt.Fprintf(&w.b, "local v%d = %s\n", w.locals, e)
		w.locals++
	case 3:
		if w.locals > 0 {
			fmt.Fprintf(&w.b, "%s = try(function() return %s end)\n", w.variable(), w.expr())
		}
	case 4:
		fmt.Fprintf(&w.b, "if try(function() return %s end) then\n", w.expr())
		w.block(2)
		w.b.WriteString("else\n")
		w.block(1)
		w.b.WriteString("end\n")
	case 5:
		fmt.Fprintf(&w.b, "for i = %s, %s do local v%d = i\n", w.pick("1", "3", "0.5"), w.pick("3", "5"), w.locals)
		w.locals++
		w.block(2)
		w.locals--
		w.b.WriteString("end\n")
	case 6:
		fmt.Fprintf(&w.b, "for k, x in pairs({%s, %s, a = %s}) do local v%d, v%d = k, x\n", w.expr(), w.expr(), w.expr(), w.locals, w.locals+1)
		w.locals += 2
		w.block(2)
		w.locals -= 2
		w.b.WriteString("end\n")
	case 7:
		fmt.Fprintf(&w.b, "local v%d = function(v%d, v%d)\n", w.locals, w.locals+1, w.locals+2)
		w.locals += 3
		w.block(2)
		fmt.Fprintf(&w.b, "return %s end\n", w.expr())
		w.locals -= 2
		fmt.Fprintf(&w.b, "v%d = v%d(%s, %s)\n", w.locals-1, w.locals-1, w.expr(), w.expr())
	case 8:
		fmt.Fprintf(&w.b, "local v%d = {%s}\nv%d[%s] = %s\n", w.locals, w.expr(), w.locals, w.pick("1", "2", "3", "'a'", w.leaf()), w.expr())
		w.locals++
	case 9:
		w.b.WriteString("do\n")
		w.block(3)
		w.b.WriteString("end\n")
	case 10, 11: // retain the coroutine, even if it finishes or fails
		fmt.Fprintf(&w.b, "kept[#kept + 1] = coroutine.create(function(v%d, ...)\n", w.locals)
		w.locals++
		w.statement()
		fmt.Fprintf(&w.b, "local v%d, v%d = coroutine.yield(%s, %s, ...)\n", w.locals, w.locals+1, w.expr(), w.expr())
		w.locals += 2
		w.statement()
		fmt.Fprintf(&w.b, "%s return v%d, %s end)\n", w.pick("", "error(v0)", "local t = nil + 1", "coroutine.yield(...)"), w.locals-1, w.expr())
		w.locals -= 2
		fmt.Fprintf(&w.b, "v%d = {coroutine.resume(kept[#kept], %s, %s, %s)}\n", w.locals-1, w.expr(), w.expr(), w.expr())
	case 12:
		fmt.Fprintf(&w.b, "local v%d = {try(function() return coroutine.resume(kept[%d], %s, %s) end), #kept}\n", w.locals, 1+w.IntN(4), w.expr(), w.expr())
		w.locals++
	}
}

func randomScript(seed uint64) string {
	w := &scriptGenerator{Rand: rand.New(rand.NewPCG(seed, 1))}
	w.b.WriteString(`local log, kept = {}, {}
local function text(v) return type(v) == "number" and tostring(v) or type(v) end
local function try(f)
  local ok, x = pcall(f)
  if ok then return x end
  log[#log + 1] = x
  return #log
end
`)
	for range 8 {
		free := w.locals
		w.b.WriteString("try(function()\n")
		w.statement()
		w.statement()
		fmt.Fprintf(&w.b, "return %s end)\n", w.expr())
		w.locals = free
		w.statement()
	}
	w.b.WriteString("return log, try(function() return " + w.expr() + " end)")
	for i := range w.locals {
		fmt.Fprintf(&w.b, ", v%d", i)
	}
	return w.b.String()
}

// Randomly generated scripts give the same results as in redis-server.
func TestRandomScriptsMatchRedis(t *testing.T) {
	c, err := redis.Dial("tcp", redistest.Start(t))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	s := newSandbox(Limits{}) // shared, to detect state leaking between scripts
	for seed := range uint64(*scripts) {
		script := randomScript(seed)
		want, err := redis.String(c.Do("EVAL", harness, 0, script))
		if err != nil {
			t.Fatalf("seed %d: %v\n%s", seed, err, script)
		}
		if got := evalIn(t, s, script); got != want {
			t.Errorf("seed %d\n%s\n got %.5000s\nwant %.5000s", seed, script, got, want)
		}
	}
}

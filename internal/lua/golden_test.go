package lua

import (
	"flag"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/gomodule/redigo/redis"

	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
)

var (
	record  = flag.Bool("record", false, "record the expected results in testdata from redis-server")
	scripts = flag.Int("scripts", 500, "how many random scripts to compare")
)

// harness runs the script in ARGV[1] and serializes its results, including types, exact bytes and table
// order.
const harness = `
local function show(v, depth)
  local t = type(v)
  if t == "string" then
    return '"' .. v:gsub('[%c"\\\127-\255]', function(c) return ("\\%03d"):format(c:byte()) end) .. '"'
  elseif t == "table" then
    if depth > 5 then return "{...}" end
    local parts = {}
    for k, x in pairs(v) do
      parts[#parts + 1] = (type(k) == "number" and k or "[" .. show(k, depth + 1) .. "]") .. "=" .. show(x, depth + 1)
    end
    return "{" .. table.concat(parts, " ") .. "}"
  elseif t == "function" or t == "thread" then
    return t
  end
  return tostring(v)
end
local function all(...)
  local parts = {}
  for i = 1, select("#", ...) do parts[i] = show(select(i, ...), 0) end
  return table.concat(parts, " ")
end
local f, message = loadstring(ARGV[1], "@s")
if not f then return "refused " .. message end
return all(pcall(f))`

// The testdata files hold scripts (lines prefixed with "> ") and the result of each on redis-server
// 7.0.15. A "# differs: reason" line marks an intentional difference, which -record preserves.
func TestResultsMatchRedis(t *testing.T) {
	var c redis.Conn
	if *record {
		var err error
		if c, err = redis.Dial("tcp", redistest.Start(t)); err != nil {
			t.Fatal(err)
		}
		defer c.Close()
	}
	for _, file := range goldenFiles(t) {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			var out strings.Builder
			var script []string
			ours := false
			for line := range strings.Lines(string(text)) {
				line = strings.TrimSuffix(line, "\n")
				if code, ok := strings.CutPrefix(line, "> "); ok {
					script = append(script, code)
					out.WriteString(line + "\n")
					continue
				}
				ours = ours || strings.HasPrefix(line, "# differs")
				if len(script) == 0 {
					out.WriteString(line + "\n")
					continue
				}
				whole := strings.Join(script, "\n")
				script = nil
				want := line
				if *record && !ours {
					want, err = redis.String(c.Do("EVAL", harness, 0, whole))
					if err != nil {
						t.Fatalf("%s: %v", whole, err)
					}
				}
				out.WriteString(want + "\n")
				ours = false
				if got := eval(t, whole); portable(got) != portable(want) {
					t.Errorf("%s\n got %s\nwant %s", whole, got, want)
				}
			}
			if *record {
				if err := os.WriteFile(file, []byte(out.String()), 0o666); err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}

func goldenFiles(t testing.TB) []string {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatal("no testdata", err)
	}
	return files
}

// eval runs a script through the harness in a new State and returns the result.
func eval(t testing.TB, script string) string { return evalIn(t, newSandbox(Limits{}), script) }

func evalIn(t testing.TB, s *State, script string) string {
	argv := s.NewTable(1, 0)
	argv.SetInt(1, String(script))
	s.SetGlobal("ARGV", argv.Value())
	results, err := run(t, s, harness)
	if err != nil {
		return "error " + err.Error()
	}
	text, _ := results[0].Str()
	return text
}

// newSandbox returns a State with read-only, strict globals, as the server configures them.
func newSandbox(limits Limits) *State {
	s := New(limits)
	meta := s.NewTable(0, 1)
	meta.SetStr("__index", s.Function(func(c Call) int {
		name, _ := c.Arg(2).ToString()
		return c.Errorf("Script attempted to access nonexistent global variable '%s'", name)
	}).Value())
	s.Globals().SetMetatable(meta)
	s.Globals().SetReadOnly(true)
	return s
}

// portable removes from a result what depends on the CPU. The recordings are from amd64, where an invalid
// operation such as 0/0 yields a NaN with the sign bit set. On arm64, it is clear.
func portable(result string) string {
	if runtime.GOARCH == "amd64" {
		return result
	}
	const negativeInMessagePack, positiveInMessagePack = `\203\255\248`, `\203\127\248`
	return strings.NewReplacer("-nan", "nan", "-NAN", "NAN", negativeInMessagePack, positiveInMessagePack).Replace(result)
}

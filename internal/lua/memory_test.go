package lua

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
)

// Walking the heap on every allocation does not change any script's result.
func TestHeapWalkDoesNotAffectResults(t *testing.T) {
	var all []string
	for _, file := range goldenFiles(t) {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		var script []string
		for line := range strings.Lines(string(text)) {
			if code, ok := strings.CutPrefix(line, "> "); ok {
				script = append(script, code)
			} else if len(script) > 0 {
				all = append(all, strings.Join(script, ""))
				script = nil
			}
		}
	}
	for seed := range uint64(*scripts) / 5 {
		all = append(all, randomScript(seed))
	}
	for _, script := range all {
		want := eval(t, script)
		s := newSandbox(Limits{})
		s.memory.always = true
		if got := evalIn(t, s, script); got != want && !strings.Contains(script, "count") && !strings.Contains(want, "0x") {
			t.Errorf("%s\n got %.2000s\nwant %.2000s", script, got, want)
		}
	}
}

// Memory retained by functions registered with SetRoots counts toward the limit, until they release it.
func TestRetainedMemoryIsLimited(t *testing.T) {
	s := New(Limits{Memory: 16 << 20})
	got, err := run(t, s, `local kept = {}
return function() for i = 1, 3 do kept[#kept + 1] = ("x"):rep(1e6) end end, function() kept = {} end`)
	if err != nil {
		t.Fatal(err)
	}
	keep, forget := got[0].Function(), got[1].Function()
	s.SetRoots(slices.Values([]*Function{keep, forget}))
	for range 3 {
		for err = nil; err == nil; _, err = s.Call(keep) {
			s.Settle()
		}
		if n := s.MemoryUsed(); !errors.Is(err, ErrMemory) || n < 10e6 || n > 21e6 {
			t.Errorf("%d bytes are kept, %v", n, err)
		}
		if _, err := s.Call(forget); err != nil {
			t.Error(err)
		}
		if s.Count(); s.MemoryUsed() > 1e6 {
			t.Errorf("%d bytes are left", s.MemoryUsed())
		}
	}
}

// Under a low memory limit, a script either runs out of memory or returns its normal result.
func TestLowMemoryLimit(t *testing.T) {
	var s *State
	for seed := range uint64(*scripts) {
		script := `local all = {} for i = 1, 50 do
	all[i] = coroutine.create(function(a, ...) local t = {a, ...} coroutine.yield(#t, ...) if i % 3 == 0 then error(t) end return ... end)
	coroutine.resume(all[i], i, "x", {})
	if i % 2 == 0 then coroutine.resume(all[i]) end
end ` + randomScript(seed)
		want := eval(t, script)
		if seed%50 == 0 {
			s = newSandbox(Limits{Memory: 100<<10 + int(seed/50%50)<<12})
		}
		if got := evalIn(t, s, script); got != want && !strings.Contains(got, "not enough memory") && !strings.Contains(want, "0x") {
			t.Errorf("%s\n got %.2000s\nwant %.2000s", script, got, want)
		}
	}
}

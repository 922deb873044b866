package simruntime

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// edit replaces text that occurs exactly once in a file of package runtime.
type edit struct{ file, old, new string }

// The edits add no lines and no symbols, so the package's export data stays the same. They keep their state
// in globalRand.seed, which the runtime does not use after startup.
const (
	state  = "*(*uint64)(unsafe.Pointer(&globalRand.seed))"
	active = "globalRand.seed[8]" // 1 while a bubble runs

	splitMix64 = state + " += 0x9e3779b97f4a7c15; z := " + state + "; " +
		"z = (z ^ z>>30) * 0xbf58476d1ce4e5b9; z = (z ^ z>>27) * 0x94d049bb133111eb; return z ^ z>>31"
	// Yielding serves a pending preemption request. schedtick decides when the global run queue is polled.
	begin = state + " = 0; " + active + " = 1; mcall(gosched_m); getg().m.p.ptr().schedtick = 0"
)

func edits() []edit {
	prepend := func(file, function, code string) edit { return edit{file, function, function + code} }
	return []edit{
		// Hash keys, and whatever packages draw during their initialization.
		{"rand.go", "globalRand.state.Init(*seed)", "clear(seed[:]); globalRand.state.Init(*seed)"},
		// Map order, hash/maphash, math/rand and math/rand/v2.
		prepend("rand.go", "func rand() uint64 {", "if getg().bubble != nil {"+splitMix64+"}"),
		// The choice among ready select cases, and the order of simultaneous timers.
		{"select.go", "cheaprandn(uint32(norder + 1))", "uint32(rand() % uint64(norder+1))"},
		{"time.go", "t.rand = cheaprand()", "t.rand = uint32(rand())"},
		// Decisions by real time: preemption, handoff during system calls, and starving mutexes.
		prepend("proc.go", "func retake(now int64) uint32 {", "if "+active+" == 1 { return 0 }"),
		prepend("proc.go", "func entersyscallblock() {",
			"if getg().bubble != nil { fp := getcallerfp(); reentersyscall(sys.GetCallerPC(), sys.GetCallerSP(), fp); return }"),
		prepend("sema.go", "func internal_sync_nanotime() int64 {", "if "+active+" == 1 { return 1 }"),
		// Without garbage collection all memory is fresh, and huge pages save most of the page faults.
		{"mem.go", "sysMapOS(v, n, vmaName)", "sysMapOS(v, n, vmaName); sysHugePageOS(v, n)"},

		prepend("synctest.go", "func synctestRun(f func()) {", begin),
		{"synctest.go", "total := bubble.total", active + " = 0; total := bubble.total"},
	}
}

// writeOverlay writes edited copies of the files in source to dir. It returns the arguments of go build's
// -overlay, and of the compiler's -trimpath that gives the copies their original names.
func writeOverlay(source, dir string) (overlay, trimpath string, err error) {
	texts := map[string]string{}
	for _, e := range edits() {
		if texts[e.file] == "" {
			text, err := os.ReadFile(filepath.Join(source, e.file))
			if err != nil {
				return "", "", err
			}
			texts[e.file] = string(text)
		}
		if n := strings.Count(texts[e.file], e.old); n != 1 {
			return "", "", fmt.Errorf("runtime/%s contains %q %d times; update package simruntime for this Go release", e.file, e.old, n)
		}
		texts[e.file] = strings.Replace(texts[e.file], e.old, e.new, 1)
	}
	replace, original := map[string]string{}, "$GOROOT/src/runtime"
	if buildSetting("-trimpath") == "true" {
		original, trimpath = "runtime", source+"=>runtime;"
	}
	for _, file := range slices.Sorted(maps.Keys(texts)) {
		edited := filepath.Join(dir, file+".txt") // .txt, so that ./... ignores it
		replace[filepath.Join(source, file)] = edited
		trimpath += edited + "=>" + original + "/" + file + ";"
		if err := writeShared(edited, []byte(texts[file])); err != nil {
			return "", "", err
		}
	}
	text, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", "", err
	}
	overlay = filepath.Join(dir, "overlay.json")
	return overlay, strings.TrimSuffix(trimpath, ";"), writeShared(overlay, text)
}

// writeShared replaces a file that concurrent test runs read and write too.
func writeShared(path string, text []byte) error {
	private := fmt.Sprint(path, ".", os.Getpid())
	return errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(private, text, 0o644), os.Rename(private, path))
}

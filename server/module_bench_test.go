package server

import (
	"fmt"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/testsupport/growth"
	"github.com/vedette-ha/vedette/server/config"
)

// BenchmarkModules measures module commands without network I/O, in pipelines of 16 over many keys.
// BenchmarkScripts has the Lua equivalents.
func BenchmarkModules(b *testing.B) {
	for _, bc := range []struct{ module, line string }{
		{"limiter", "LIMITER.HIT key:%012d 1000000000 1000000000"},
		{"delif", "KEY.DELIF key:%012d mine"},
		{"roaring", "ROARING.HAS key:%012d 7"},
	} {
		b.Run(bc.module, func(b *testing.B) {
			const keys, pipeline = 100_000, 16
			c := newDirectSession(b)
			c.srv.cfg.LoadModules = []config.Module{{Path: example(b, bc.module)}}
			if c.srv.code.LoadModules(); c.srv.table.Lookup([]byte(strings.Fields(bc.line)[0])) == nil {
				b.Fatal("the module was not loaded")
			}
			packets := make([][]byte, keys/pipeline)
			for i := range packets {
				for n := range pipeline {
					packets[i] = append(packets[i], request(strings.Fields(fmt.Sprintf(bc.line, i*pipeline+n))...)...)
				}
				c.runIteration(packets[i])
			}
			runtime.LockOSThread()
			defer runtime.UnlockOSThread()
			b.ReportAllocs()
			before := growth.ThreadTime()
			for i := 0; b.Loop(); i++ {
				if i%pipeline == 0 {
					c.runIteration(packets[i/pipeline%len(packets)])
				}
			}
			b.ReportMetric(float64(growth.ThreadTime()-before)/float64(b.N), "cpu-ns/op")
		})
	}
}

// example returns the path of an example module.
func example(t testing.TB, name string) string {
	t.Helper()
	path, err := filepath.Abs("../module/examples/" + name + ".wasm")
	if err != nil {
		t.Fatal(err)
	}
	return path
}

package extensions_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/server/internal/servertest"
)

// library returns a library with one function of the same name, which returns result.
func library(name, result string) string {
	return fmt.Sprintf("#!lua name=%s\nredis.register_function(%[1]q, function() return %q end)", name, result)
}

func TestFunctionRestorePolicies(t *testing.T) {
	for _, tt := range []struct{ policy, reply, a, b string }{
		{"APPEND", "already exists", "current", "current"},
		{"REPLACE", "OK", "dumped", "current"},
		{"FLUSH", "OK", "dumped", "ERR Function not found"},
	} {
		t.Run(tt.policy, func(t *testing.T) {
			n := servertest.Start(t, nil)
			loadLibrary(t, n, library("a", "dumped"))
			dump := n.Do("FUNCTION DUMP")
			loadLibrary(t, n, library("a", "current"))
			loadLibrary(t, n, library("b", "current"))
			if got := n.Do("FUNCTION RESTORE", dump, tt.policy); !strings.HasSuffix(got, tt.reply) {
				t.Errorf("FUNCTION RESTORE = %q, want suffix %q", got, tt.reply)
			}
			n.Want("FCALL a 0", tt.a)
			n.Want("FCALL b 0", tt.b)
		})
	}
}

func TestFunctionListAndStats(t *testing.T) {
	n := servertest.Start(t, nil)
	loadLibrary(t, n, library("a", "x"))
	loadLibrary(t, n, library("b", "x"))
	n.Want("FUNCTION LIST LIBRARYNAME b* WITHCODE",
		"[[library_name b engine LUA functions [[name b description  flags ]] library_code "+library("b", "x")+"]]")
	n.Want("FUNCTION STATS", "[running_script  engines [LUA [libraries_count 2 functions_count 2]]]")
}

func TestFunctionFlushUnregistersCommands(t *testing.T) {
	n := servertest.Start(t, nil)
	before := n.Do("COMMAND COUNT")
	loadLibrary(t, n, counters)
	n.Want("FUNCTION FLUSH", "OK")
	n.Want("COMMAND COUNT", before)
}

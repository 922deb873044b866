package extensions_test

import (
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/server/internal/servertest"
)

func TestScriptCache(t *testing.T) {
	n := servertest.Start(t, nil)
	const source = "return {KEYS, ARGV}"
	sha := n.Do("SCRIPT LOAD", source)
	n.Want("EVALSHA "+sha+" 1 k a b", "[[k] [a b]]")
	n.Want("SCRIPT SHOW "+sha, source)
	n.Want("SCRIPT EXISTS "+sha+" unknown", "[1 0]")
	n.Want("SCRIPT FLUSH ASYNC", "OK")
	n.Want("EVALSHA "+sha+" 0", "NOSCRIPT No matching script. Please use EVAL.")
}

func TestInvalidArguments(t *testing.T) {
	n := servertest.Start(t, nil)
	for _, tt := range []struct{ line, want string }{
		{"EVAL return x", "ERR value is not an integer"},
		{"EVAL return -1", "ERR Number of keys can't be negative"},
		{"EVAL return 2 k", "ERR Number of keys can't be greater"},
		{"EVAL ( 0", "ERR Error compiling script"},
		{"EVALSHA short 0", "NOSCRIPT"},
		{"SCRIPT SHOW unknown", "NOSCRIPT"},
		{"SCRIPT FLUSH LATER", "ERR SCRIPT FLUSH only support"},
		{"SCRIPT DEBUG MAYBE", "ERR Use SCRIPT DEBUG"},
		{"SCRIPT KILL", "NOTBUSY"},
		{"FCALL unknown 0", "ERR Function not found"},
		{"FUNCTION LOAD FORCE code", "ERR Unknown option given: FORCE"},
		{"FUNCTION DELETE unknown", "ERR Library not found"},
		{"FUNCTION FLUSH LATER", "ERR FUNCTION FLUSH only supports"},
		{"FUNCTION LIST LIBRARYNAME", "ERR library name argument"},
		{"FUNCTION LIST WITHCODE WITHCODE", "ERR Unknown argument"},
		{"FUNCTION RESTORE payload MERGE", "ERR Wrong restore policy"},
		{"FUNCTION RESTORE payload", "ERR DUMP payload version or checksum"},
	} {
		if got := n.Do(tt.line); !strings.HasPrefix(got, tt.want) {
			t.Errorf("%s = %q, want prefix %q", tt.line, got, tt.want)
		}
	}
}

// Above maxmemory, a script that declares flags runs only if they allow it.
func TestScriptFlagsAboveMaxmemory(t *testing.T) {
	n := servertest.Start(t, nil)
	n.Want("SET k v", "OK")
	n.Want("CONFIG SET maxmemory 1", "OK")
	for header, want := range map[string]string{
		"": "1", "#!lua": "OOM", "#!lua flags=no-writes": "1", "#!lua flags=allow-oom": "1",
	} {
		if got := n.Do("EVAL", header+"\nreturn 1", 0); !strings.HasPrefix(got, want) {
			t.Errorf("header %q: got %q, want prefix %q", header, got, want)
		}
	}
}

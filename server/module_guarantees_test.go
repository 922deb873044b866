package server

import (
	"os"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/extensions"
)

// A transaction or a script that arrives while a module compiles runs completely.
func TestAtomicityWhileModuleCompiles(t *testing.T) {
	for lines, want := range map[string]string{
		"MULTI;SET a 1;BAD.NOT k;EXEC":                                    "[OK 1]",
		"EVAL redis.call('SET','a',1)return(redis.call('BAD.NOT','k')) 0": "1",
	} {
		// Restore the module as a full sync would, in the same event-loop iteration as the following
		// commands.
		other := startServerWith(t, func(s *Server) {
			restore := s.table.Lookup([]byte("ECHO"))
			echo := restore.Run
			restore.Run = func(ctx *command.Ctx) error {
				s.code.DefineModules([][]byte{ctx.Args[1]}, true)
				return echo(ctx)
			}
		})
		file, _ := os.ReadFile("extensions/testdata/bad.wasm")
		_ = other.c.Send("ECHO", resp.AppendCommandString(nil, "MODULE", "RESTORE", string(file), "bad.wasm"))
		sent := strings.Split(lines, ";")
		for _, line := range sent {
			var args []any
			for w := range strings.FieldsSeq(line) {
				args = append(args, w)
			}
			_ = other.c.Send(args...)
		}
		_ = other.c.Flush(t.Context())
		var last resp.Value
		for range 1 + len(sent) {
			last, _ = other.c.Receive(t.Context())
		}
		if got := flat(last); got != want {
			t.Errorf("%s: %s, want %s", lines, got, want)
		}
	}
}

// A module can be killed after a write, unlike a function.
func TestModuleIsKilledAfterAWrite(t *testing.T) {
	for _, isModule := range []bool{true, false} {
		c := newDirectSession(t)
		host := scriptHost{c.srv}
		c.ctx.Begin(c.srv.table.Lookup([]byte("FCALL")), nil)
		if err := host.Begin(&c.ctx, extensions.Code{IsFunction: true, IsModule: isModule}); err != nil {
			t.Fatal(err)
		}
		host.Call([][]byte{[]byte("SET"), []byte("k"), []byte("v")})
		if err := host.Kill(true); (err == nil) != isModule {
			t.Errorf("module: %v, FUNCTION KILL: %v", isModule, err)
		}
	}
}

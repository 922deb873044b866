package server

import (
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
)

// A panic in a read-only command fails that command, wherever its work runs.
func TestPanicInReadOnlyCommand(t *testing.T) {
	failed := errPanicked.Error()
	for name, run := range map[string]func(*command.Ctx) error{
		"handler": func(ctx *command.Ctx) error { ctx.Out.Array(2); panic("test") },
		"slice": func(ctx *command.Ctx) error {
			steps := 0
			sessionOf(ctx).srv.inSlices(ctx, func(func() bool) bool {
				if steps++; steps == 3 {
					panic("test")
				}
				return false
			}, nil)
			return nil
		},
		"reply": func(ctx *command.Ctx) error {
			steps := 0
			sessionOf(ctx).srv.inSlices(ctx, func(func() bool) bool { steps++; return steps == 3 },
				func() { ctx.Out.Array(2); panic("test") })
			return nil
		},
		"background": func(ctx *command.Ctx) error {
			work := func(out *resp.Writer) { out.Array(2); panic("test") }
			if !ctx.Host.Aside(ctx, work) {
				work(ctx.Out)
			}
			return nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			n := startServerWith(t, func(s *Server) { s.table.Lookup([]byte("STRLEN")).Run = run })
			n.want("STRLEN k", failed)
			n.want("MULTI", "OK")
			for _, line := range []string{"INCR n", "STRLEN k", "INCR n"} {
				n.want(line, "QUEUED")
			}
			if got := n.doFlat("EXEC"); !strings.HasPrefix(got, "[1 ") || !strings.Contains(got, failed) || !strings.HasSuffix(got, " 2]") {
				t.Errorf("EXEC = %s", got)
			}
			n.want("EVAL return(redis.pcall('STRLEN','k').err) 0", failed)
			if got := n.info("contained_faults"); got != "3" {
				t.Errorf("contained_faults = %s, want 3", got)
			}
		})
	}
}

package command

import (
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/replyversion"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
	"github.com/vedette-ha/vedette/server/codec"
	"github.com/vedette-ha/vedette/server/keyspace"
)

// TestRecordedReplies calls the handlers directly and compares their replies with those recorded from
// redis-server. Package server runs the same scripts over connections, including the sections that need
// a server, such as CONFIG and transactions.
func TestRecordedReplies(t *testing.T) {
	for _, name := range []string{"bitmap", "generic", "geo", "hash", "hyperloglog", "list", "set", "sort", "stream", "string", "zset"} {
		t.Run(name, func(t *testing.T) {
			script := redistest.ReadScript(t, "../../integration/e2e/compat/testdata/differential", name)
			replies := replay(t, script)
			if len(replies) == 0 {
				t.Error("no section of the script can run without a server")
			}
			script.Compare(t, replies)
		})
	}
}

// replay runs the script sections that use only this package's commands, and returns the replies by
// line number.
func replay(t *testing.T, script *redistest.Script) map[int]string {
	w := newCommandHarness(t)
	w.ctx.Space = keyspace.New(keyspace.Options{Databases: 16})
	w.ctx.DB = w.ctx.Space.DB(0)
	w.ctx.Opt = &Options{ProtoMaxBulkLen: 512 << 20, HLLSparseMaxBytes: 3000, RDBCompression: true, SharedIntegers: true, ReplyVersion: replyversion.Redis70,
		Limits: codec.Limits{HashMaxEntries: 512, HashMaxValue: 64, ListMaxSize: -2, SetMaxIntset: 512, SetMaxEntries: 128, SetMaxValue: 64,
			ZSetMaxEntries: 128, ZSetMaxValue: 64, StreamNodeMaxBytes: 4096, StreamNodeEntries: 100}}
	replies := make(map[int]string)
	lines := append(script.Lines, redistest.Line{})
	for begin := 0; begin < len(lines); {
		end, runs := begin, true
		for ; lines[end].Args != nil; end++ {
			runs = runs && w.hasCommand(lines[end].Args[0])
		}
		if runs {
			w.ctx.Space.FlushAll(false)
			for _, l := range lines[begin:end] {
				replies[l.Number] = w.dispatch(l.Args)
			}
		}
		begin = end + 1
	}
	return replies
}

// hasCommand reports whether the harness implements the named command.
func (w *commandHarness) hasCommand(name string) bool {
	cmd := w.table.Lookup([]byte(name))
	return cmd != nil && (cmd.Run != nil || cmd.IsContainer())
}

// dispatch runs a command and returns its RESP reply, emulating the server's arity and unknown
// subcommand errors.
func (w *commandHarness) dispatch(words []string) string {
	args := make([][]byte, len(words))
	for i, word := range words {
		args[i] = []byte(word)
	}
	cmd := w.table.Lookup(args[0])
	if cmd.IsContainer() && len(args) > 1 {
		cmd = cmd.Sub(args[1])
	}
	if cmd == nil {
		return "-" + resp.UnknownSubcommand(strings.ToUpper(words[0]), args[1]).Error() + "\r\n"
	}
	if cmd.Run == nil || !cmd.ArityOK(len(args)) {
		return "-" + resp.BadArity(cmd.Full).Error() + "\r\n"
	}
	reply := w.do(args...)
	if reply[0] == '-' && !strings.HasSuffix(reply, "\r\n") {
		reply += "\r\n"
	}
	return reply
}

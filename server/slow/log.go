package slow

import (
	"fmt"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/config"
)

// How much of one slow command is kept.
const (
	maxArgs = 32
	maxArg  = 128 // bytes
)

// Log keeps the commands that took long, for SLOWLOG.
type Log struct {
	cfg *config.Config
	entries
	requests, replies entries // see AddSizes
}

// entries is one bounded log.
type entries struct {
	all    []Entry // newest last
	nextID int64
}

// Entry is a command of a Log.
type Entry struct {
	At         int64 // Unix s
	Took       time.Duration
	Args       [][]byte // copied, and cut to a bounded size
	Addr, Name string   // of the client
	id         int64
	value      int64 // microseconds or bytes
}

// NewLog returns an empty Log. The configuration may change later.
func NewLog(cfg *config.Config) *Log { return &Log{cfg: cfg} }

// Wants reports whether a command took long enough.
func (l *Log) Wants(cmd *command.Command, took time.Duration) bool {
	limit := l.cfg.SlowlogLogSlowerThan
	return limit >= 0 && took >= time.Duration(limit)*time.Microsecond && !cmd.Has(command.SkipSlowlog)
}

// Add notes a command.
func (l *Log) Add(e Entry) { l.add(e, e.Took.Microseconds(), l.cfg.SlowlogMaxLen) }

func (l *entries) add(e Entry, value, maxLen int64) {
	e.id, e.value = l.nextID, value
	l.nextID++
	if maxLen > 0 {
		e.Args = clipArgs(e.Args)
		l.all = append(l.all, e)
	}
	l.trim(int(maxLen))
}

// trim keeps the newest n.
func (l *entries) trim(n int) {
	if extra := len(l.all) - n; extra > 0 {
		l.all = append(l.all[:0], l.all[extra:]...)
	}
}

func clipArgs(args [][]byte) [][]byte {
	n := min(len(args), maxArgs)
	kept := make([][]byte, n)
	for i := range n {
		switch {
		case i == n-1 && n < len(args):
			kept[i] = fmt.Appendf(nil, "... (%d more arguments)", len(args)-n+1)
		default:
			kept[i] = []byte(resp.Shorten(args[i], maxArg))
		}
	}
	return kept
}

// Commands: https://redis.io/docs/latest/commands/?group=server&name=slowlog
func (l *Log) Commands() []command.Row {
	return append(l.commandLogCommands(), []command.Row{
		{Name: "SLOWLOG GET", Run: func(ctx *command.Ctx) error {
			if len(ctx.Args) > 3 {
				return resp.BadSubcommand("SLOWLOG", ctx.Args[1])
			}
			return l.cmdGet(ctx)
		}},
		{Name: "SLOWLOG LEN", Run: l.cmdLen},
		{Name: "SLOWLOG RESET", Run: l.cmdReset},
		{Name: "SLOWLOG HELP", Run: cmdLogHelp},
	}...)
}

func (l *entries) cmdLen(ctx *command.Ctx) error {
	ctx.Out.Int(int64(len(l.all)))
	return nil
}

func (l *entries) cmdReset(ctx *command.Ctx) error {
	l.all = nil
	ctx.Out.Status("OK")
	return nil
}

// SLOWLOG GET [count], and COMMANDLOG GET count type
func (l *entries) cmdGet(ctx *command.Ctx) error {
	n := 10
	if len(ctx.Args) > 2 {
		v, ok := resp.ParseInt(ctx.Args[2])
		if !ok || v < -1 {
			return resp.Errorf("ERR count should be greater than or equal to -1")
		}
		n = int(v)
	}
	all := l.all
	if n < 0 || n > len(all) {
		n = len(all)
	}
	ctx.Out.Array(n)
	for i := range n {
		all[len(all)-1-i].write(ctx.Out)
	}
	return nil
}

func (e *Entry) write(o *resp.Writer) {
	o.Array(6)
	o.Int(e.id)
	o.Int(e.At)
	o.Int(e.value)
	o.Array(len(e.Args))
	for _, a := range e.Args {
		o.Bulk(a)
	}
	o.BulkString(e.Addr)
	o.BulkString(e.Name)
}

// SLOWLOG HELP
func cmdLogHelp(ctx *command.Ctx) error {
	ctx.Help(
		"GET [<count>]",
		"    Show the newest <count> slow commands: 10 unless told, -1 for all. Each has",
		"    an id, its Unix time, the microseconds it took, its words, the address of the",
		"    client and the client's name.",
		"LEN",
		"    Count the slow commands that are kept.",
		"RESET",
		"    Forget all slow commands.",
	)
	return nil
}

package slow

import (
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
)

// COMMANDLOG extends SLOWLOG with logs of large requests and large replies.

// WantsSizes reports whether a request or its reply is large enough for AddSizes.
func (l *Log) WantsSizes(cmd *command.Command, request, reply int64) bool {
	return (exceeds(request, l.cfg.CommandlogRequestBytes) || exceeds(reply, l.cfg.CommandlogReplyBytes)) &&
		!cmd.Has(command.SkipSlowlog)
}

func exceeds(size, limit int64) bool { return limit >= 0 && size >= limit }

// AddSizes logs a command whose request or reply size reaches its threshold.
func (l *Log) AddSizes(e Entry, request, reply int64) {
	if exceeds(request, l.cfg.CommandlogRequestBytes) {
		l.requests.add(e, request, l.cfg.CommandlogRequestMaxLen)
	}
	if exceeds(reply, l.cfg.CommandlogReplyBytes) {
		l.replies.add(e, reply, l.cfg.CommandlogReplyMaxLen)
	}
}

func (l *Log) commandLogCommands() []command.Row {
	// The last argument names the log.
	onLog := func(run func(*entries, *command.Ctx) error) func(*command.Ctx) error {
		return func(ctx *command.Ctx) error {
			switch name := ctx.Args[len(ctx.Args)-1]; {
			case resp.Is(name, "SLOW"):
				return run(&l.entries, ctx)
			case resp.Is(name, "LARGE-REQUEST"):
				return run(&l.requests, ctx)
			case resp.Is(name, "LARGE-REPLY"):
				return run(&l.replies, ctx)
			}
			return resp.Errorf("ERR type should be one of the following: slow, large-request, large-reply")
		}
	}
	return []command.Row{
		{Name: "COMMANDLOG GET", Run: onLog((*entries).cmdGet)},
		{Name: "COMMANDLOG LEN", Run: onLog((*entries).cmdLen)},
		{Name: "COMMANDLOG RESET", Run: onLog((*entries).cmdReset)},
		{Name: "COMMANDLOG HELP", Run: func(ctx *command.Ctx) error {
			ctx.Help(
				"GET <count> <type>",
				"    Return the newest <count> entries of a log, or all for -1. <type> is slow,",
				"    large-request or large-reply. The last two report bytes, not microseconds.",
				"LEN <type>",
				"    Return the number of entries in a log.",
				"RESET <type>",
				"    Empty a log.",
			)
			return nil
		}},
	}
}

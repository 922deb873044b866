package server

import (
	"fmt"
	"math/bits"
	"strings"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/conf"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/debugging"
	"github.com/vedette-ha/vedette/server/replies"
)

// switches are what DEBUG has switched.
type switches struct {
	cronPaused        bool
	fixedReplyBuffers bool
	replyPeakPeriod   int64 // ms; negative: for ever
	skipChecksums     bool
	anyInScripts      bool // scripts may call commands that are not for them
}

// debugOn reads an on or off as DEBUG does: what is no number is 0.
func debugOn(arg []byte) bool {
	n, ok := resp.ParseInt(arg)
	return ok && n != 0
}

// debugSwitch is a subcommand that takes 0 or 1.
func debugSwitch(set func(on bool)) func(*command.Ctx) error {
	return func(ctx *command.Ctx) error {
		if len(ctx.Args) != 3 {
			return debugging.Unknown(ctx)
		}
		set(debugOn(ctx.Args[2]))
		ctx.Out.Status("OK")
		return nil
	}
}

// debugSwitches are the subcommands that take 0 or 1. Tables grow in place: the last one has
// nothing to switch.
func (s *Server) debugSwitches() []command.Row {
	return []command.Row{
		{Name: "SET-ACTIVE-EXPIRE", Run: debugSwitch(func(on bool) { s.activeExpire = on })},
		{Name: "PAUSE-CRON", Run: debugSwitch(func(on bool) { s.debug.cronPaused = on })},
		{Name: "SET-SKIP-CHECKSUM-VALIDATION", Run: debugSwitch(func(on bool) {
			s.debug.skipChecksums = on
			s.applyConfig()
		})},
		{Name: "SET-DISABLE-DENY-SCRIPTS", Run: debugSwitch(func(on bool) { s.debug.anyInScripts = on })},
		{Name: "DICT-RESIZING", Run: debugSwitch(func(bool) {})},
	}
}

// The sizes, as powers of two, of the sessions that share a line of DEBUG
// CLIENT-EVICTION.
const (
	evictionBucketMin = 15
	evictionBuckets   = 19
)

// DEBUG CLIENT-EVICTION
func (s *Server) cmdDebugClientEviction(ctx *command.Ctx) error {
	if len(ctx.Args) != 2 {
		return debugging.Unknown(ctx)
	}
	if s.cfg.MaxMemoryClients == 0 {
		return resp.Errorf("ERR maxmemory-clients is disabled.")
	}
	var bytes, count [evictionBuckets]int
	s.eachSession(func(x *session) {
		if x.evictable() {
			i := min(max(bits.Len(uint(x.counted))-evictionBucketMin, 0), evictionBuckets-1)
			bytes[i] += x.counted
			count[i]++
		}
	})
	var b []byte
	for i := range evictionBuckets {
		from, to := 0, fmt.Sprintf("- %10d", 1<<(evictionBucketMin+i)-1)
		if i > 0 {
			from = 1 << (evictionBucketMin + i - 1)
		}
		if i == evictionBuckets-1 {
			to = "+           "
		}
		sep := " "
		if i == evictionBuckets-1 {
			sep = ""
		}
		b = fmt.Appendf(b, "bucket %10d%s%s: tot-mem: %10d, clients: %d\n", from, sep, to, bytes[i], count[i])
	}
	ctx.Out.Verbatim("txt", string(b))
	return nil
}

// DEBUG REPLYBUFFER PEAK-RESET-TIME NEVER | RESET | milliseconds
// DEBUG REPLYBUFFER RESIZING 0 | 1
func (s *Server) cmdDebugReplyBuffer(ctx *command.Ctx) error {
	if len(ctx.Args) != 4 {
		return debugging.Unknown(ctx)
	}
	value := ctx.Args[3]
	switch strings.ToUpper(string(ctx.Args[2])) {
	case "PEAK-RESET-TIME":
		switch n, ok := resp.ParseInt(value); {
		case resp.Is(value, "NEVER"):
			s.debug.replyPeakPeriod = -1
		case resp.Is(value, "RESET"):
			s.debug.replyPeakPeriod = replies.PeakPeriod
		case ok:
			s.debug.replyPeakPeriod = n
		default:
			return resp.ErrNotInteger
		}
	case "RESIZING":
		s.debug.fixedReplyBuffers = !debugOn(value)
	default:
		return debugging.Unknown(ctx)
	}
	ctx.Out.Status("OK")
	return nil
}

// plainThresholdMax keeps elements well below what the length of a listpack can say.
const plainThresholdMax = 1<<32 - 1<<20

// DEBUG QUICKLIST-PACKED-THRESHOLD size
func (s *Server) cmdDebugPlainThreshold(ctx *command.Ctx) error {
	if len(ctx.Args) != 3 {
		return debugging.Unknown(ctx)
	}
	n, err := conf.ParseMemory(string(ctx.Args[2]))
	if err != nil || n > plainThresholdMax {
		return resp.Errorf("ERR argument must be a memory value bigger than 1 and smaller than 4gb")
	}
	s.listLarge = int(n)
	s.opt.ListLarge = s.listLarge
	ctx.Out.Status("OK")
	return nil
}

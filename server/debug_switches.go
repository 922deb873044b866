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

// debugFlags holds the settings changed by DEBUG subcommands.
type debugFlags struct {
	cronPaused        bool
	fixedReplyBuffers bool
	replyPeakPeriod   int64 // ms; negative means the peak is never reset
	skipChecksums     bool
	allowNoScript     bool // scripts may call some noscript commands
}

// debugOn parses a DEBUG boolean. Non-numeric input counts as 0.
func debugOn(arg []byte) bool {
	n, ok := resp.ParseInt(arg)
	return ok && n != 0
}

// debugSwitch returns the handler for a subcommand that takes 0 or 1.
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

// debugSwitches returns the subcommands that take 0 or 1. DICT-RESIZING is a no-op because hash tables
// grow in place.
func (s *Server) debugSwitches() []command.Row {
	return []command.Row{
		{Name: "SET-ACTIVE-EXPIRE", Run: debugSwitch(func(on bool) { s.activeExpire = on })},
		{Name: "PAUSE-CRON", Run: debugSwitch(func(on bool) { s.debug.cronPaused = on })},
		{Name: "SET-SKIP-CHECKSUM-VALIDATION", Run: debugSwitch(func(on bool) {
			s.debug.skipChecksums = on
			s.applyConfig()
		})},
		{Name: "SET-DISABLE-DENY-SCRIPTS", Run: debugSwitch(func(on bool) { s.debug.allowNoScript = on })},
		{Name: "DICT-RESIZING", Run: debugSwitch(func(bool) {})},
	}
}

// Client eviction groups sessions into power-of-two size buckets. The first bucket holds sizes below
// 1<<evictionBucketMin bytes.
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

// plainThresholdMax keeps elements well below the limit of a listpack's 32-bit length field.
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

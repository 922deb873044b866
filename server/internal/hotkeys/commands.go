package hotkeys

import (
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/slot"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/process"
)

// Commands returns the subcommands of HOTKEYS.
func (t *Tracker) Commands() []command.Row {
	return []command.Row{
		{Name: "HOTKEYS START", Run: t.cmdStart},
		{Name: "HOTKEYS STOP", Run: t.cmdStop},
		{Name: "HOTKEYS GET", Run: t.cmdGet},
		{Name: "HOTKEYS RESET", Run: t.cmdReset},
		{Name: "HOTKEYS HELP", Run: cmdHelp},
	}
}

// options are the arguments of HOTKEYS START.
type options struct {
	byCPU, byBytes         counters // nil if the metric is not tracked
	count, seconds, sample int64
	slots                  *[slot.Count]bool // nil selects all slots
}

func parseIntInRange(name string, arg []byte, low, high int64) (int64, error) {
	n, ok := resp.ParseInt(arg)
	if !ok || n < low || n > high {
		return 0, resp.Errorf("ERR %s must be between %d and %d", name, low, high)
	}
	return n, nil
}

// parse parses the first option in args and returns the remaining arguments.
func (o *options) parse(args [][]byte) (rest [][]byte, err error) {
	if len(args) < 2 {
		return nil, resp.ErrSyntax
	}
	switch name := strings.ToUpper(string(args[0])); name {
	case "COUNT":
		o.count, err = parseIntInRange(name, args[1], 1, 64)
	case "DURATION":
		o.seconds, err = parseIntInRange(name, args[1], 1, 1000000)
	case "SAMPLE":
		o.sample, err = parseIntInRange(name, args[1], 1, 1<<31-1)
	case "METRICS", "SLOTS":
		n, ok := resp.ParseInt(args[1])
		if !ok || n < 1 || n > int64(len(args)-2) {
			return nil, resp.Errorf("ERR %s count does not match the number of arguments", name)
		}
		if name == "SLOTS" {
			return args[2+n:], o.parseSlots(args[2 : 2+n])
		}
		return args[2+n:], o.parseMetrics(args[2 : 2+n])
	default:
		err = resp.ErrSyntax
	}
	return args[2:], err
}

func (o *options) parseMetrics(names [][]byte) error {
	for _, name := range names {
		switch {
		case resp.Is(name, "CPU") && o.byCPU == nil:
			o.byCPU = counters{}
		case resp.Is(name, "NET") && o.byBytes == nil:
			o.byBytes = counters{}
		default:
			return resp.Errorf("ERR METRICS must be CPU, NET or both")
		}
	}
	return nil
}

func (o *options) parseSlots(args [][]byte) error {
	o.slots = new([slot.Count]bool)
	for _, arg := range args {
		n, err := parseIntInRange("slot", arg, 0, slot.Count-1)
		if err != nil {
			return err
		}
		o.slots[n] = true
	}
	return nil
}

// HOTKEYS START METRICS count [CPU] [NET] [COUNT k] [DURATION seconds] [SAMPLE ratio]
// [SLOTS count slot [slot ...]]
func (t *Tracker) cmdStart(ctx *command.Ctx) (err error) {
	if t.Expire(ctx.Now); t.Active() {
		return resp.Errorf("ERR hotkey tracking session already in progress")
	}
	o := options{count: 10, sample: 1}
	for args := ctx.Args[2:]; len(args) > 0 && err == nil; {
		args, err = o.parse(args)
	}
	switch {
	case err != nil:
		return err
	case o.byCPU == nil && o.byBytes == nil:
		return resp.Errorf("ERR METRICS parameter is required")
	case o.slots != nil && !ctx.Opt.Cluster:
		return resp.Errorf("ERR SLOTS parameter cannot be used in non-cluster mode")
	}
	t.s = &session{options: o, began: ctx.Now, usage: process.Own()}
	ctx.Out.Status("OK")
	return nil
}

// HOTKEYS STOP
func (t *Tracker) cmdStop(ctx *command.Ctx) error {
	if t.Expire(ctx.Now); !t.Active() {
		ctx.Out.Null()
		return nil
	}
	t.stop(ctx.Now)
	ctx.Out.Status("OK")
	return nil
}

// HOTKEYS RESET
func (t *Tracker) cmdReset(ctx *command.Ctx) error {
	if t.Expire(ctx.Now); t.Active() {
		return resp.Errorf("ERR hotkey tracking session in progress, stop tracking first")
	}
	t.s = nil
	ctx.Out.Status("OK")
	return nil
}

// HOTKEYS GET
func (t *Tracker) cmdGet(ctx *command.Ctx) error {
	if t.Expire(ctx.Now); t.s == nil {
		ctx.Out.Null()
		return nil
	}
	s, active := *t.s, int64(0)
	if t.Active() {
		(&Tracker{&s}).stop(ctx.Now)
		active = 1
	}
	r := report{Writer: resp.Writer{RESP3: ctx.Out.RESP3}}
	r.number(true, "tracking-active", active)
	r.number(true, "sample-ratio", s.sample)
	r.slots(s.slots)
	selects, cpu, net := s.slots != nil, s.byCPU != nil, s.byBytes != nil
	r.number(selects && s.sample > 1, "sampled-commands-selected-slots-us", s.sampled.cpu.Microseconds())
	r.number(selects, "all-commands-selected-slots-us", s.selected.cpu.Microseconds())
	r.number(true, "all-commands-all-slots-us", s.all.cpu.Microseconds())
	r.number(selects && s.sample > 1, "net-bytes-sampled-commands-selected-slots", s.sampled.bytes)
	r.number(selects, "net-bytes-all-commands-selected-slots", s.selected.bytes)
	r.number(true, "net-bytes-all-commands-all-slots", s.all.bytes)
	r.number(true, "collection-start-time-unix-ms", s.began)
	r.number(true, "collection-duration-ms", s.ended-s.began)
	r.number(cpu, "total-cpu-time-user-ms", s.usage.User.Milliseconds())
	r.number(cpu, "total-cpu-time-sys-ms", s.usage.System.Milliseconds())
	r.number(net, "total-net-bytes", s.all.bytes)
	r.top("by-cpu-time-us", s.byCPU, s.count, int64(time.Microsecond))
	r.top("by-net-bytes", s.byBytes, s.count, 1)
	ctx.Out.Array(1)
	ctx.Out.Map(r.fields)
	ctx.Out.Raw(r.Buf)
	return nil
}

// report buffers the entries of a map reply and counts them for its header.
type report struct {
	resp.Writer
	fields int
}

func (r *report) field(name string) {
	r.fields++
	r.BulkString(name)
}

func (r *report) number(shown bool, name string, n int64) {
	if shown {
		r.field(name)
		r.Int(n)
	}
}

// slots writes ranges as [first, last], and single slots as [slot].
func (r *report) slots(selected *[slot.Count]bool) {
	var ranges [][2]int64
	for i := range int64(slot.Count) {
		switch last := len(ranges) - 1; {
		case selected != nil && !selected[i]:
		case last >= 0 && ranges[last][1] == i-1:
			ranges[last][1] = i
		default:
			ranges = append(ranges, [2]int64{i, i})
		}
	}
	r.field("selected-slots")
	r.Array(len(ranges))
	for _, ends := range ranges {
		n := min(ends[1]-ends[0]+1, 2)
		r.Array(int(n))
		for _, end := range ends[:n] {
			r.Int(end)
		}
	}
}

func (r *report) top(name string, m counters, count, unit int64) {
	if m == nil {
		return
	}
	keys := m.ranked()[:min(int(count), len(m))]
	r.field(name)
	r.Array(2 * len(keys))
	for _, key := range keys {
		r.BulkString(key)
		r.Int(m[key] / unit)
	}
}

// HOTKEYS HELP
func cmdHelp(ctx *command.Ctx) error {
	ctx.Help(
		"START METRICS <count> [CPU] [NET] [COUNT <k>] [DURATION <seconds>] [SAMPLE <ratio>] [SLOTS <count> <slot> ...]",
		"    Start tracking the <k> keys with the most CPU time or network bytes.",
		"STOP",
		"    Stop tracking, and keep the results.",
		"GET",
		"    Return the results.",
		"RESET",
		"    Discard the results of a stopped session.",
	)
	return nil
}

package slow

import (
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/config"
)

// runCommand executes a command line and returns the raw reply or the error text.
func runCommand(t *testing.T, rows []command.Row, line string) string {
	t.Helper()
	args := strings.Fields(line)
	for _, row := range rows {
		if row.Name != strings.Join(args[:2], " ") {
			continue
		}
		ctx := &command.Ctx{Out: new(resp.Writer), Now: 100_000}
		for _, a := range args {
			ctx.Args = append(ctx.Args, []byte(a))
		}
		if err := row.Run(ctx); err != nil {
			return err.Error()
		}
		return string(ctx.Out.Buf)
	}
	t.Fatalf("there is no %s", line)
	return ""
}

// The slow log keeps the newest entries, truncates long arguments, and does not reuse IDs.
func TestLog(t *testing.T) {
	cfg := config.New()
	cfg.SlowlogLogSlowerThan, cfg.SlowlogMaxLen = 1000, 2
	l := NewLog(cfg)
	get := new(command.Command)
	if l.Wants(get, 999*time.Microsecond) || !l.Wants(get, time.Millisecond) {
		t.Error("slowlog-log-slower-than 1000 is not a millisecond")
	}
	for _, word := range []string{"a", "b", strings.Repeat("c", 200)} {
		l.Add(Entry{At: 5, Took: time.Millisecond, Args: [][]byte{[]byte("GET"), []byte(word)}, Addr: "x:1", Name: "me"})
	}
	got := runCommand(t, l.Commands(), "SLOWLOG GET")
	if !strings.HasPrefix(got, "*2\r\n*6\r\n:2\r\n:5\r\n:1000\r\n*2\r\n$3\r\nGET\r\n") || !strings.Contains(got, "(72 more bytes)") || !strings.Contains(got, "$1\r\nb\r\n$3\r\nx:1\r\n$2\r\nme\r\n") {
		t.Errorf("SLOWLOG GET: %q", got)
	}
	cfg.SlowlogMaxLen = 0
	l.Add(Entry{})
	if got := runCommand(t, l.Commands(), "SLOWLOG LEN"); got != ":0\r\n" {
		t.Errorf("with slowlog-max-len 0 there are %q", got)
	}
}

// The monitor keeps the highest latency per second, for the last 160 samples.
func TestMonitor(t *testing.T) {
	cfg := config.New()
	m := NewMonitor(cfg, nil)
	if m.Wants(time.Hour) {
		t.Error("events are recorded although the monitor is disabled")
	}
	if cfg.LatencyMonitorThreshold = 10; m.Wants(9*time.Millisecond) || !m.Wants(10*time.Millisecond) {
		t.Error("latency-monitor-threshold 10 is not 10 ms")
	}
	for second := range int64(200) {
		m.Add("expire-cycle", second*1000, 12*time.Millisecond)
		m.Add("expire-cycle", second*1000+500, 11*time.Millisecond)
	}
	if got := runCommand(t, m.Commands(), "LATENCY LATEST"); got != "*1\r\n*4\r\n$12\r\nexpire-cycle\r\n:199\r\n:12\r\n:12\r\n" {
		t.Errorf("LATENCY LATEST: %q", got)
	}
	if got := runCommand(t, m.Commands(), "LATENCY HISTORY expire-cycle"); !strings.HasPrefix(got, "*160\r\n*2\r\n:40\r\n:12\r\n") {
		t.Errorf("LATENCY HISTORY: %.40q", got)
	}
}

// A graph has a column for each second, with its age below.
func TestGraph(t *testing.T) {
	m := NewMonitor(config.New(), nil)
	for i, ms := range []time.Duration{10, 40, 25} {
		m.Add("command", int64(41+i)*1000, ms*time.Millisecond)
	}
	const want = `command - high 40 ms, low 10 ms (all time high 40 ms)
--------------------------------------------------------------------------------
 # 
 # 
 ##
_##

555
987
sss
`
	if got := runCommand(t, m.Commands(), "LATENCY GRAPH command"); !strings.Contains(got, want) {
		t.Errorf("%s\nwant\n%s", got, want)
	}
}

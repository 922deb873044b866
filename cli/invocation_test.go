package cli

import (
	"slices"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/cli/internal/daemon"
	"github.com/vedette-ha/vedette/internal/text/conf"
)

func TestParseInvocation(t *testing.T) {
	tests := []struct {
		args []string
		want daemon.Invocation
	}{
		{nil, daemon.Invocation{}},
		{[]string{"redis.conf"}, daemon.Invocation{File: "redis.conf"}},
		{[]string{"redis.conf", "--port", "1"}, daemon.Invocation{File: "redis.conf", Options: `port "1"`}},
		{[]string{"--port", "1", "--hz", "2"}, daemon.Invocation{Options: "port \"1\"\nhz \"2\""}},
		{[]string{"--save", "900", "1", "300", "10"}, daemon.Invocation{Options: `save "900" "1" "300" "10"`}},
		{[]string{"--save 900 1"}, daemon.Invocation{Options: `save 900 1`}},
		{[]string{"--save", ""}, daemon.Invocation{Options: `save ""`}},
		{[]string{"--save"}, daemon.Invocation{Options: `save ""`}},
		{[]string{"--save", "--port", "1"}, daemon.Invocation{Options: "save \"\"\nport \"1\""}},
		{[]string{"--requirepass", "--x", "--port", "1"}, daemon.Invocation{Options: "requirepass \"--x\"\nport \"1\""}},
		{[]string{"--appendonly", "yes", "--"}, daemon.Invocation{Options: "appendonly \"yes\"\n"}},
		{[]string{"--", "port", "1"}, daemon.Invocation{Options: ` "port" "1"`}},
		{[]string{"s.conf", "--sentinel"}, daemon.Invocation{File: "s.conf"}},
		{[]string{"s.conf", "--sentinel", "--port", "1"}, daemon.Invocation{File: "s.conf", Options: `port "1"`}},
		{[]string{"-"}, daemon.Invocation{Stdin: true}},
		{[]string{"-", "--port", "1"}, daemon.Invocation{Stdin: true, Options: `port "1"`}},
		{[]string{"--port", "1", "-"}, daemon.Invocation{Stdin: true, Options: `port "1"`}},
		{[]string{"f", "-"}, daemon.Invocation{File: "f", Stdin: true}},
		{[]string{"f", "-", "--port", "1"}, daemon.Invocation{File: "f", Options: " \"-\"\nport \"1\""}},
		{[]string{"-x"}, daemon.Invocation{Options: ` "-x"`}},
	}
	for _, tt := range tests {
		got := parseInvocation(tt.args)
		got.Options, tt.want.Options = trimLines(got.Options), trimLines(tt.want.Options)
		if got != tt.want {
			t.Errorf("%q\n got %+v\nwant %+v", tt.args, got, tt.want)
		}
	}
}

// trimLines strips insignificant whitespace from both ends of each line.
func trimLines(s string) string {
	lines := strings.Split(s, "\n")
	for i := range lines {
		lines[i] = strings.TrimSpace(lines[i])
	}
	return strings.Join(lines, "\n")
}

func TestParseRedisStyle(t *testing.T) {
	subcommands := []string{"server", "ping"}
	tests := []struct {
		args     string
		ok       bool
		sentinel bool
	}{
		{"vedette", false, false},
		{"vedette server --port 1", false, false},
		{"vedette ping", false, false},
		{"vedette --help", false, false},
		{"vedette -v", false, false},
		{"vedette sevrer", false, false},
		{"vedette --port 1", true, false},
		{"vedette -", true, false},
		{"vedette nosuch.conf", true, false},
		{"vedette /etc/redis/sentinel.conf --sentinel", true, true},
		{"vedette invocation_test.go", true, false},
		{"redis-server", true, false},
		{"/usr/bin/redis-server server", true, false},
		{"redis-server s.conf --sentinel --port 1", true, true},
		{"/usr/bin/redis-sentinel s.conf", true, true},
		{"/usr/bin/valkey-sentinel s.conf", true, true},
		{"vedette redis-sentinel s.conf", true, true},
		{"vedette /usr/local/bin/redis-server s.conf", true, false},
		{"vedette valkey-server --port 1", true, false},
	}
	for _, tt := range tests {
		inv, ok := parseRedisStyle(shiftProgramName(strings.Fields(tt.args)), subcommands)
		if ok != tt.ok || ok && ((inv.Role == daemon.Sentinel) != tt.sentinel || !inv.AsRedis) {
			t.Errorf("%s: %+v, %v", tt.args, inv, ok)
		}
	}
}

func TestDirectivesOfAnInvocation(t *testing.T) {
	inv := parseInvocation([]string{"--port", "1", "-"})
	ds, err := inv.Directives(strings.NewReader("# c\nhz 5\nport 2\n"))
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, d := range ds {
		got = append(got, d.Pos.String()+" "+d.Name+" "+d.Args[0])
	}
	want := []string{"standard input:2 hz 5", "standard input:3 port 2", "the command line:1 port 1"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// Any directive value on the command line survives quoting and parsing unchanged.
func FuzzOptionValue(f *testing.F) {
	for _, s := range []string{"", "a b", "--x", "-", "\"'\\\n\x00", "ü"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, val string) {
		inv := parseInvocation([]string{"--requirepass", val, "--port", "1"})
		ds, err := inv.Directives(nil)
		if err != nil || len(ds) != 2 || !slices.Equal(ds[0].Args, []string{val}) ||
			ds[1].Name != "port" {
			t.Fatalf("%q became %+v, %v", val, ds, err)
		}
		// Arbitrary arguments must not cause a panic.
		_, _ = conf.Parse("", parseInvocation([]string{val, "--" + val, val}).Options)
	})
}

package compat

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/testsupport/skip"
)

// redis-cli's modes work as they do with Redis.
func TestRedisCLI(t *testing.T) {
	harness.Parallel(t)
	harness.Need(t, "redis-cli")
	p := harness.StartVedette(t)
	var pipe strings.Builder
	for i := range 2000 {
		fmt.Fprintf(&pipe, "SET key:%d \"%s\"\r\n", i, strings.Repeat("v", i%50))
	}
	for _, tc := range []struct {
		name, stdin string
		args        []string
		want        []string
	}{
		{"pipe", pipe.String(), []string{"--pipe"}, []string{"errors: 0, replies: 2000"}},
		{"scan", "", []string{"--scan", "--pattern", "key:199?"}, []string{"key:1990", "key:1999"}},
		{"bigkeys", "", []string{"--bigkeys"}, []string{"Sampled 2000 keys in the keyspace!", "Biggest string found", "2000 strings with 49000 bytes"}},
		{"memkeys", "", []string{"--memkeys"}, []string{"Sampled 2000 keys in the keyspace!"}},
		{"resp3", "", []string{"-3", "CLIENT", "TRACKINGINFO"}, []string{"flags off"}},
		{"json", "", []string{"-3", "--json", "CONFIG", "GET", "maxmemory"}, []string{`{"maxmemory":"0"}`}},
		{"csv", "", []string{"--csv", "MGET", "key:1", "nokey"}, []string{`"v",NULL`}},
		{"stdin", "PING\nECHO hi\n", nil, []string{"PONG\nhi"}},
		{"raw", "", []string{"--raw", "GET", "key:3"}, []string{"vvv"}},
		{"repeat", "", []string{"-r", "3", "-i", "0.01", "INCR", "n"}, []string{"1\n2\n3"}},
		{"transaction", "MULTI\nINCR n\nGET n\nEXEC\n", nil, []string{"QUEUED\nQUEUED\n4\n4"}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			out := harness.RedisCLI(t, p, tc.stdin, tc.args...)
			for _, want := range tc.want {
				if !strings.Contains(out, want) {
					t.Errorf("lacks %q:\n%s", want, out)
				}
			}
		})
	}
	t.Run("stat", func(t *testing.T) { // --stat runs until killed
		cmd, out := exec.Command(harness.Need(t, "stdbuf"), "-oL", "redis-cli", "-p", strconv.Itoa(p.Port), "--stat", "-i", "0.1"), &harness.LockedBuffer{}
		cmd.Stdout = out
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		defer func() { _ = cmd.Process.Kill(); _ = cmd.Wait() }()
		harness.Eventually(t, func() error {
			if s := out.String(); !strings.Contains(s, "2001 ") || !strings.Contains(s, "(+1)") {
				return fmt.Errorf("%q", s)
			}
			return nil
		})
	})
	t.Run("latency", func(t *testing.T) {
		cmd := exec.Command(harness.Need(t, "redis-cli"), "-p", strconv.Itoa(p.Port), "--latency", "--raw", "-i", "1")
		if out, err := harness.Output(t, cmd, time.Minute); err != nil || len(strings.Fields(out)) < 4 {
			t.Errorf("%v: %q", err, out)
		}
	})
	t.Run("rdb", func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "copy.rdb")
		harness.RedisCLI(t, p, "", "--rdb", file)
		if check, installed := skip.OptionalProgram(t, "redis-check-rdb"); installed {
			out, err := harness.Output(t, exec.Command(check, file), harness.WaitTimeout)
			if err != nil || !strings.Contains(out, "RDB looks OK") {
				t.Errorf("%v: %s", err, out)
			}
		}
	})
}

// redis-cli MONITOR prints other clients' commands, without passwords.
func TestRedisCLIMonitor(t *testing.T) {
	harness.Parallel(t)
	p := harness.StartVedette(t)
	cmd := exec.Command(harness.Need(t, "redis-cli"), "-p", strconv.Itoa(p.Port), "MONITOR")
	out := &harness.LockedBuffer{}
	cmd.Stdout = out
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = cmd.Process.Kill(); _ = cmd.Wait() }()
	c := harness.Dial(t, p)
	harness.Eventually(t, func() error {
		c.Do("SELECT", "3")
		c.Do("SET", "k", "a\r\n\"\x00")
		c.Do("AUTH", "secret")
		if got := out.String(); !strings.Contains(got, `" "k" "a\r\n\"\x00"`) || !strings.Contains(got, "[3 127.0.0.1:") {
			return fmt.Errorf("MONITOR shows %q", got)
		}
		return nil
	})
	if strings.Contains(out.String(), "secret") {
		t.Errorf("MONITOR shows a password: %s", out.String())
	}
}

// redis-benchmark's PING and string tests run without errors.
func TestRedisBenchmark(t *testing.T) {
	harness.Parallel(t)
	p := harness.StartVedette(t)
	for _, args := range [][]string{
		{"-t", "ping_inline,ping_mbulk,set,get,incr,mset"},
		{"-t", "set,get,incr", "-P", "16"},
		{"-t", "set,get", "-r", "1000", "-d", "10000", "-c", "20"},
		{"-t", "get", "-3"},
	} {
		cmd := exec.Command(harness.Need(t, "redis-benchmark"), append([]string{"-p", strconv.Itoa(p.Port), "-q", "-n", "2000"}, args...)...)
		out, err := harness.Output(t, cmd, time.Minute)
		if err != nil || strings.Contains(out, "rror") || !strings.Contains(out, "requests per second") {
			t.Errorf("redis-benchmark %q: %v\n%s", args, err, out)
		}
	}
}

// vedette cli's output matches redis-cli in human-readable and machine-readable formats, and with piped
// input.
func TestCLIPrintsWhatRedisCLIPrints(t *testing.T) {
	harness.Parallel(t)
	redis := harness.Need(t, "redis-cli")
	p := harness.StartVedette(t)
	harness.RedisCLI(t, p, "mset a 1 b \"x\\\"y \xc3\xa9\"\nrpush l a b c d e f g h i j k\nzadd z 1 a 2.5 b\nxadd s 1-1 f v\nhset h f v\n")
	both := func(stdin string, args ...string) {
		t.Helper()
		args = append([]string{"-p", strconv.Itoa(p.Port)}, args...)
		var got [2]string
		for i, program := range [][]string{{redis}, {harness.Vedette, "valkey-cli"}} {
			cmd := exec.Command(program[0], append(program[1:], args...)...)
			cmd.Stdin = strings.NewReader(stdin)
			out, err := harness.Output(t, cmd, 3*harness.WaitTimeout)
			got[i] = fmt.Sprintf("%s%v", out, err)
		}
		if got[0] != got[1] {
			t.Errorf("%q prints\n%s\nredis-cli prints\n%s", args, got[1], got[0])
		}
	}
	for _, form := range []string{"--csv", "--json", "--quoted-json"} {
		for _, command := range []string{"get b", "get no", "lrange l 0 -1", "hgetall h", "zrange z 0 -1 withscores", "nosuch", "debug protocol map", "dbsize"} {
			both("", append([]string{form}, strings.Fields(command)...)...)
		}
		both("", form, "-2", "hgetall", "h")
	}
	for _, form := range []string{"--raw", "--no-raw"} {
		for _, command := range []string{"get a", "get b", "get no", "lrange l 0 -1", "lrange no 0 -1", "zrange z 0 -1 withscores",
			"xrange s - +", "hgetall h", "nosuch", "config get save", "xinfo stream s", "dbsize", "info replication",
			"debug protocol double", "debug protocol true", "debug protocol set", "debug protocol map", "debug protocol verbatim"} {
			both("", append([]string{form}, strings.Fields(command)...)...)
			both("", append([]string{form, "-3"}, strings.Fields(command)...)...)
		}
	}
	both("PING\nset a 1\nget \"a\"\n\nset a '1 2'\nget a\nexit\nPING\n")
	both("hello\n", "-x", "set", "k")
	both("", "-e", "get", "k")
	both("", "-e", "nosuch")
	both("hello\n", "-X", "TAG", "set", "k2", "TAG")
	both("", "-X", "TAG", "set", "k2", "tag")
	both("", "--quoted-input", "get", `"\x61"`)
	both("", "-d", ";", "-D", "!", "lrange", "l", "0", "-1")
	both("", "-n", "99", "get", "a")
	both("", "-a", "wrong", "get", "a")
	both("", "--user", "bob", "--pass", "wrong", "--no-auth-warning", "get", "a")
	both("", "--scan", "--pattern", "[az]")
	both("", "--no-raw", "--scan", "--pattern", "a")
	both("SET p 1\r\nGET p\r\n", "--pipe")
	both("*2\r\n$3\r\nGET\r\n$1\r\np\r\n", "--pipe")
	script := filepath.Join(t.TempDir(), "echo.lua")
	if err := os.WriteFile(script, []byte("return {KEYS[1], ARGV[1], ARGV[2]}"), 0o600); err != nil {
		t.Fatal(err)
	}
	both("", "--eval", script, "k", ",", "x", "y")
	both("", "--eval", script+".none")
	both("get a\nget \"a\n2 echo x\nmulti\nget a\nexec\n", "--csv")
	both("", "-n", "3", "set", "x", "y")
	both("", "-r", "3", "get", "a")
	both("", "-u", fmt.Sprintf("redis://127.0.0.1:%d/3", p.Port), "get", "x")
}

// vedette cli --rdb downloads a valid RDB file, and the key scanning and statistics modes print their
// summaries.
func TestCLIDumpAndScanModes(t *testing.T) {
	harness.Parallel(t)
	p := harness.StartVedette(t)
	port := strconv.Itoa(p.Port)
	run := func(args ...string) string {
		t.Helper()
		out, err := harness.Output(t, exec.Command(harness.Vedette, append([]string{"redis-cli", "-p", port}, args...)...), 3*harness.WaitTimeout)
		if err != nil {
			t.Errorf("%q: %v\n%s", args, err, out)
		}
		return out
	}
	run("rpush", "list", "a", "b", "c")
	run("set", "text", "12345678")
	file := filepath.Join(t.TempDir(), "copy.rdb")
	run("--rdb", file)
	if out, err := harness.Output(t, exec.Command(harness.Vedette, "redis-check-rdb", file), 3*harness.WaitTimeout); err != nil || !strings.Contains(out, "2 keys read") {
		t.Errorf("the copy: %v\n%s", err, out)
	}
	for _, tt := range []struct{ option, want string }{
		{"--bigkeys", `Biggest   list found '"list"' has 3 items`},
		{"--memkeys", "Sampled 2 keys in the keyspace!"},
		{"--latency", " "},
	} {
		if out := run(tt.option); !strings.Contains(out, tt.want) {
			t.Errorf("%s lacks %q:\n%s", tt.option, tt.want, out)
		}
	}
	if out := run("--stat", "-r", "1"); !strings.Contains(out, "2          ") {
		t.Errorf("--stat: %s", out)
	}
	if out, err := harness.Output(t, exec.Command(harness.Vedette, "cli", "--ldb"), 3*harness.WaitTimeout); err == nil || !strings.Contains(out, "MONITOR") {
		t.Errorf("--ldb: %v\n%s", err, out)
	}
}

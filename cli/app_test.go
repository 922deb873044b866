package cli

import (
	"bufio"
	"fmt"
	"net"
	"os/exec"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/testsupport/skip"
)

func TestHelp(t *testing.T) {
	for _, args := range [][]string{
		{"vedette"}, {"vedette", "--help"}, {"vedette", "help"},
		{"vedette", "server", "--help"}, {"vedette", "sentinel", "-h"}, {"vedette", "ping", "--help"},
		{"vedette", "completion", "--help"}, {"vedette", "version", "--help"},
	} {
		status, out, errs := run(t, args...)
		if status != 0 || errs != "" || !strings.Contains(out, "vedette") {
			t.Errorf("%q: %d, %s%s", args, status, out, errs)
		}
	}
}

func TestVersionFlags(t *testing.T) {
	for _, arg := range []string{"version", "--version", "-v"} {
		if status, out, errs := run(t, "vedette", arg); status != 0 || errs != "" || !strings.HasPrefix(out, "vedette ") {
			t.Errorf("vedette %s: %d, %s%s", arg, status, out, errs)
		}
	}
}

func TestUsageErrors(t *testing.T) {
	for _, tt := range []struct{ args, want string }{
		{"vedette serve", `vedette: "serve" is not a command or a file; did you mean "server"? (see vedette --help)`},
		{"vedette frobnicate", `vedette: "frobnicate" is not a command or a file (see vedette --help)`},
		{"vedette ping --hots x", "vedette: unknown option --hots (see vedette ping --help)"},
		{"vedette ping 10.0.0.1", `vedette: ping takes no positional arguments; got "10.0.0.1" (see vedette ping --help)`},
		{"vedette version -v", "vedette: unknown option -v (see vedette version --help)"},
		{"vedette history --count x", `vedette: --count requires an integer; got "x" (see vedette history --help)`},
		{"vedette pause m --for 30", `vedette: --for requires a duration with a unit, such as 30s or 5m; got "30" (see vedette pause --help)`},
		{"vedette -x", "vedette: unknown option -x (see vedette --help)"},
		{"vedette watch --sentinel s1", `vedette: --sentinel requires host:port, such as 127.0.0.1:26379; got "s1" (see vedette watch --help)`},
		{"vedette watch --every 0s", "vedette: --every must be positive, such as 500ms (see vedette watch --help)"},
		{"vedette completion tcsh", "vedette: expected a shell: bash, zsh or fish (see vedette completion --help)"},
	} {
		status, out, errs := run(t, strings.Fields(tt.args)...)
		if status != 1 || out != "" || strings.TrimSpace(errs) != tt.want {
			t.Errorf("%s: %d, %s\n got %s\nwant %s", tt.args, status, out, errs, tt.want)
		}
	}
}

func TestVersion(t *testing.T) {
	if _, out, _ := run(t, "vedette", "version"); !strings.HasPrefix(out, "vedette "+release) {
		t.Errorf("vedette version: %s", out)
	}
	for _, args := range [][]string{{"/usr/bin/redis-server", "-v"}, {"vedette", "server", "--version"}} {
		status, out, _ := run(t, args...)
		if status != 0 || !strings.HasPrefix(out, "Redis server v=8.8.") {
			t.Errorf("%s: %d, %s", args, status, out)
		}
	}
	status, _, errs := run(t, "/usr/bin/redis-server", "--help")
	if status != 1 || !strings.HasPrefix(errs, "Usage: /usr/bin/redis-server [/path/to/redis.conf]") {
		t.Errorf("redis-server --help: %d, %s", status, errs)
	}
}

// scriptedServer starts a fake server that sends the given replies in order, one per command.
func scriptedServer(t *testing.T, replies ...string) (port string) {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	go func() {
		conn, err := ln.Accept()
		if err != nil {
			return
		}
		defer conn.Close()
		in := bufio.NewReader(conn)
		for _, r := range replies {
			readCommand(in)
			fmt.Fprint(conn, r)
		}
		_, _ = in.ReadByte() // wait for the client to disconnect
	}()
	_, port, _ = net.SplitHostPort(ln.Addr().String())
	return port
}

// readCommand reads one array of bulk strings.
func readCommand(in *bufio.Reader) {
	var n int
	head, _ := in.ReadString('\n')
	_, _ = fmt.Sscanf(head, "*%d", &n)
	for range 2 * n {
		_, _ = in.ReadString('\n')
	}
}

func TestPing(t *testing.T) {
	for _, tt := range []struct {
		name    string
		replies []string
		flags   []string
		status  int
		out     string
	}{
		{"pong", []string{"+PONG\r\n"}, nil, 0, "PONG\n"},
		{"loading is alive", []string{"-LOADING x\r\n"}, nil, 0, "LOADING x\n"},
		{"loading is not ready", []string{"-LOADING x\r\n"}, []string{"--ready"}, 1, "LOADING x\n"},
		{"masterdown is alive", []string{"-MASTERDOWN x\r\n"}, nil, 0, "MASTERDOWN x\n"},
		{"authentication required", []string{"-NOAUTH x\r\n"}, nil, 1, "NOAUTH x\n"},
		{"password", []string{"+OK\r\n", "+PONG\r\n"}, []string{"-a", "p"}, 0, "PONG\n"},
		{"wrong password", []string{"-WRONGPASS x\r\n"}, []string{"-a", "p"}, 1, "WRONGPASS x\n"},
		{"timeout", nil, []string{"--timeout", "20ms"}, 1, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			args := append([]string{"vedette", "ping", "--timeout", "1m", "-p", scriptedServer(t, tt.replies...)}, tt.flags...)
			status, out, errs := run(t, args...)
			if status != tt.status || out != tt.out {
				t.Errorf("%d, %q, %q; want %d, %q", status, out, errs, tt.status, tt.out)
			}
		})
	}
}

func TestPingReady(t *testing.T) {
	for field, want := range map[string]int{"vedette_guard:on": 0, "vedette_not_ready:never synchronized": 1} {
		port := scriptedServer(t, "+PONG\r\n", "$0\r\n\r\n", "+"+field+"\r\n")
		status, _, errs := run(t, "vedette", "ping", "--ready", "--timeout", "1m", "-p", port)
		if status != want || strings.Contains(errs, "not ready: never synchronized") != (want == 1) {
			t.Errorf("%s: %d, %q", field, status, errs)
		}
	}
}

// Invoked as redis-cli, the binary runs the client.
func TestCalledAsRedisCLI(t *testing.T) {
	status, out, errs := run(t, "/usr/bin/redis-cli", "-p", scriptedServer(t, ":7\r\n"), "--no-raw", "dbsize")
	if status != 0 || out != "(integer) 7\n" {
		t.Errorf("%d, %q, %q", status, out, errs)
	}
}

// Invoked as sh or bash, the binary acts as a shell, for container health checks.
func TestCalledAsShell(t *testing.T) {
	for _, args := range [][]string{{"/bin/sh"}, {"/vedette", "sh"}, {"/vedette", "/bin/bash"}} {
		if status, out, errs := run(t, append(args, "-c", "echo $0 $1; exit 3", "a", "b")...); status != 3 || out != "a b\n" {
			t.Errorf("%q: %d, %q, %q", args, status, out, errs)
		}
	}
}

// Addresses in /proc/net/tcp are 32-bit words in host byte order.
func TestParseListener(t *testing.T) {
	for line, want := range map[string]string{
		"  0: 0100007F:18EB 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 4711 1":          "127.0.0.1:6379",
		"  1: 00000000:670B 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 4711 1":          "127.0.0.1:26379",
		"  2: 0100007F:18EB 0100007F:9999 01 00000000:00000000 00:00000000 00000000     0        0 4711 1":          "",
		"  0: 00000000000000000000000000000000:18EB 00000000000000000000000000000000:0000 0A 0:0 00:0 0 0 0 4711 1": "[::1]:6379",
		"  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode":          "",
		"": "",
	} {
		addr, inode := parseListener(line)
		if addr != want || want != "" && inode != "4711" {
			t.Errorf("%q: %q, inode %q, want %q", line, addr, inode, want)
		}
	}
	if got := onePerPort([]string{"10.0.0.1:1", "10.0.0.1:2", "127.0.0.1:1"}); !slices.Equal(got, []string{"127.0.0.1:1", "10.0.0.1:2"}) {
		t.Errorf("%q", got)
	}
	if got := onePerPort([]string{"[::1]:1", "127.0.0.1:1"}); !slices.Equal(got, []string{"127.0.0.1:1"}) {
		t.Errorf("%q, although IPv6 may be disabled", got)
	}
}

// The completion scripts pass the syntax check of each installed shell.
func TestCompletion(t *testing.T) {
	for _, shell := range []string{"bash", "zsh", "fish"} {
		status, out, errs := run(t, "vedette", "completion", shell)
		if status != 0 || !strings.Contains(out, "--maxmemory-policy") ||
			!strings.Contains(out, "sentinel") || strings.Contains(out, "DIRECTIVES") {
			t.Errorf("%s: %d, %s%s", shell, status, out, errs)
		}
		bin, installed := skip.OptionalProgram(t, shell)
		if !installed {
			continue
		}
		cmd := exec.Command(bin, "-n")
		cmd.Stdin = strings.NewReader(out)
		if msg, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("%s -n: %v, %s", shell, err, msg)
		}
	}
}

// The version includes the commit date and revision when the build info has them.
func TestVersionOfBuild(t *testing.T) {
	vcs := []debug.BuildSetting{{Key: "vcs.revision", Value: "b9d31cd3d938f837"}, {Key: "vcs.time", Value: "2026-12-18T04:21:06Z"}}
	for _, c := range []struct {
		info *debug.BuildInfo
		want string
	}{
		{nil, release},
		{&debug.BuildInfo{Main: debug.Module{Version: "(devel)"}}, release},
		{&debug.BuildInfo{Main: debug.Module{Version: "v1.2.3"}}, "1.2.3"},
		{&debug.BuildInfo{Settings: vcs}, release + "+20261218.b9d31cd3"},
		{&debug.BuildInfo{Settings: append(vcs, debug.BuildSetting{Key: "vcs.modified", Value: "true"})}, release + "+20261218.b9d31cd3.modified"},
	} {
		if got := versionOf(c.info); got != c.want {
			t.Errorf("%q, want %q", got, c.want)
		}
	}
}

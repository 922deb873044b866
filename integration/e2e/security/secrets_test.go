package security

import (
	"bufio"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/harness"
)

// Passwords are loaded from files, reloaded when the files change, and never leak into the debug log,
// admin command replies, MONITOR or the rewritten configuration. Every test password starts with
// "marker".
func TestSecretsStayHidden(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	pass, alice := write("pass", "marker-1\n"), write("alice", "marker-alice\n")
	master := harness.StartVedette(t, "--requirepass", "marker-master", "--repl-diskless-sync-delay", "0")
	file := write("redis.conf", fmt.Sprintf("requirepass-file %s\nmasterauth-env MARKER\nreplicaof 127.0.0.1 %d\nloglevel debug\nslowlog-log-slower-than 0\n"+
		"user alice on passfile=%s ~* &* +@all\n", pass, master.Port, alice))
	t.Setenv("MARKER", "marker-master")
	port := harness.FreePort(t)
	p := harness.Launch(t, harness.Vedette, port, dir, file, "--port", strconv.Itoa(port), "--bind", "127.0.0.1", "--dir", dir, "--save", "",
		"--enable-debug-command", "yes")
	p.WaitReady()

	monitor := harness.Dial(t, p)
	monitor.Do("AUTH", "marker-1")
	monitor.Do("MONITOR")
	c := harness.Dial(t, p)
	var seen strings.Builder
	do := func(args ...string) harness.Reply {
		t.Helper()
		r := c.Do(args...)
		seen.WriteString(r.Raw)
		return r
	}
	for _, args := range [][]string{
		{"AUTH", "marker-1"}, {"AUTH", "alice", "marker-alice"}, {"AUTH", "default", "marker-wrong"}, {"HELLO", "2", "AUTH", "alice", "marker-alice"},
		{"HELLO", "2", "SETNAME", "x", "AUTH", "alice", "marker-wrong"},
		{"ACL", "SETUSER", "bob", "on", ">marker-bob", "+get"}, {"AUTH", "bob", "marker-bob", "marker-more"},
		{"CONFIG", "SET", "masteruser", "marker-user"}, {"CONFIG", "SET", "masteruser", ""}, {"CONFIG", "SET", "tls-key-file-pass", "marker-key"},
		{"CONFIG", "SET", "tls-key-file-pass", ""},
		{"MIGRATE", "127.0.0.1", "1", "k", "0", "1", "AUTH2", "marker-u", "marker-p"}, {"CONFIG", "SET", "requirepass", "marker-2"},
		{"SLOWLOG", "GET", "100"}, {"INFO", "everything"}, {"CLIENT", "LIST"}, {"ACL", "LIST"}, {"ACL", "LOG"}, {"ACL", "GETUSER", "default"},
		{"LATENCY", "DOCTOR"}, {"CONFIG", "REWRITE"}, {"DEBUG", "OBJECT", "k"},
	} {
		do(args...)
	}
	harness.Eventually(t, func() error {
		if r := do("INFO", "replication"); !strings.Contains(r.Text, "master_link_status:up") {
			return fmt.Errorf("the replica did not connect with masterauth-env: %s", r.Text)
		}
		return nil
	})
	write("pass", "marker-2\n")
	write("alice", "marker-new\n")
	harness.Eventually(t, func() error {
		for user, pass := range map[string]string{"default": "marker-2", "alice": "marker-new"} {
			if r := harness.Dial(t, p).Do("AUTH", user, pass); r.Text != "OK" {
				return fmt.Errorf("%s: %s", user, r.Raw)
			}
		}
		return nil
	})
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for place, text := range map[string]string{"log": p.Out.String(), "answers": seen.String(), "redis.conf": string(text), "MONITOR": drainOutput(monitor)} {
		for line := range strings.Lines(text) {
			if strings.Contains(strings.ReplaceAll(line, "masterauth-env MARKER", ""), "marker") {
				t.Errorf("%s shows %s", place, line)
			}
		}
	}
	p.Kill()
	p.Restart() // loads the rewritten configuration file
	if r := harness.Dial(t, p).Do("AUTH", "marker-2"); r.Text != "OK" {
		t.Errorf("after a restart: %s", r.Raw)
	}
}

// drainOutput returns everything that can be read from p within 100 ms.
func drainOutput(p *harness.Client) string {
	// Not a limit: the deadline ends the read.
	_ = p.Conn.(*net.TCPConn).SetReadDeadline(time.Now().Add(100 * time.Millisecond))
	var b strings.Builder
	_, _ = bufio.NewReader(p.Reader).WriteTo(&b)
	return b.String()
}

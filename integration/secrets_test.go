package integration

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
	master := startVedette(t, "--requirepass", "marker-master", "--repl-diskless-sync-delay", "0")
	file := write("redis.conf", fmt.Sprintf("requirepass-file %s\nmasterauth-env MARKER\nreplicaof 127.0.0.1 %d\nloglevel debug\nslowlog-log-slower-than 0\n"+
		"user alice on passfile=%s ~* &* +@all\n", pass, master.Port, alice))
	t.Setenv("MARKER", "marker-master")
	port := freePort(t)
	p := launch(t, vedette, port, dir, file, "--port", strconv.Itoa(port), "--bind", "127.0.0.1", "--dir", dir, "--save", "",
		"--enable-debug-command", "yes")
	p.waitReady()

	monitor := dial(t, p)
	monitor.do("AUTH", "marker-1")
	monitor.do("MONITOR")
	c := dial(t, p)
	var seen strings.Builder
	do := func(args ...string) reply {
		t.Helper()
		r := c.do(args...)
		seen.WriteString(r.raw)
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
	eventually(t, func() error {
		if r := do("INFO", "replication"); !strings.Contains(r.text, "master_link_status:up") {
			return fmt.Errorf("the replica did not connect with masterauth-env: %s", r.text)
		}
		return nil
	})
	write("pass", "marker-2\n")
	write("alice", "marker-new\n")
	eventually(t, func() error {
		for user, pass := range map[string]string{"default": "marker-2", "alice": "marker-new"} {
			if r := dial(t, p).do("AUTH", user, pass); r.text != "OK" {
				return fmt.Errorf("%s: %s", user, r.raw)
			}
		}
		return nil
	})
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for place, text := range map[string]string{"log": p.out.String(), "answers": seen.String(), "redis.conf": string(text), "MONITOR": drainOutput(monitor)} {
		for line := range strings.Lines(text) {
			if strings.Contains(strings.ReplaceAll(line, "masterauth-env MARKER", ""), "marker") {
				t.Errorf("%s shows %s", place, line)
			}
		}
	}
	p.Kill()
	p.restart() // loads the rewritten configuration file
	if r := dial(t, p).do("AUTH", "marker-2"); r.text != "OK" {
		t.Errorf("after a restart: %s", r.raw)
	}
}

// drainOutput returns everything that can be read from p within 100 ms.
func drainOutput(p *peer) string {
	_ = p.c.(*net.TCPConn).SetReadDeadline(time.Now().Add(100 * time.Millisecond))
	var b strings.Builder
	_, _ = bufio.NewReader(p.br).WriteTo(&b)
	return b.String()
}

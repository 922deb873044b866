package compat

import (
	"fmt"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/testsupport/hang"
	"github.com/vedette-ha/vedette/internal/testsupport/skip"
)

// CLIENT LIST has all of Redis 7.0's fields in the same order. Values match unless they depend on
// addresses, buffers or time.
func TestClientListFields(t *testing.T) {
	harness.Parallel(t)
	w := newServerPair(t, harness.StartVedette(t), harness.StartRedis(t), "3")
	p, began := w.conn("1"), time.Now()
	for _, args := range [][]string{{"SELECT", "3"}, {"CLIENT", "SETNAME", "me"}, {"WATCH", "k"}, {"SUBSCRIBE", "a"}, {"PSUBSCRIBE", "b*"}, {"SSUBSCRIBE", "c"}, {"CLIENT", "NO-EVICT", "on"}, {"MULTI"}, {"GET", "k"}} {
		w.do(p, args...)
	}
	x := w.conn("2")
	for _, args := range [][]string{{"CLIENT", "LIST", "ID", "{id1}"}, {"CLIENT", "LIST", "TYPE", "pubsub"}, {"CLIENT", "INFO"}} {
		w.send(x, args)
		a, b := w.read(x)
		ours, theirs := clientFields(a.Text), clientFields(b.Text)
		var names []string
		for _, f := range theirs {
			names = append(names, f[0])
		}
		var got []string
		for _, f := range ours {
			if slices.Contains(names, f[0]) {
				got = append(got, f[0])
			}
		}
		if !slices.Equal(got, names) {
			t.Errorf("%q\n  vedette %q\n  redis   %q", args, got, names)
		}
		for _, f := range theirs {
			switch f[0] {
			case "name", "flags", "db", "sub", "psub", "ssub", "multi", "events", "cmd", "user", "redir", "resp":
				if !slices.Contains(ours, f) {
					t.Errorf("%q: %s=%s missing in %q", args, f[0], f[1], a.Text)
				}
			}
		}
		// Redis counts second boundaries, so its idle can be 1 immediately. Vedette reports elapsed
		// time.
		maxIdle := int(time.Since(began).Seconds())
		if args[1] == "INFO" {
			maxIdle = 0 // the calling client is never idle
		}
		if i := slices.IndexFunc(ours, func(f [2]string) bool { return f[0] == "idle" }); i >= 0 {
			if idle, err := strconv.Atoi(ours[i][1]); err != nil || idle < 0 || idle > maxIdle {
				t.Errorf("%q: idle=%s, and at most %d seconds have passed", args, ours[i][1], maxIdle)
			}
		}
	}
}

func clientFields(line string) (fields [][2]string) {
	for f := range strings.FieldsSeq(line) {
		name, v, _ := strings.Cut(f, "=")
		fields = append(fields, [2]string{name, v})
	}
	return fields
}

// SLOWLOG entries match Redis, including the truncation of long commands.
func TestSlowlogEntries(t *testing.T) {
	harness.Parallel(t)
	w := newServerPair(t, harness.StartVedette(t, "--slowlog-log-slower-than", "0"), harness.StartRedis(t, "--slowlog-log-slower-than", "0"), "2")
	p := w.conn("1")
	many := append([]string{"DEL"}, slices.Repeat([]string{"k"}, 50)...)
	for _, args := range [][]string{{"CLIENT", "SETNAME", "me"}, {"SLOWLOG", "RESET"}, {"SET", "k", strings.Repeat("v", 200)}, many, {"nosuch"}, {"GET"},
		{"AUTH", "x"}, {"MULTI"}, {"INCR", "n"}, {"EXEC"}, {"CONFIG", "GET", "port"}, {"SLOWLOG", "LEN"}} {
		a, b := w.do(p, args...)
		if args[0] == "SLOWLOG" && a.Raw != b.Raw {
			t.Errorf("%q: %q, Redis %q", args, a.Raw, b.Raw)
		}
	}
	a, b := w.do(p, "SLOWLOG", "GET", "-1")
	if len(a.Elems) != len(b.Elems) {
		t.Fatalf("%d entries, Redis has %d:\n%q\n%q", len(a.Elems), len(b.Elems), a.Raw, b.Raw)
	}
	for i := range a.Elems {
		x, y := a.Elems[i].Elems, b.Elems[i].Elems
		if x[0].Raw != y[0].Raw || x[3].Raw != y[3].Raw || x[5].Raw != y[5].Raw || !strings.HasPrefix(x[4].Text, "127.0.0.1:") {
			t.Errorf("entry %d\n  vedette %q\n  redis   %q", i, a.Elems[i].Raw, b.Elems[i].Raw)
		}
	}
}

// The statistics counters match Redis before and after CONFIG RESETSTAT.
func TestResetStat(t *testing.T) {
	harness.Parallel(t)
	w := newServerPair(t, harness.StartVedette(t), harness.StartRedis(t), "2")
	p := w.conn("1")
	for range 3 {
		for _, args := range [][]string{{"SET", "k", "v"}, {"GET", "k"}, {"GET", "nokey"}, {"INCR", "k"}, {"GET"}, {"CONFIG", "GET", "port"}, {"EVALX"}} {
			w.do(p, args...)
		}
	}
	compare := func(what string) {
		t.Helper()
		for _, args := range [][]string{{"LATENCY", "HISTOGRAM", "set"}, {"LATENCY", "HISTOGRAM", "nosuch"}} {
			a, b := w.do(p, args...)
			if x, y := histogramCalls(a), histogramCalls(b); x != y {
				t.Errorf("%s: %q: %s, Redis %s", what, args, x, y)
			}
		}
		a, b := w.do(p, "INFO", "everything")
		x, y := harness.InfoFields(a.Text), harness.InfoFields(b.Text)
		for name, want := range y {
			stat := strings.HasPrefix(name, "cmdstat_") || strings.HasPrefix(name, "errorstat_")
			switch {
			case strings.HasPrefix(name, "latency_percentiles"):
				if percents(x[name]) != percents(want) {
					t.Errorf("%s: %s:%s, Redis %s", what, name, x[name], want)
				}
			case stat || slices.Contains([]string{"total_error_replies", "keyspace_hits", "keyspace_misses", "total_connections_received", "expired_keys", "rejected_connections"}, name):
				if withoutTimes(x[name]) != withoutTimes(want) {
					t.Errorf("%s: %s:%s, Redis %s", what, name, x[name], want)
				}
			}
		}
		for name := range x {
			if _, ok := y[name]; !ok && strings.HasPrefix(name, "cmdstat_") {
				t.Errorf("%s: %s:%s, Redis has none", what, name, x[name])
			}
		}
	}
	compare("counted")
	w.do(p, "CONFIG", "RESETSTAT")
	compare("cleared")
}

// histogramCalls returns the command name and call count from a LATENCY HISTOGRAM reply.
func histogramCalls(r harness.Reply) string {
	if len(r.Elems) < 2 {
		return r.Raw
	}
	return r.Elems[0].Text + " " + r.Elems[1].Elems[1].Text
}

var percentValue = regexp.MustCompile(`=[0-9.]+`)

func percents(s string) string { return percentValue.ReplaceAllString(s, "") }

// The server handles 10,000 connections, a mix of subscribers and clients with a partly sent request.
func TestManyConnections(t *testing.T) {
	harness.Parallel(t)
	want := 10_000
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil || limit.Cur < uint64(want)+500 {
		skip.Unsupported(t, fmt.Sprintf("needs %d file descriptors, but the limit is %d", want, limit.Cur))
	}
	p := harness.StartVedette(t, "--maxclients", fmt.Sprint(want+10))
	conns := make([]net.Conn, 0, want)
	t.Cleanup(func() {
		for _, c := range conns {
			c.Close()
		}
	})
	for i := range want {
		c, err := net.DialTimeout("tcp", p.Addr(), hang.Timeout)
		if err != nil {
			t.Fatalf("connection %d: %v", i, err)
		}
		conns = append(conns, c)
		if i%4 == 0 {
			_, _ = c.Write([]byte("*2\r\n$3\r\nGET\r\n$3\r\nab"))
		} else {
			_, _ = c.Write([]byte("SUBSCRIBE all\r\n"))
		}
	}
	c := harness.Dial(t, p)
	harness.Eventually(t, func() error {
		if r := c.Do("PUBLISH", "all", "x"); r.Text != fmt.Sprint(want*3/4) {
			return fmt.Errorf("%s receivers", r.Text)
		}
		return nil
	})
	for i, conn := range conns {
		if i%4 == 0 {
			_, _ = conn.Write([]byte("c\r\n"))
			_ = conn.SetReadDeadline(time.Now().Add(hang.Timeout))
			var b [5]byte
			if n, err := conn.Read(b[:]); string(b[:n]) != "$-1\r\n" {
				t.Fatalf("connection %d: %q, %v", i, b[:n], err)
			}
		}
		conn.Close()
	}
	conns = nil
	harness.Eventually(t, func() error {
		if n := c.Info("clients", "connected_clients"); n != "1" {
			return fmt.Errorf("%s clients", n)
		}
		return nil
	})
	if r := c.Do("PUBLISH", "all", "x"); r.Text != "0" {
		t.Errorf("%s receivers are left", r.Text)
	}
}

var monitorStamp = regexp.MustCompile(`\+[0-9]+\.[0-9]{6} \[([0-9]+) [^]]*\]`)

// MONITOR prints the same lines as Redis, in the same order and with passwords redacted. A monitoring
// client cannot access the keyspace.
func TestMonitorLines(t *testing.T) {
	harness.Parallel(t)
	w := newServerPair(t, harness.StartVedette(t), harness.StartRedis(t), "2")
	m, p := w.conn("monitor"), w.conn("1")
	w.do(m, "MONITOR")
	for _, args := range [][]string{{"SET", "k", "a\x00\"\r\n"}, {"GET"}, {"nosuch"}, {"SELECT", "3"}, {"MULTI"}, {"GET", "k"}, {"INCR", "n"}, {"EXEC"},
		{"MULTI"}, {"INCR", "n"}, {"DISCARD"}, {"AUTH", "secret"}, {"HELLO", "2", "AUTH", "default", "secret", "SETNAME", "x"}, {"HELLO", "2", "SETNAME", "x"},
		{"CONFIG", "SET", "masterauth", "secret"}, {"CLIENT", "LIST"}, {"PUBLISH", "a", "b"}, {"INCR", "k"}, {"RESET"}} {
		w.do(p, args...)
	}
	a, b := w.drain(m)
	w.read(m) // discard the MONITOR line for drain's PING
	x, y := monitorStamp.ReplaceAllString(a.Raw, "[$1]"), monitorStamp.ReplaceAllString(b.Raw, "[$1]")
	if x != y {
		t.Errorf("\n  vedette %q\n  redis   %q", x, y)
	}
	for _, args := range [][]string{{"GET", "k"}, {"SET", "k", "v"}, {"PUBLISH", "a", "b"}, {"RESET"}, {"GET", "k"}} {
		if a, b := w.do(m, args...); a.Raw != b.Raw {
			t.Errorf("a monitor's %q: %q, Redis %q", args, a.Raw, b.Raw)
		}
	}
}

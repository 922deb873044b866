package compat

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/integration/internal/workload"
)

// MIGRATE transfers every data type from Vedette to Redis and back.
func TestMigrateAllTypes(t *testing.T) {
	harness.Parallel(t)
	ours, theirs := harness.StartVedette(t), harness.StartRedis(t)
	a, b := harness.Dial(t, ours), harness.Dial(t, theirs)
	workload.FillAllTypes(a)
	want := workload.Digests(a)
	move := func(from, to *harness.Client, target *harness.Process) {
		args := []string{"MIGRATE", "127.0.0.1", strconv.Itoa(target.Port), "", "0", "5000", "KEYS"}
		if r := from.Do(append(args, from.Do("KEYS", "*").Strings()...)...); r.Text != "OK" {
			t.Fatalf("MIGRATE: %q", r.Raw)
		}
		if got := workload.Digests(to); !slices.Equal(got, want) {
			t.Errorf("after the move\n%q\nwant\n%q", got, want)
		}
		if r := from.Do("DBSIZE"); r.Text != "0" {
			t.Errorf("%s keys are left", r.Text)
		}
	}
	move(a, b, theirs)
	move(b, a, ours)
}

// MIGRATE produces the same replies and the same data on the target as in Redis.
func TestMigrateReplies(t *testing.T) {
	harness.Parallel(t)
	ours, theirs := harness.StartVedette(t), harness.StartRedis(t)
	w := newServerPair(t, ours, theirs, "2")
	targets := [2]*harness.Process{harness.StartRedis(t, "--requirepass", "pw"), harness.StartRedis(t, "--requirepass", "pw")}
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	_, silentPort, _ := net.SplitHostPort(silent.Addr().String())
	for line := range strings.SplitSeq(`SET a 1
SET b 2
SET c 3 PX 100000000
MIGRATE 127.0.0.1 1 a 0 1000
MIGRATE 127.0.0.1 TARGET nosuch 0 1000
MIGRATE 127.0.0.1 TARGET a 0 1000
MIGRATE 127.0.0.1 TARGET a 0 1000 AUTH bad
MIGRATE 127.0.0.1 TARGET a 0 1000 AUTH
MIGRATE 127.0.0.1 TARGET a 0 1000 AUTH2 x
MIGRATE 127.0.0.1 TARGET a 0 1000 AUTH pw
MIGRATE 127.0.0.1 TARGET b 99 1000 AUTH pw
MIGRATE 127.0.0.1 TARGET "" 0 1000 AUTH pw KEYS b c nosuch
SET b 4
MIGRATE 127.0.0.1 TARGET b 0 1000 AUTH pw
MIGRATE 127.0.0.1 TARGET b 0 1000 AUTH pw REPLACE COPY
MIGRATE 127.0.0.1 TARGET b 3 1000 AUTH pw COPY
MIGRATE 127.0.0.1 TARGET b 0 1000 AUTH pw COPY
EXISTS b
MIGRATE 127.0.0.1 TARGET b 0 1000 KEYS b
MIGRATE 127.0.0.1 x b 0 1000
MIGRATE 127.0.0.1 TARGET b x 1000
MIGRATE 127.0.0.1 TARGET b 0 x
MIGRATE 127.0.0.1 TARGET b 0 1000 bogus
MIGRATE 127.0.0.1 TARGET "" 0 1000 AUTH pw KEYS
MIGRATE 127.0.0.1 TARGET "" 0 1000 AUTH2 default pw
MIGRATE 127.0.0.1 TARGET b 0 1000 AUTH2 default bad REPLACE
MIGRATE 127.0.0.1 TARGET "" 0 1000 AUTH pw KEYS nosuch nosuch2
MIGRATE 127.0.0.1 TARGET b 0 -5 AUTH2 default pw REPLACE
SET b 5
SADD s 1 2 3
MIGRATE 127.0.0.1 TARGET "" 0 1000 AUTH pw KEYS b s
MIGRATE 127.0.0.1 SILENT b 0 200
MULTI
MIGRATE 127.0.0.1 TARGET b 5 1000 AUTH pw
EXISTS b
EXEC
DBSIZE
MIGRATE a b c`, "\n") {
		args := strings.Fields(strings.ReplaceAll(line, "SILENT", silentPort))
		p := w.conn("1")
		for i, peer := range p.peers {
			out := make([]string, len(args))
			for j, arg := range args {
				switch arg {
				case "TARGET":
					arg = strconv.Itoa(targets[i].Port)
				case `""`:
					arg = ""
				}
				out[j] = arg
			}
			peer.Send(out...)
		}
		if a, b := w.read(p); a.Raw != b.Raw {
			t.Errorf("%s\n  vedette %q\n  redis   %q", line, a.Raw, b.Raw)
		}
	}
	x, y := harness.Dial(t, targets[0]), harness.Dial(t, targets[1])
	x.Do("AUTH", "pw")
	y.Do("AUTH", "pw")
	for db := range 6 {
		x.Do("SELECT", strconv.Itoa(db))
		y.Do("SELECT", strconv.Itoa(db))
		if a, b := workload.Digests(x), workload.Digests(y); !slices.Equal(a, b) {
			t.Errorf("database %d:\n  vedette %q\n  redis   %q", db, a, b)
		}
	}
}

// While MIGRATE waits for a slow target, reads are served but writes block, so the value it deletes is
// the value it sent.
func TestMigrateBlocksOnlyWrites(t *testing.T) {
	harness.Parallel(t)
	ours := harness.StartVedette(t)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	_, port, _ := net.SplitHostPort(ln.Addr().String())
	a, b, c := harness.Dial(t, ours), harness.Dial(t, ours), harness.Dial(t, ours)
	a.Do("SET", "k", "v")
	a.Send("MIGRATE", "127.0.0.1", port, "k", "0", fmt.Sprint(harness.WaitTimeout.Milliseconds()))
	slow, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer slow.Close()
	if r := b.Do("GET", "k"); r.Text != "v" {
		t.Errorf("GET during MIGRATE: %q", r.Raw)
	}
	if r := b.Do("CLIENT", "UNBLOCK", "1"); r.Kind != ':' {
		t.Errorf("CLIENT UNBLOCK: %q", r.Raw)
	}
	c.Send("SET", "k", "w")
	harness.Eventually(t, func() error {
		if list := b.Do("CLIENT", "LIST").Text; !strings.Contains(list, "flags=b") {
			return fmt.Errorf("no blocked client: %s", list)
		}
		return nil
	})
	if r := b.Do("GET", "k"); r.Text != "v" {
		t.Errorf("GET while a write waits: %q", r.Raw)
	}
	_, _ = slow.Write([]byte("+OK\r\n+OK\r\n"))
	if r, _ := a.Read(); r.Text != "OK" {
		t.Errorf("MIGRATE: %q", r.Raw)
	}
	if r, _ := c.Read(); r.Text != "OK" {
		t.Errorf("SET after MIGRATE: %q", r.Raw)
	}
	if r := b.Do("GET", "k"); r.Text != "w" {
		t.Errorf("final GET: %q", r.Raw)
	}
}

package config

import (
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/text/conf"
	"github.com/vedette-ha/vedette/sentinel/quorum"
)

const idA, idB = "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa", "bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb"

// writeConf writes text to a temporary sentinel.conf and returns its path.
func writeConf(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "sentinel.conf")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// Directives may appear in any order, including per-master settings before their monitor line.
func TestReadConf(t *testing.T) {
	c, err := ReadConf(writeConf(t, `
port 26380
bind 127.0.0.1 -::1
requirepass secret
dir /var/lib/x
loglevel notice
sentinel known-replica mymaster 10.0.0.2 6379
sentinel known-slave mymaster 10.0.0.3 6379
sentinel down-after-milliseconds mymaster 5000
SENTINEL Parallel-Syncs mymaster 2
sentinel crash-down-after-milliseconds mymaster 200
sentinel auth-pass mymaster "pass word"
sentinel rename-command mymaster CONFIG "x y"
sentinel known-sentinel mymaster 10.0.0.9 26379 `+idB+`
sentinel known-sentinel mymaster 10.0.0.8 26379
sentinel config-epoch mymaster 4
sentinel leader-epoch mymaster 6
sentinel monitor mymaster redis.example 6379 2
sentinel myid `+idA+`
sentinel current-epoch 5
sentinel resolve-hostnames yes
sentinel announce-ip 1.2.3.4
sentinel announce-port 1234
sentinel deny-scripts-reconfig no
sentinel bootstrap-expect 3
sentinel rewrite-config no
`))
	if err != nil {
		t.Fatal(err)
	}
	got := c.Config
	m := got.Initial.Master("mymaster")
	if m == nil {
		t.Fatal("no master")
	}
	want := failover.DefaultSettings(2)
	want.DownAfter, want.ParallelSyncs, want.CrashDownAfter = 5*time.Second, 2, 200*time.Millisecond
	want.AuthPass, want.Renames = "pass word", map[string]string{"CONFIG": "x y"}
	if !reflect.DeepEqual(m.Settings, want) {
		t.Errorf("settings %+v\nwant     %+v", m.Settings, want)
	}
	if m.Addr.String() != "redis.example:6379" || m.ConfigEpoch != 4 || got.Initial.Epoch != 6 || len(m.Replicas) != 2 {
		t.Errorf("master %+v, current epoch %d", m, got.Initial.Epoch)
	}
	got.Initial, got.Known = nil, nil
	if want := (Config{
		Port: 26380, Bind: []string{"127.0.0.1", "-::1"}, RequirePass: "secret", MaxClients: 10000,
		Dir: "/var/lib/x", AnnounceIP: "1.2.3.4", AnnouncePort: 1234, ResolveHostnames: true,
		AllowScriptsReconfig: true, BootstrapExpect: 3, LogLevel: "notice", MyID: idA, File: c.path,
	}); !reflect.DeepEqual(got, want) {
		t.Errorf("config %+v\nwant   %+v", got, want)
	}
	if k := c.Config.Known; len(k) != 1 || k[0].ID != idB || k[0].Addr.String() != "10.0.0.9:26379" {
		t.Errorf("known sentinels %+v", k)
	}
	if c.RewriteConfig || len(c.Plain) != 5 {
		t.Errorf("rewrite %v, %d plain directives", c.RewriteConfig, len(c.Plain))
	}
}

// A relative script path is resolved against dir, as it is at run time.
func TestReadConfScriptInDir(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "notify"), []byte("#!/bin/sh\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	text := "sentinel monitor m 127.0.0.1 6379 2\nsentinel notification-script m notify\n"
	for more, missing := range map[string]int{"dir " + dir + "\n": 0, "": 1} {
		c, err := ReadConf(writeConf(t, text+more))
		if err != nil || len(c.Config.MissingScripts) != missing {
			t.Errorf("%q: %v, missing %+v, want %d", more, err, c.Config.MissingScripts, missing)
		}
	}
}

// Each error reports the line number and the expected syntax.
func TestReadConfErrors(t *testing.T) {
	const monitor = "sentinel monitor m 127.0.0.1 6379 2\n"
	for _, c := range []struct {
		text string
		line int
		want string
	}{
		{"sentinel", 1, "followed by a directive"},
		{"sentinel monitro m 127.0.0.1 6379 2", 1, "did you mean monitor?"},
		{"sentinel monitor m 127.0.0.1 6379", 1, "sentinel monitor <name> <ip> <port> <quorum>"},
		{"sentinel monitor m 127.0.0.1 6379 0", 1, "Quorum must be 1 or greater."},
		{"sentinel monitor m 127.0.0.1 66666 1", 1, "1 to 65535"},
		{"sentinel monitor 'a b' 127.0.0.1 6379 1", 1, "invalid master name"},
		{"sentinel monitor m redis 6379 1", 1, "resolve-hostnames yes"},
		{monitor + monitor, 2, "already defined on line 1"},
		{monitor + "sentinel down-after-milliseconds n 1", 2, "No such master with specified name: n"},
		{"sentinel monitor mymaster 127.0.0.1 6379 2\nsentinel parallel-syncs mymastre 1", 2, "did you mean mymaster?"},
		{monitor + "sentinel down-after-milliseconds m 0", 2, "invalid down-after-milliseconds value \"0\""},
		{"\n\nsentinel myid 12", 3, "40 hexadecimal digits"},
		{"sentinel current-epoch x", 1, "Invalid epoch"},
		{"sentinel deny-scripts-reconfig maybe", 1, "'yes' or 'no'"},
		{"sentinel announce-port 99999", 1, "0 to 65535"},
		{"user a +ping\nuser b +sentinel|masters +get", 2, "Error in user declaration 'b': '+get': Unknown command"},
		{"user a +ping\nuser a +ping", 2, "Duplicate user found"},
		{"user", 1, "user <name> <rule>"},
		{"port 70000", 1, "0 to 65535"},
		{"port 65536", 1, "0 to 65535"},
		{"port 0\ntls-port x", 2, "0 to 65535"},
		{monitor + "sentinel rename-command m config a\nsentinel rename-command m CONFIG b", 3, "renamed multiple times"},
		{monitor + "sentinel known-sentinel m 127.0.0.1 26379 zz", 2, "40 hexadecimal digits"},
	} {
		_, err := ReadConf(writeConf(t, c.text))
		var line *conf.Error
		if !errors.As(err, &line) || line.Pos.Line != c.line || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%q: %v, want line %d and %q", c.text, err, c.line, c.want)
		}
	}
}

// A rewrite preserves the operator's lines, updates values in place, drops obsolete lines, and
// round-trips.
func TestRewrite(t *testing.T) {
	path := writeConf(t, `# my sentinel
port 26379
daemonize no

# the master
sentinel monitor m 127.0.0.1 6379 2
sentinel down-after-milliseconds m 5000
# sync one by one
sentinel parallel-syncs m 2
sentinel monitor gone 127.0.0.1 6380 2
sentinel known-slave m 127.0.0.1 6390
sentinel bootstrap-expect 3
`)
	c, err := ReadConf(path)
	if err != nil {
		t.Fatal(err)
	}
	a := c.Config.Initial
	a.Apply(0, failover.Command{Body: failover.Remove{Name: "gone", Now: true}})
	a.Apply(0, failover.Command{Body: failover.LearnReplica{Name: "m", Addr: failover.Addr{Host: "127.0.0.1", Port: 6381}}})
	a.Apply(0, failover.Command{Body: failover.Set{Name: "m", Edits: []failover.Edit{
		{Option: "parallel-syncs", Values: []string{"1"}}, {Option: "auth-pass", Values: []string{"a b"}},
	}}})
	m := a.Master("m")
	m.Addr.Port, m.ConfigEpoch, a.Epoch = 6380, 7, 8
	st := State{Config: c.Config, MyID: idA, Agreed: a, Known: map[string][]KnownSentinel{
		"m": {{ID: idB, Addr: failover.Addr{Host: "127.0.0.1", Port: 26380}}},
	}}
	if err := c.Rewrite(st); err != nil {
		t.Fatal(err)
	}
	got, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	want := `# my sentinel
port 26379
daemonize no

# the master
sentinel monitor m 127.0.0.1 6380 2
sentinel down-after-milliseconds m 5000
# sync one by one
sentinel parallel-syncs m 1

sentinel known-replica m 127.0.0.1 6390
sentinel bootstrap-expect 3
# Generated by CONFIG REWRITE
sentinel myid ` + idA + `
sentinel auth-pass m "a b"
sentinel config-epoch m 7
sentinel leader-epoch m 8
sentinel known-replica m 127.0.0.1 6381
sentinel known-sentinel m 127.0.0.1 26380 ` + idB + `
sentinel current-epoch 8
`
	if strings.ReplaceAll(string(got), "\n\n", "\n") != strings.ReplaceAll(want, "\n\n", "\n") {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	again, err := ReadConf(path)
	if err != nil {
		t.Fatal(err)
	}
	back := again.Config.Initial.Master("m")
	if !reflect.DeepEqual(back.Settings, m.Settings) || back.Addr != m.Addr || back.ConfigEpoch != 7 ||
		again.Config.Initial.Epoch != 8 || again.Config.MyID != idA || len(again.Config.Known) != 1 || len(back.Replicas) != 2 {
		t.Errorf("read back: %+v", again.Config)
	}
	// Rewriting is idempotent.
	if err := again.Rewrite(st); err != nil {
		t.Fatal(err)
	}
	if twice, _ := os.ReadFile(path); string(twice) != string(got) {
		t.Errorf("rewritten again:\n%s", twice)
	}
}

// DirectiveNames has no duplicates and includes the common directives.
func TestDirectiveNames(t *testing.T) {
	names := DirectiveNames()
	sorted := slices.Clone(names)
	slices.Sort(sorted)
	if len(slices.Compact(sorted)) != len(names) {
		t.Errorf("a directive is listed twice: %v", names)
	}
	for _, want := range []string{"monitor", "down-after-milliseconds", "auth-pass", "known-sentinel", "crash-down-after-milliseconds"} {
		if !slices.Contains(names, want) {
			t.Errorf("%s is missing", want)
		}
	}
}

// Any valid configuration round-trips through a rewrite.
func FuzzConf(f *testing.F) {
	f.Add("sentinel monitor m 127.0.0.1 6379 2\nsentinel auth-pass m \"\\x00 \\n\"\n")
	f.Add("sentinel current-epoch 3\nsentinel announce-ip ::1\nsentinel resolve-hostnames yes\nsentinel monitor 'a b' h 1 1\n")
	f.Add("sentinel monitor m ::1 1 1\nsentinel rename-command m a b\nsentinel known-replica m ::2 5\n")
	f.Fuzz(func(t *testing.T, text string) {
		if strings.Contains(strings.ToLower(text), "include") {
			t.Skip("includes read other files")
		}
		read := func(text string) (*Conf, error) {
			ds, err := conf.Parse("f", text)
			if err != nil {
				return nil, err
			}
			return NewConf("f", ds)
		}
		c, err := read(text)
		if err != nil {
			return
		}
		st := State{Config: c.Config, MyID: idA, Agreed: c.Config.Initial.Clone(), Known: map[string][]KnownSentinel{}}
		written := new(Conf).rewriteText(text, st)
		back, err := read(string(written))
		if err != nil {
			t.Fatalf("%v\n%s", err, written)
		}
		was, is := quorum.DirectivesOf(st.Agreed), quorum.DirectivesOf(back.Config.Initial)
		if !reflect.DeepEqual(was, is) || back.Config.Initial.Epoch != st.Agreed.Epoch {
			t.Errorf("%q\nread back as %q", was, is)
		}
	})
}

package sentinel

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/testsupport/hang"
	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
)

// Differential test: a lone Redis Sentinel and a lone Vedette sentinel, each monitoring a master with
// one replica, must give identical replies.
func TestRepliesMatchRedis(t *testing.T) {
	var masters [2]failover.Addr // separate masters, so the sentinels do not discover each other
	for i := range masters {
		masters[i] = startPair(t)
	}
	file := writeConf(t, fmt.Sprintf("sentinel monitor m %s %d 1\n", masters[0].Host, masters[0].Port))
	theirs := dialSentinel(t, redistest.StartSentinel(t, file))
	ours := dialSentinel(t, startVedette(t, masters[1]))
	waitFor(t, "replica discovered by Redis Sentinel", func() bool { return len(ask(t, theirs, "SENTINEL REPLICAS m").Array) == 1 })
	// Vedette's CKQUORUM also requires a synced replica.
	waitFor(t, "promotable replica", func() bool { return ask(t, ours, "SENTINEL CKQUORUM m").Err() == nil })
	for _, cmd := range deterministicCommands() {
		want, got := ask(t, theirs, cmd), ask(t, ours, cmd)
		if show(want) != show(got) {
			t.Errorf("%s\nRedis: %s\nours:  %s", cmd, show(want), show(got))
		}
	}
	for _, cmd := range []string{"SENTINEL MASTER m", "SENTINEL MASTERS", "SENTINEL REPLICAS m", "SENTINEL SLAVES m"} {
		want, got := fieldNames(ask(t, theirs, cmd)), fieldNames(ask(t, ours, cmd))
		if !slices.Equal(want, got) {
			t.Errorf("%s\nRedis: %q\nours:  %q", cmd, want, got)
		}
	}
	want, got := infoNames(ask(t, theirs, "INFO sentinel")), infoNames(ask(t, ours, "INFO sentinel"))
	want = slices.Insert(want, slices.Index(want, "sentinel_running_scripts"), "sentinel_total_tilt") // new in Redis 8
	if !slices.Equal(want, got) {
		t.Errorf("INFO sentinel\nRedis: %q\nours:  %q", want, got)
	}
}

// deterministicCommands returns commands whose replies do not depend on timing or randomness. Mutating
// commands come last.
func deterministicCommands() []string {
	return []string{
		"PING", "PING hello", "PING a b", "ping", "ROLE", "ROLE x",
		"GET a", "CONFIG GET x", "nosuch " + strings.Repeat("a", 200), "MULTI", "ECHO x",
		"PUBLISH a b", "PUBLISH __sentinel__:hello nonsense", "PUBLISH a",
		"SUBSCRIBE", "PSUBSCRIBE", "UNSUBSCRIBE", "PUNSUBSCRIBE", "UNSUBSCRIBE a",
		"AUTH x", "AUTH default x", "AUTH other x", "AUTH a b c",
		"HELLO 4", "HELLO x", "HELLO 2 NONSENSE", "HELLO 2 SETNAME", "HELLO 2 AUTH other x",
		"CLIENT", "CLIENT NONSENSE", "CLIENT GETNAME", "CLIENT SETNAME a", "CLIENT GETNAME", "CLIENT SETNAME",
		"CLIENT LIST TYPE x", "CLIENT LIST ID x", "CLIENT LIST x", "CLIENT KILL 1.2.3.4:5", "CLIENT KILL ID x",
		"CLIENT KILL ID 0", "CLIENT KILL TYPE x", "CLIENT KILL USER x", "CLIENT KILL ID 100000", "CLIENT KILL ID",
		"CLIENT NO-EVICT on", "CLIENT NO-EVICT x", "CLIENT REPLY x", "CLIENT REPLY on", "CLIENT GETREDIR",
		"CLIENT UNBLOCK 1", "CLIENT UNBLOCK x", "CLIENT UNBLOCK 1 x",
		"COMMAND NONSENSE", "COMMAND COUNT x", "COMMAND INFO nosuch", "COMMAND DOCS nosuch",
		"COMMAND GETKEYS get a", "COMMAND GETKEYS ping a", "COMMAND INFO ping", "COMMAND INFO role",
		"SENTINEL", "SENTINEL nonsense", "SENTINEL MASTER", "SENTINEL MASTER nosuch", "SENTINEL MASTERS x",
		"SENTINEL REPLICAS nosuch", "SENTINEL SLAVES nosuch", "SENTINEL SLAVES", "SENTINEL SENTINELS nosuch", "SENTINEL SENTINELS m",
		"SENTINEL GET-MASTER-ADDR-BY-NAME nosuch", "SENTINEL GET-MASTER-ADDR-BY-NAME",
		"SENTINEL IS-MASTER-DOWN-BY-ADDR 127.0.0.1 1 0 *", "SENTINEL IS-MASTER-DOWN-BY-ADDR 127.0.0.1 x 0 *",
		"SENTINEL IS-MASTER-DOWN-BY-ADDR 127.0.0.1 1 x *", "SENTINEL IS-MASTER-DOWN-BY-ADDR 127.0.0.1 1 0",
		"SENTINEL CKQUORUM m", "SENTINEL CKQUORUM nosuch", "SENTINEL CKQUORUM",
		"SENTINEL INFO-CACHE nosuch", "SENTINEL PENDING-SCRIPTS", "SENTINEL MYID x",
		"SENTINEL FAILOVER nosuch", "SENTINEL FAILOVER", "SENTINEL RESET nosuch*", "SENTINEL REMOVE nosuch", "SENTINEL REMOVE",
		"SENTINEL MONITOR a b c d", "SENTINEL MONITOR a b 1 0", "SENTINEL MONITOR a b 1 -1", "SENTINEL MONITOR a b 1 1",
		"SENTINEL MONITOR a 127.0.0.1 100000 1", "SENTINEL MONITOR a 127.0.0.1 -1 1", "SENTINEL MONITOR m 127.0.0.1 1 1",
		"SENTINEL MONITOR a b c", "SENTINEL SET", "SENTINEL SET m a", "SENTINEL SET nosuch a b", "SENTINEL SET m a b",
		"SENTINEL SET m quorum x", "SENTINEL SET m quorum 0", "SENTINEL SET m down-after-milliseconds -1",
		"SENTINEL SET m parallel-syncs 0", "SENTINEL SET m failover-timeout x", "SENTINEL SET m rename-command a",
		"SENTINEL SET m notification-script /bin/true", "SENTINEL SET m quorum",
		"SENTINEL SET m parallel-syncs 2 quorum x", "SENTINEL SET m parallel-syncs 3 quorum 1",
		"SENTINEL FLUSHCONFIG", "SENTINEL FLUSHCONFIG x",
		"SENTINEL MONITOR b 127.0.0.1 1 1", "SENTINEL GET-MASTER-ADDR-BY-NAME b", "SENTINEL REMOVE b",
		"SENTINEL CKQUORUM b",
		"SHUTDOWN ABORT", "SHUTDOWN x",
	}
}

// startPair runs a Redis master and replica until the test ends.
func startPair(t *testing.T) failover.Addr {
	t.Helper()
	master, err := failover.ParseAddr(redistest.Start(t, "--repl-diskless-sync-delay", "0"))
	if err != nil {
		t.Fatal(err)
	}
	redistest.Start(t, "--replicaof", master.Host, strconv.Itoa(master.Port))
	return master
}

// startVedette runs an in-process Vedette sentinel.
func startVedette(t *testing.T, master failover.Addr) (addr string) {
	t.Helper()
	port := redistest.FreePort(t)
	s, err := New(Options{
		Version: "0", Log: zerolog.Nop(), Disk: NewMemoryDisk(),
		Config: Config{Port: port, Bind: []string{"127.0.0.1"}, Initial: &failover.Agreed{Masters: []failover.Master{{
			Name: "m", Addr: master, First: master, FirstQuorum: 1, Settings: failover.DefaultSettings(1),
		}}}},
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- s.Run(ctx) }()
	t.Cleanup(func() {
		stop()
		if err := <-ended; err != nil {
			t.Errorf("Run = %v", err)
		}
	})
	return "127.0.0.1:" + strconv.Itoa(port)
}

func dialSentinel(t *testing.T, addr string) *client.Conn {
	t.Helper()
	var conn *client.Conn
	waitFor(t, "sentinel "+addr, func() (ok bool) {
		var err error
		conn, err = client.Dial(t.Context(), "tcp", addr, client.Options{})
		return err == nil
	})
	t.Cleanup(func() { conn.Close() })
	return conn
}

func ask(t *testing.T, c *client.Conn, cmd string) resp.Value {
	t.Helper()
	var args []any
	for w := range strings.FieldsSeq(cmd) {
		args = append(args, w)
	}
	ctx, cancel := context.WithTimeout(t.Context(), hang.Timeout)
	defer cancel()
	v, err := c.Do(ctx, args...)
	if err != nil && v.Err() == nil {
		t.Fatalf("%s: %v", cmd, err)
	}
	return v
}

// show formats a reply, including its RESP type.
func show(v resp.Value) string {
	if v.Null {
		return string(v.Kind) + "null"
	}
	switch v.Kind {
	case resp.KindArray:
		parts := make([]string, len(v.Array))
		for i, e := range v.Array {
			parts[i] = show(e)
		}
		return "[" + strings.Join(parts, " ") + "]"
	case resp.KindInt:
		return ":" + strconv.FormatInt(v.Int, 10)
	}
	return string(v.Kind) + strconv.Quote(v.Text())
}

// fieldNames returns the keys of a map reply, or of the first map in an array.
func fieldNames(v resp.Value) (names []string) {
	if len(v.Array) > 0 && v.Array[0].Kind == resp.KindArray {
		return fieldNames(v.Array[0])
	}
	for i := 0; i < len(v.Array); i += 2 {
		names = append(names, v.Array[i].Text())
	}
	return names
}

func infoNames(v resp.Value) (names []string) {
	for line := range strings.Lines(v.Text()) {
		name, _, _ := strings.Cut(line, ":")
		names = append(names, strings.TrimSpace(name))
	}
	return names
}

// waitFor polls ok in real time, since external processes cannot use virtual time.
func waitFor(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for deadline := time.Now().Add(hang.Timeout); !ok(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting for %s", what)
		}
	}
}

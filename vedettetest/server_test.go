package vedettetest_test

import (
	"context"
	"errors"
	"os"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/vedette-ha/vedette/internal/testsupport/hang"
	"github.com/vedette-ha/vedette/vedettetest"
)

// connect returns a go-redis client with no retries and read timeout d.
func connect(t *testing.T, s *vedettetest.Server, d time.Duration) *redis.Client {
	t.Helper()
	db := redis.NewClient(&redis.Options{Addr: s.Addr(), ReadTimeout: d, MaxRetries: -1, DialerRetries: 1})
	t.Cleanup(func() { db.Close() })
	return db
}

const testTimeout = hang.Timeout

// must returns a command's result, failing the test on error.
func must[T any](t *testing.T, cmd interface{ Result() (T, error) }) T {
	t.Helper()
	v, err := cmd.Result()
	if err != nil {
		t.Fatal(err)
	}
	return v
}

// Servers in one test are isolated from each other and accept redis.conf directives.
func TestServersAreSeparate(t *testing.T) {
	ctx := t.Context()
	a, b := vedettetest.Start(t), vedettetest.Start(t, "databases 2", "maxmemory 10mb")
	must(t, connect(t, a, testTimeout).Set(ctx, "k", "v", 0))
	db := connect(t, b, testTimeout)
	if n := must(t, db.DBSize(ctx)); n != 0 {
		t.Errorf("the second server has %d keys", n)
	}
	if got := must(t, db.ConfigGet(ctx, "maxmemory"))["maxmemory"]; got != "10485760" {
		t.Errorf("maxmemory is %s", got)
	}
}

// A key expires once Advance reaches its TTL, and not earlier.
func TestAdvance(t *testing.T) {
	ctx := t.Context()
	s := vedettetest.Start(t)
	db := connect(t, s, testTimeout)
	must(t, db.Set(ctx, "session", "alice", time.Hour))
	s.Advance(59 * time.Minute)
	must(t, db.Get(ctx, "session"))
	s.Advance(time.Minute)
	if v, err := db.Get(ctx, "session").Result(); !errors.Is(err, redis.Nil) {
		t.Errorf("GET = %q, %v after an hour", v, err)
	}
}

// A frozen server accepts connections but does not reply. After Thaw, it executes the pending commands.
func TestFreeze(t *testing.T) {
	ctx := t.Context()
	s := vedettetest.Start(t)
	db := connect(t, s, testTimeout)
	must(t, db.Ping(ctx))
	s.Freeze()
	if err := connect(t, s, 20*time.Millisecond).Ping(ctx).Err(); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("PING = %v while it is frozen", err)
	}
	result := make(chan error, 1)
	go func() { result <- db.Set(context.WithoutCancel(ctx), "k", "v", 0).Err() }()
	select {
	case err := <-result:
		t.Errorf("SET = %v while it is frozen", err)
	case <-time.After(20 * time.Millisecond):
	}
	s.Thaw()
	if err := <-result; err != nil {
		t.Error(err)
	}
}

// Killing a frozen server fails its pending commands, and Kill is idempotent.
func TestKill(t *testing.T) {
	ctx := t.Context()
	s := vedettetest.Start(t)
	db := connect(t, s, testTimeout)
	must(t, db.Ping(ctx))
	s.Freeze()
	result := make(chan error, 1)
	go func() { result <- db.Set(context.WithoutCancel(ctx), "k", "v", 0).Err() }()
	s.Kill()
	if err := <-result; err == nil {
		t.Error("a killed server replied")
	}
	if err := db.Ping(ctx).Err(); err == nil {
		t.Error("a killed server accepted a connection")
	}
	s.Kill()
}

// A replica acknowledges its master's writes, except while frozen.
func TestReplica(t *testing.T) {
	ctx := t.Context()
	master := vedettetest.Start(t)
	replica := vedettetest.Start(t, "replicaof 127.0.0.1 "+master.Port())
	db := connect(t, master, testTimeout)
	written := func(value string, within time.Duration) int64 {
		must(t, db.Set(ctx, "k", value, 0))
		return must(t, db.Wait(ctx, 1, within))
	}
	if n := written("one", testTimeout); n != 1 {
		t.Fatalf("%d replicas have the write", n)
	}
	replica.Freeze()
	if n := written("two", 20*time.Millisecond); n != 0 {
		t.Errorf("%d replicas have the write while the only one is frozen", n)
	}
	replica.Thaw()
	if n := written("three", testTimeout); n != 1 {
		t.Errorf("%d replicas have the write after the thaw", n)
	}
	if v := must(t, connect(t, replica, testTimeout).Get(ctx, "k")); v != "three" {
		t.Errorf("the replica has %q", v)
	}
}

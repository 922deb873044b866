package failover

import (
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/reference/loopback"
)

// The set that vedette dev, the demo and the benchmarks start requires TLS and passwords, runs in no-loss
// mode, and hides a crash from the clients of its local proxy.
func TestLoopbackIsTheReferenceDeployment(t *testing.T) {
	harness.Parallel(t)
	ctx := t.Context()
	set, err := loopback.Start(ctx, loopback.Config{Dir: t.TempDir(), Ports: harness.Ports, Binary: harness.Vedette})
	harness.Must(t, err)
	defer set.Close()
	if _, err := harness.QueryAddr(set.Servers[0].Addr(), "PING"); err == nil {
		t.Error("a data server replies without TLS")
	}
	if _, err := harness.QueryAddr(set.Proxy.Addr(), "GET", "n"); err == nil {
		t.Error("the proxy serves a client without a password")
	}
	d := admin.Open(set.Admin)
	defer d.Close()
	for name, want := range map[string]string{"appendfsync": "always", "repl-diskless-sync-delay": "0"} {
		if v, err := d.Data(ctx, set.Addr(0), "CONFIG", "GET", name); err != nil || v.Array[1].Text() != want {
			t.Errorf("%s: %v, %v", name, v, err)
		}
	}
	if v, err := d.Sentinel(ctx, set.Sentinels[0].Addr(), "CLIENT", "LIST"); err != nil || !strings.Contains(v.Text(), "user=local-proxy") {
		t.Errorf("the local proxy does not use its own user: %v, %s", err, v.Text())
	}
	c := redis.NewClient(&redis.Options{Addr: set.Proxy.Addr(), Password: set.Password(), MaxRetries: -1, ReadTimeout: harness.WaitTimeout})
	defer c.Close()
	set.Servers[0].Kill()
	if n, err := c.Incr(ctx, "n").Result(); err != nil || n != 1 {
		t.Fatalf("INCR after a crash: %v, %v", n, err)
	}
	if master, err := set.WaitReplaced(ctx, 0); err != nil || master == 0 {
		t.Fatalf("master %d: %v", master, err)
	}
}

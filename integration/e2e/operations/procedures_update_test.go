package operations

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/vedette-ha/vedette/integration/internal/harness"
)

// revision0 is the last release whose vedette init wrote revision 0 of the reference deployment.
const revision0 = "f198edf"

// A deployment of that release is upgraded and updated under a writing client, while a host is down. The
// result survives a crash of everything, and serves a local proxy through the loss of the master's host.
func TestLongUpdateDeployment(t *testing.T) {
	harness.NeedLong(t)
	harness.Parallel(t)
	old, f := harness.BuildRelease(t, revision0), harness.NewFleet(t)
	f.Binary = old
	f.Run(harness.CodeOf(t, "how-to/install.md", "Installation", "")...)
	f.Binary = harness.Vedette
	w := startWriter(f)
	f.Run("vedette cli -e -h 10.0.0.1 -p 26379 sentinel set mymaster failover-timeout 50000")
	f.Fails("vedette init --update --dry-run", "all data servers: add the user local-proxy",
		"all data servers: too old for client-list-without-permission; upgrade first", "all sentinels: too old for crash-down-after-milliseconds")
	f.Run(`test -z "$(grep -rl local-proxy vedette-deploy hosts/*/var/lib/*/*.conf; vedette cli -h 10.0.0.1 -p 6379 acl users | grep local-proxy)"`)

	f.Run(`for host in 10.0.0.1 10.0.0.2 10.0.0.3; do ssh $host install /dev/stdin /usr/local/bin/vedette < "$BINARY"; done
		for host in 10.0.0.3 10.0.0.2 10.0.0.1; do ssh $host systemctl restart vedette-sentinel vedette-server; done`)
	f.AwaitHealthy()
	down := map[bool]string{true: "10.0.0.2", false: "10.0.0.3"}[f.Master() == "10.0.0.3"]
	f.Run("ssh " + down + " systemctl stop vedette-sentinel vedette-server")
	f.Fails("vedette init --update", "bundles/application.tar", "data server "+down+":6379: connection refused", "failover-timeout 50000", "incomplete")
	f.Run("ssh " + down + " systemctl start vedette-sentinel vedette-server")
	f.Eventually(func() error {
		if out, err := f.Try(harness.CodeOf(t, "how-to/upgrade.md", "Updating the configuration", "")[0]); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	})
	const savePoints = "vedette cli -e -h 10.0.0.1 -p 6379 config get save"
	f.Run(savePoints+" | grep 3600", "vedette init --update | grep -e --drop-save-points")
	f.Run("vedette init --update --drop-save-points", `test "$(`+savePoints+`)" = save`)
	f.Run(harness.CodeOf(t, "how-to/install.md", "Connecting applications", "")...)

	f.Run("for host in 10.0.0.1 10.0.0.2 10.0.0.3; do ssh $host systemctl kill vedette-server vedette-sentinel; done")
	f.RestartEverything()
	f.AwaitHealthy()
	// With the update complete, the command lists every difference from the reference.
	const want = "Kept, although the reference deployment differs:\n  all sentinels: failover-timeout 50000 (the reference has 60000)\nThe deployment is already up to date.\n"
	f.Eventually(func() error {
		if out, err := f.Try("vedette init --update"); err != nil || out != want {
			return fmt.Errorf("after a restart of everything, got %v:\n%swant:\n%s", err, out, want)
		}
		return nil
	})
	if out := f.Run("vedette cli -e -h 10.0.0.1 -p 26379 sentinel desired mymaster get"); strings.Contains(out, "auth-pass") {
		t.Error("the sentinel reveals its password")
	}
	f.CheckLocalProxy()
	loseMasterHost(t, f)
	w.awaitProgress()
	w.verify()

	// The old release can still renew the hosts' certificates, from either version's bundles.
	f.Run("vedette init --renew; " + old + " install vedette-deploy/bundles/10.0.0.1.tar --root hosts/10.0.0.1; " + old + " init --renew")
}

// The manual's upgrade of that release goes unnoticed by a client with default settings, whose proxy is
// still the old one.
func TestLongUpgradeUnderDefaultClient(t *testing.T) {
	harness.NeedLong(t)
	harness.Alone(t)
	old, f := harness.BuildRelease(t, revision0), harness.NewFleet(t)
	f.Binary = old
	f.Run(harness.CodeOf(t, "how-to/install.md", "Installation", "")...)
	f.Binary = harness.Vedette
	port := harness.FreePort(t)
	harness.Launch(t, old, port, f.Dir, "proxy", "--profile", f.Dir+"/vedette-deploy/profile", "--lend-certificate",
		"--bind", "127.0.0.1", "--port", strconv.Itoa(port))
	login, err := f.ApplicationLogin("server")
	f.Check(err)
	client := redis.NewClient(&redis.Options{Addr: fmt.Sprint("127.0.0.1:", port), Password: login.Password})
	defer client.Close()
	f.Eventually(func() error { return client.Set(t.Context(), "count", 0, 0).Err() })

	var count atomic.Int64
	var writing sync.WaitGroup
	ctx, stop := context.WithCancel(t.Context())
	defer writing.Wait()
	defer stop()
	writing.Go(func() {
		for pace := time.Tick(10 * time.Millisecond); ctx.Err() == nil; <-pace {
			if got, err := client.Incr(t.Context(), "count").Result(); got != count.Add(1) || err != nil {
				t.Errorf("INCR: %d, %v; want %d", got, err, count.Load())
				return
			}
		}
	})
	f.Run(`ln -s "$BINARY" vedette`, harness.CodeOf(t, "how-to/upgrade.md", "Upgrade", "")[0])
	f.Run(harness.CodeOf(t, "how-to/upgrade.md", "Updating the configuration", "")[0])
	for _, host := range f.Hosts() {
		for _, port := range []string{"6379", "26379"} {
			f.Run("vedette cli -e -h " + host + " -p " + port + ` info server | grep -F "vedette_version:$(vedette version | cut -d ' ' -f 2)"`)
		}
	}
	upgraded := count.Load()
	f.Eventually(func() error {
		if count.Load() == upgraded && !t.Failed() {
			return errors.New("no write succeeds after the upgrade")
		}
		return nil
	})
}

package clients

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/gomodule/redigo/redis"
	goredis "github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/integration/internal/workload"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// Popular client libraries and applications, running concurrently, discover the new master through
// Vedette sentinels. The first failover follows a master crash. The second is a planned failover, which
// must not lose any acknowledged write.
func TestLongClients(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	s := harness.StartSet(t, harness.Plain)
	clients := startClients(t, s)
	workload.AwaitWrites(t, clients)

	old := s.Servers[0]
	old.Kill()
	master := s.AwaitMaster(old)
	workload.AwaitWrites(t, clients)

	old.Restart()
	harness.Eventually(t, func() error { return s.CheckTopology(master) })
	s.AwaitSettled()
	from := workload.LastAcked(clients)
	next := s.FailOver(s.Sentinels[0])
	workload.AwaitWrites(t, clients)
	to := workload.LastAcked(clients)
	p := harness.Dial(t, next)
	for i, c := range clients {
		for n := from[i]; n <= to[i] && !c.CountsJobs; n++ {
			if r := p.Do("GET", c.Key(int(n))); r.Text != strconv.FormatInt(n, 10) {
				t.Errorf("%s lost write %d of %d to %d: %q", c.Name, n, from[i], to[i], r.Raw)
			}
		}
	}
}

// startClients runs every installed client until the test ends.
func startClients(t *testing.T, s *harness.Set) []*workload.Progress {
	t.Helper()
	ctx, stop := context.WithCancel(context.Background())
	var clients []*workload.Progress
	var ended []chan struct{}
	start := func(name string, countsJobs bool, run func(ctx context.Context, c *workload.Progress)) {
		c, done := &workload.Progress{Name: name, CountsJobs: countsJobs}, make(chan struct{})
		clients, ended = append(clients, c), append(ended, done)
		go func() {
			defer close(done)
			run(ctx, c)
		}()
	}
	addrs := harness.Addrs(s.Sentinels)
	start("go-redis", false, func(ctx context.Context, c *workload.Progress) { runGoRedis(ctx, c, addrs) })
	start("rueidis", false, func(ctx context.Context, c *workload.Progress) { runRueidis(ctx, c, addrs) })
	start("redigo", false, func(ctx context.Context, c *workload.Progress) { runRedigo(ctx, c, addrs) })
	start("rueidis cache", true, func(ctx context.Context, c *workload.Progress) { runRueidisCache(ctx, c, addrs) })
	start("asynq", true, func(ctx context.Context, c *workload.Progress) { runAsynq(ctx, c, addrs) })
	for _, script := range append(workload.ScriptedClients(), workload.ScriptedApplications()...) {
		argv := script.Argv(t)
		if argv == nil {
			continue
		}
		start(script.Name, script.CountsJobs, func(ctx context.Context, c *workload.Progress) {
			cmd := exec.CommandContext(ctx, argv[0], append(append(argv[1:], c.Name, harness.MasterName), addrs...)...)
			cmd.Env = append(os.Environ(), script.Env...)
			if err := workload.RunClientScript(cmd, c); err != nil && ctx.Err() == nil {
				t.Errorf("%s: %v", c.Name, err)
			}
		})
	}
	t.Cleanup(func() {
		stop()
		for _, done := range ended {
			<-done
		}
	})
	return clients
}

// write calls set with consecutive sequence numbers until ctx is done, retrying failed writes.
func write(ctx context.Context, c *workload.Progress, set func(ctx context.Context, key, value string) error) {
	for n := 1; ctx.Err() == nil; {
		// Not a limit: a write that times out is retried.
		once, cancel := context.WithTimeout(ctx, 5*time.Second)
		if err := set(once, c.Key(n), strconv.Itoa(n)); err == nil {
			c.RecordAck(n)
			n++
		}
		cancel()
		select {
		case <-time.After(workload.ClientPause):
		case <-ctx.Done():
		}
	}
}

func runGoRedis(ctx context.Context, c *workload.Progress, sentinels []string) {
	rdb := goredis.NewFailoverClient(&goredis.FailoverOptions{MasterName: harness.MasterName, SentinelAddrs: sentinels})
	defer rdb.Close()
	write(ctx, c, func(ctx context.Context, key, value string) error {
		return rdb.Set(ctx, key, value, 0).Err()
	})
}

func runRueidis(ctx context.Context, c *workload.Progress, sentinels []string) {
	var rdb rueidis.Client
	defer func() {
		if rdb != nil {
			rdb.Close()
		}
	}()
	write(ctx, c, func(ctx context.Context, key, value string) (err error) {
		if rdb == nil {
			rdb, err = rueidis.NewClient(rueidis.ClientOption{InitAddress: sentinels,
				Sentinel: rueidis.SentinelOption{MasterSet: harness.MasterName}, DisableCache: true})
			if err != nil {
				rdb = nil
				return err
			}
		}
		return rdb.Do(ctx, rdb.B().Set().Key(key).Value(value).Build()).Error()
	})
}

// runRedigo queries the sentinels in the pool's dial function, as redigo's documentation suggests,
// because redigo has no built-in Sentinel support.
func runRedigo(ctx context.Context, c *workload.Progress, sentinels []string) {
	pool := &redis.Pool{
		MaxIdle: 1,
		DialContext: func(ctx context.Context) (redis.Conn, error) {
			addr, err := redigoMaster(ctx, sentinels)
			if err != nil {
				return nil, err
			}
			return redis.DialContext(ctx, "tcp", addr, redis.DialReadTimeout(2*time.Second))
		},
		TestOnBorrow: func(conn redis.Conn, _ time.Time) error {
			role, err := redis.Values(conn.Do("ROLE"))
			if err != nil {
				return err
			}
			if name, _ := redis.String(role[0], nil); name != "master" {
				return errors.New("not a master any more")
			}
			return nil
		},
	}
	defer pool.Close()
	write(ctx, c, func(ctx context.Context, key, value string) error {
		conn, err := pool.GetContext(ctx)
		if err != nil {
			return err
		}
		defer conn.Close()
		_, err = redis.DoContext(conn, ctx, "SET", key, value)
		return err
	})
}

// redigoMaster returns the master address from the first sentinel that responds.
func redigoMaster(ctx context.Context, sentinels []string) (string, error) {
	err := errors.New("no sentinel")
	for _, s := range sentinels {
		var conn redis.Conn
		if conn, err = redis.DialContext(ctx, "tcp", s, redis.DialReadTimeout(2*time.Second)); err != nil {
			continue
		}
		var addr []string
		addr, err = redis.Strings(conn.Do("SENTINEL", "get-master-addr-by-name", harness.MasterName))
		conn.Close()
		if err == nil && len(addr) == 2 {
			return net.JoinHostPort(addr[0], addr[1]), nil
		}
	}
	return "", fmt.Errorf("no master address from %s: %w", strings.Join(sentinels, ", "), err)
}

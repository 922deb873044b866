package integration

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gomodule/redigo/redis"
	goredis "github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"
)

// client tracks a continuous writer that uses an unmodified client library.
type client struct {
	name       string
	countsJobs bool         // acked counts completed jobs instead of written keys
	acked      atomic.Int64 // sequence number of the last acknowledged write

	outOfSequence atomic.Int64 // counts sequence numbers that did not follow the previous one
}

func (c *client) recordAck(n int) {
	if previous := c.acked.Swap(int64(n)); previous != 0 && int64(n) != previous+1 {
		c.outOfSequence.Add(1)
	}
}

// key returns the unique key for write n.
func (c *client) key(n int) string { return c.name + ":" + strconv.Itoa(n) }

// clientPause is the delay between writes. It keeps clients from starving each other of CPU on a small
// host.
const clientPause = 5 * time.Millisecond

// Popular client libraries and applications, running concurrently, discover the new master through
// Vedette sentinels. The first failover follows a master crash. The second is a planned failover, which
// must not lose any acknowledged write.
func TestLongClients(t *testing.T) {
	needLong(t)
	t.Parallel()
	s := newSet(t, vedette, vedette, vedette)
	s.addSentinels(vedette, 3)
	clients := startClients(t, s)
	awaitWrites(t, clients)

	old := s.data[0]
	old.Kill()
	master := s.awaitMaster(old)
	awaitWrites(t, clients)

	old.restart()
	eventually(t, func() error { return s.checkTopology(master) })
	s.awaitSettled()
	from := lastAcked(clients)
	next := s.failOver(s.sentinels[0])
	awaitWrites(t, clients)
	to := lastAcked(clients)
	p := dial(t, next)
	for i, c := range clients {
		for n := from[i]; n <= to[i] && !c.countsJobs; n++ {
			if r := p.do("GET", c.key(int(n))); r.text != strconv.FormatInt(n, 10) {
				t.Errorf("%s lost write %d of %d to %d: %q", c.name, n, from[i], to[i], r.raw)
			}
		}
	}
}

// lastAcked returns the sequence number of each client's last acknowledged write.
func lastAcked(clients []*client) []int64 {
	ns := make([]int64, len(clients))
	for i, c := range clients {
		ns[i] = c.acked.Load()
	}
	return ns
}

// awaitWrites waits until every client has completed a write that it started after this call.
func awaitWrites(t *testing.T, clients []*client) {
	t.Helper()
	from := lastAcked(clients)
	eventually(t, func() error {
		for i, c := range clients {
			if n := c.acked.Load(); n < from[i]+3 && !t.Failed() {
				return fmt.Errorf("%s makes no progress: %d writes, then %d", c.name, from[i], n)
			}
		}
		return nil
	})
}

// startClients runs every installed client until the test ends.
func startClients(t *testing.T, s *replicaSet) []*client {
	t.Helper()
	ctx, stop := context.WithCancel(context.Background())
	var clients []*client
	var ended []chan struct{}
	start := func(name string, countsJobs bool, run func(ctx context.Context, c *client)) {
		c, done := &client{name: name, countsJobs: countsJobs}, make(chan struct{})
		clients, ended = append(clients, c), append(ended, done)
		go func() {
			defer close(done)
			run(ctx, c)
		}()
	}
	var addrs []string
	for _, p := range s.sentinels {
		addrs = append(addrs, p.Addr())
	}
	start("go-redis", false, func(ctx context.Context, c *client) { runGoRedis(ctx, c, addrs) })
	start("rueidis", false, func(ctx context.Context, c *client) { runRueidis(ctx, c, addrs) })
	start("redigo", false, func(ctx context.Context, c *client) { runRedigo(ctx, c, addrs) })
	start("rueidis cache", true, func(ctx context.Context, c *client) { runRueidisCache(ctx, c, addrs) })
	start("asynq", true, func(ctx context.Context, c *client) { runAsynq(ctx, c, addrs) })
	for _, script := range append(scriptedClients(), scriptedApplications()...) {
		argv := script.argv(t)
		if argv == nil {
			continue
		}
		start(script.name, script.countsJobs, func(ctx context.Context, c *client) {
			cmd := exec.CommandContext(ctx, argv[0], append(append(argv[1:], c.name, setName), addrs...)...)
			cmd.Env = append(os.Environ(), script.env...)
			if err := runClientScript(cmd, c); err != nil && ctx.Err() == nil {
				t.Errorf("%s: %v", c.name, err)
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
func write(ctx context.Context, c *client, set func(ctx context.Context, key, value string) error) {
	for n := 1; ctx.Err() == nil; {
		once, cancel := context.WithTimeout(ctx, 5*time.Second)
		if err := set(once, c.key(n), strconv.Itoa(n)); err == nil {
			c.recordAck(n)
			n++
		}
		cancel()
		select {
		case <-time.After(clientPause):
		case <-ctx.Done():
		}
	}
}

func runGoRedis(ctx context.Context, c *client, sentinels []string) {
	rdb := goredis.NewFailoverClient(&goredis.FailoverOptions{MasterName: setName, SentinelAddrs: sentinels})
	defer rdb.Close()
	write(ctx, c, func(ctx context.Context, key, value string) error {
		return rdb.Set(ctx, key, value, 0).Err()
	})
}

func runRueidis(ctx context.Context, c *client, sentinels []string) {
	var rdb rueidis.Client
	defer func() {
		if rdb != nil {
			rdb.Close()
		}
	}()
	write(ctx, c, func(ctx context.Context, key, value string) (err error) {
		if rdb == nil {
			rdb, err = rueidis.NewClient(rueidis.ClientOption{InitAddress: sentinels,
				Sentinel: rueidis.SentinelOption{MasterSet: setName}, DisableCache: true})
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
func runRedigo(ctx context.Context, c *client, sentinels []string) {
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
		addr, err = redis.Strings(conn.Do("SENTINEL", "get-master-addr-by-name", setName))
		conn.Close()
		if err == nil && len(addr) == 2 {
			return net.JoinHostPort(addr[0], addr[1]), nil
		}
	}
	return "", fmt.Errorf("no master address from %s: %w", strings.Join(sentinels, ", "), err)
}

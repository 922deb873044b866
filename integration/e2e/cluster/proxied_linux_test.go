package cluster

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/platform/child"
	"github.com/vedette-ha/vedette/internal/reference/loopback"
	"github.com/vedette-ha/vedette/internal/slot"
	"github.com/vedette-ha/vedette/internal/testsupport/fdstoretest"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// counters is the number of keys that each client increments in turn, also in testdata/proxied.
const counters = 16

// proxiedCluster is the sharded reference deployment with clients that have only an address and a password.
type proxiedCluster struct {
	*loopback.Set
	t       *testing.T
	store   *fdstoretest.Manager
	clients []*clusterClient
}

func startProxiedCluster(t *testing.T) *proxiedCluster {
	size := harness.HostSize(t)
	set, err := loopback.Open(loopback.Config{Dir: t.TempDir(), Ports: harness.Ports, Binary: harness.Vedette, Shards: 2,
		ServerLines: size.ServerLines(), SentinelEnv: size.ProxyEnv()})
	harness.Must(t, err)
	t.Cleanup(func() {
		set.Close()
		for _, p := range set.Processes() {
			if log, _ := os.ReadFile(filepath.Join(p.Dir, "log")); t.Failed() {
				t.Logf("%s on port %d:\n%s", filepath.Base(p.Dir), p.Port, log[max(0, len(log)-8000):])
			}
		}
	})
	c, p := &proxiedCluster{Set: set, t: t, store: fdstoretest.Start(t, 64)}, set.Proxy
	p.Program, p.Args = "sh", append([]string{"-c", `LISTEN_PID=$$ exec "$0" "$@"`, p.Program}, p.Args...)
	p.Env = append(p.Env, "NOTIFY_SOCKET="+c.store.Socket)
	p.Env = append(p.Env, size.ProxyEnv()...)
	harness.Must(t, set.Start(t.Context()))
	return c
}

func (c *proxiedCluster) startClients() {
	t, ctx, addr := c.t, c.t.Context(), c.Proxy.Addr()
	goRedis := goredis.NewClusterClient(&goredis.ClusterOptions{Addrs: []string{addr}, Password: c.Password()})
	rue, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{addr}, Password: c.Password()})
	harness.Must(t, err)
	var running sync.WaitGroup
	t.Cleanup(func() { goRedis.Close(); rue.Close(); running.Wait() })
	script := goredis.NewScript("return redis.call('INCR', KEYS[1])")
	for name, incr := range map[string]func(key string) (int64, error){
		"rueidis":         func(key string) (int64, error) { return rue.Do(ctx, rue.B().Incr().Key(key).Build()).AsInt64() },
		"go-redis":        func(key string) (int64, error) { return goRedis.Incr(ctx, key).Result() },
		"go-redis-script": func(key string) (int64, error) { return script.Run(ctx, goRedis, []string{key}).Int64() },
		"go-redis-multi":  func(key string) (int64, error) { return incrTogether(ctx, goRedis.TxPipeline(), key, "{"+key+"}a") },
		"go-redis-pipeline": func(key string) (int64, error) {
			return incrTogether(ctx, goRedis.Pipeline(), key, key+"a", key+"b", key+"c")
		},
	} {
		client := &clusterClient{name: name}
		c.clients = append(c.clients, client)
		running.Go(func() {
			client.write(ctx, func(_ string, n int) error {
				count, err := incr(fmt.Sprint(name, ":", (n-1)%counters))
				if err == nil && count != int64((n-1)/counters+1) {
					err = fmt.Errorf("increment %d returned %d", n, count)
				}
				return err
			})
		})
	}
	scripted := scriptedClusterClients("testdata/proxied/")
	for _, client := range scripted {
		client.maySegfault = false
	}
	c.clients = append(c.clients, startScripts(ctx, t, &running, scripted, addr, c.Password())...)
}

// incrTogether increments keys, and returns their common value.
func incrTogether(ctx context.Context, p goredis.Pipeliner, keys ...string) (int64, error) {
	var counts []*goredis.IntCmd
	for _, key := range keys {
		counts = append(counts, p.Incr(ctx, key))
	}
	_, err := p.Exec(ctx)
	if err == nil && slices.ContainsFunc(counts, func(c *goredis.IntCmd) bool { return c.Val() != counts[0].Val() }) {
		err = fmt.Errorf("the counters differ: %v", counts)
	}
	return counts[0].Val(), err
}

// check waits until each client has verified all its counters again.
func (c *proxiedCluster) check(step string) {
	c.t.Helper()
	var goals []int
	for _, client := range c.clients {
		acked, _ := client.progress()
		goals = append(goals, acked+counters+1)
	}
	harness.Eventually(c.t, func() error {
		for i, client := range c.clients {
			if acked, errs := client.progress(); len(errs) > 0 {
				c.t.Fatalf("%s: %s: %s", step, client.name, errs[0])
			} else if acked < goals[i] {
				return fmt.Errorf("%s: %s is stuck at %d", step, client.name, acked)
			}
		}
		return nil
	})
	c.t.Log(time.Now().Format(time.StampMilli), step)
}

// lose stops processes, checks the clients, and restarts the processes. Frozen ones are silent, like a lost host.
func (c *proxiedCluster) lose(step string, signal syscall.Signal, processes ...*child.Process) {
	c.t.Helper()
	for _, p := range processes {
		harness.Must(c.t, p.Signal(signal))
	}
	c.check(step)
	for _, p := range processes {
		p.Kill()
		harness.Must(c.t, p.Start())
	}
	_, err := c.WaitReady(c.t.Context())
	harness.Must(c.t, err)
}

func (c *proxiedCluster) master(shard int) *child.Process {
	i, err := c.MasterOf(c.t.Context(), shard)
	harness.Must(c.t, err)
	return c.Servers[i]
}

// restartProxy is systemctl restart.
func (c *proxiedCluster) restartProxy() {
	p := c.Proxy
	harness.Must(c.t, p.Signal(syscall.SIGTERM))
	<-p.Done()
	var names []string
	p.Files = c.store.Files()
	for _, f := range p.Files {
		names = append(names, f.Name())
	}
	p.Env = append(p.Env, "LISTEN_FDS="+strconv.Itoa(len(names)), "LISTEN_FDNAMES="+strings.Join(names, ":"))
	harness.Must(c.t, p.Start())
}

func (c *proxiedCluster) dial(port int) *harness.Client {
	client := harness.Dial(c.t, harness.At(fmt.Sprint("127.0.0.1:", port)))
	harness.Equal(c.t, client.Do("AUTH", c.Password()).Text, "OK")
	return client
}

// keyInSlot returns a key of a slot.
func keyInSlot(number int) string {
	for i := 0; ; i++ {
		if key := strconv.Itoa(i); slot.Of([]byte(key)) == number {
			return key
		}
	}
}

func TestLongShardsBehindTheProxy(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Alone(t) // the libraries have their default timeouts
	c := startProxiedCluster(t)
	c.checkTools()
	c.startClients()
	c.check("start")

	// The last slot goes from the second shard to the third, and then to the first.
	key, second := keyInSlot(slot.Count-1), c.ProxyPortOf(1)
	movedTo := func(shard int) string { return fmt.Sprint("MOVED 16383 127.0.0.1:", c.ProxyPortOf(shard)) }
	entry, publisher, subscriber, blocked, open := c.dial(c.Proxy.Port), c.dial(second), c.dial(second), c.dial(second), c.dial(second)
	topology := func() string {
		return entry.Do("CLUSTER", "SLOTS").Raw + entry.Do("CLUSTER", "SHARDS").Raw + publisher.Do("CLUSTER", "NODES").Raw
	}
	before := topology()
	harness.Equal(t, entry.Do("GET", key).Text, movedTo(1))
	harness.Equal(t, publisher.Do("READONLY").Text+open.Do("MULTI").Text+open.Do("INCR", key).Text, "OKOKQUEUED")
	subscriber.Do("SSUBSCRIBE", key)
	blocked.Send("BLPOP", key, "0")
	publish := func(text string) {
		publisher.Do("SPUBLISH", key, text)
		harness.Equal(t, harness.ReadOrEOF(subscriber).Raw, string(harness.Encode([]string{"smessage", key, text})))
	}
	publish("before")
	c.lose("a killed master", syscall.SIGKILL, c.master(1))
	publish("after")
	c.lose("a lost host", syscall.SIGSTOP, c.master(0), c.master(1), c.Sentinels[0])
	publish("again")
	harness.Equal(t, topology(), before)

	harness.Must(t, c.Reshard(t.Context(), 3, 0))
	c.check("three shards")
	harness.Equal(t, harness.ReadOrEOF(blocked).Text, movedTo(2))
	harness.Equal(t, strings.Contains(harness.ReadOrEOF(subscriber).Raw, "sunsubscribe"), true)
	third := c.dial(c.ProxyPortOf(2))
	harness.Equal(t, third.Do("INCR", key).Text, "1")
	c.lose("the new shard's master and another killed", syscall.SIGKILL, c.master(2), c.master(1))
	harness.Equal(t, open.Do("EXEC").Text, movedTo(2))
	harness.Equal(t, subscriber.Do("GET", key).Text, movedTo(2))

	harness.Must(t, c.Reshard(t.Context(), 2, time.Second))
	c.check("two shards")
	harness.Equal(t, third.Do("INCR", key).Text, movedTo(0))
	c.restartProxy()
	c.check("a restart of the proxy")
	harness.Equal(t, third.Do("INCR", key).Text, movedTo(0))
	harness.Equal(t, c.dial(c.ProxyPortOf(2)).Do("GET", keyInSlot(0)).Text, fmt.Sprint("MOVED 0 127.0.0.1:", c.ProxyPortOf(0)))
	harness.Equal(t, c.dial(c.ProxyPortOf(0)).Do("GET", key).Text, "1")

	t.Run("the removed shard returns", func(t *testing.T) {
		tier.Need(t, tier.Full)
		harness.Must(t, c.Reshard(t.Context(), 3, 0))
		third.T = t
		harness.Eventually(t, func() error { return third.Try([]string{"GET", key}, "$1\r\n1") })
	})
	c.check("end")
}

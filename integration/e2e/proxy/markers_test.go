package proxy

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/reference"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

func startRedisSet(t *testing.T) *harness.Set {
	t.Helper()
	harness.Need(t, "redis-server")
	return harness.StartSet(t, harness.Plain, harness.RedisServers(3))
}

// awaitNoLossReply repeats SENTINEL SET until its reply has all the given parts. The sentinel hears of proxies, and
// of their permissions, only periodically.
func awaitNoLossReply(s *harness.Set, option, value string, parts ...string) {
	s.T.Helper()
	harness.Eventually(s.T, func() error {
		r, err := harness.Query(s.Sentinels[0], "SENTINEL", "SET", harness.MasterName, option, value)
		for _, part := range parts {
			if !strings.Contains(r.Raw, part) {
				return fmt.Errorf("got %q (%v), want %q", r.Raw, err, part)
			}
		}
		return nil
	})
}

func enableMarkers(s *harness.Set) {
	s.T.Helper()
	for _, p := range s.Servers {
		p.ParkStarts()
	}
	awaitNoLossReply(s, "no-loss", "yes", "+OK")
	s.AwaitNoLossState("safe")
}

// Client libraries notice neither the start of the mode, nor planned failovers, nor its end.
func TestLongClientsInNoLossModeOverRedis(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Alone(t) // a drain waits only 250 ms
	s := startRedisSet(t)
	readPort := harness.FreePort(t)
	x := s.AddProxy("--read-port", fmt.Sprint(readPort))
	x.AwaitMetric(`^vedette_proxy_read_replicas\S* 2`)
	reader := harness.Dial(t, harness.At(fmt.Sprint("127.0.0.1:", readPort)))
	harness.Equal(t, reader.Do("PING").Text, "PONG")
	l := startProxyLoad(t, x)
	l.addGoLibraries()
	l.awaitProgress()
	enableMarkers(s)
	x.AwaitMetric(`^vedette_proxy_marker_members\S* 2`)
	for _, p := range s.Sentinels {
		l.awaitProgress()
		s.FailOver(p)
		l.awaitProgress()
		s.AwaitNoLossState("safe")
	}
	awaitNoLossReply(s, "no-loss", "no", "+OK")
	l.awaitProgress()
	l.checkMessages()
	harness.Equal(t, reader.Do("PUBSUB", "CHANNELS", "__vedette__:*").Raw, "*0\r\n")
}

// The same holds for every installed library and job framework, on servers with a password.
func TestScriptedClientsInNoLossModeOverRedis(t *testing.T) {
	tier.Need(t, tier.Full)
	harness.Alone(t)
	const password = "secret"
	s, file := startRedisSet(t), filepath.Join(t.TempDir(), "password")
	harness.Must(t, os.WriteFile(file, []byte(password), 0o600))
	s.RequirePassword(password)
	x := s.AddProxy("--data-password-file", file)
	enableMarkers(s)
	l := startProxyLoadWith(t, x, goredis.Options{Addr: x.Addr(), Password: password})
	l.addScripts(x.Addr())
	for _, p := range s.Sentinels {
		l.awaitProgress()
		s.FailOver(p)
		l.awaitProgress()
		s.AwaitNoLossState("safe")
	}
	l.checkMessages()
	t.Logf("%d clients ran", len(l.clients))
}

// No acknowledged write is lost through a standalone and an embedded proxy, with TLS, although each master has lost its
// replicas before it crashes.
func TestLongNoLossOverRedis(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	harness.Need(t, "redis-server")
	s := harness.StartSet(t, harness.Only(reference.TLS), harness.RedisServers(3), harness.NoSnapshots, harness.NoSyncDelay,
		harness.SentinelLines("sentinel crash-down-after-milliseconds mymaster 20"), harness.Timeouts(5*time.Second, time.Minute))
	x := s.AddProxy()
	enableMarkers(s)
	w := startSetWriters(t, goredis.Options{Addr: x.Addr()},
		goredis.Options{Addr: fmt.Sprint("127.0.0.1:", s.Sentinels[0].ProxyPort), TLSConfig: s.Sentinels[0].TLS})
	master := s.Servers[0]
	for round := range 4 {
		w.awaitProgress()
		w.slowest.Store(0)
		if round%2 == 1 {
			loseReplicas(t, master)
		}
		master.Kill()
		next := s.AwaitMaster(master)
		w.awaitProgress()
		t.Logf("crash %d: the slowest write took %v; %d errors so far", round, time.Duration(w.slowest.Load()).Round(time.Millisecond), w.errors.Load())
		master.Restart()
		master = next
		s.AwaitNoLossState("safe")
	}
	w.check(master)
}

// loseReplicas disconnects the replicas of master, and returns once they have failed to reconnect.
func loseReplicas(t *testing.T, master *harness.Process) {
	c := harness.Dial(t, master)
	harness.Equal(t, c.Do("ACL", "SETUSER", "default", "-psync", "-sync").Text, "OK")
	harness.Equal(t, c.Do("CLIENT", "KILL", "TYPE", "replica").Raw, ":2\r\n")
	harness.Eventually(t, func() error {
		if refusals := c.Info("errorstats", "errorstat_NOPERM"); refusals == "" {
			return errors.New("no replica has tried to reconnect")
		}
		return nil
	})
}

// setWriters add unique members to a set, and retry after errors.
type setWriters struct {
	t       *testing.T
	stop    func()
	next    atomic.Int64
	acked   sync.Map
	counts  [8]atomic.Int64 // of each writer
	errors  atomic.Int64
	slowest atomic.Int64 // the longest time from a write's first attempt to its acknowledgment
}

func startSetWriters(t *testing.T, options ...goredis.Options) *setWriters {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	w := &setWriters{t: t, stop: func() { cancel(); running.Wait() }}
	t.Cleanup(w.stop)
	for i := range w.counts {
		o := options[i%len(options)]
		o.MaxRetries, o.ReadTimeout = -1, harness.WaitTimeout
		r := goredis.NewClient(&o)
		context.AfterFunc(ctx, func() { r.Close() })
		running.Go(func() {
			for ctx.Err() == nil {
				w.write(ctx, r)
				w.counts[i].Add(1)
				time.Sleep(2 * time.Millisecond)
			}
		})
	}
	return w
}

func (w *setWriters) write(ctx context.Context, r *goredis.Client) {
	member, began := fmt.Sprint(w.next.Add(1)), time.Now()
	for r.SAdd(ctx, "written", member).Err() != nil {
		if ctx.Err() != nil {
			return
		}
		w.errors.Add(1)
		time.Sleep(2 * time.Millisecond)
	}
	w.acked.Store(member, true)
	w.slowest.Store(max(w.slowest.Load(), int64(time.Since(began))))
}

func (w *setWriters) awaitProgress() {
	w.t.Helper()
	for i := range w.counts {
		want := w.counts[i].Load() + 5
		harness.Eventually(w.t, func() error {
			if n := w.counts[i].Load(); n < want {
				return fmt.Errorf("writer %d has finished %d writes, want %d", i, n, want)
			}
			return nil
		})
	}
}

// check stops the writers, and looks for all acknowledged writes on p.
func (w *setWriters) check(p *harness.Process) {
	w.t.Helper()
	w.stop()
	for _, member := range harness.Dial(w.t, p).Do("SMEMBERS", "written").Strings() {
		w.acked.Delete(member)
	}
	lost := 0
	for range w.acked.Range {
		lost++
	}
	if lost > 0 {
		w.t.Errorf("%d of %d acknowledged writes are lost", lost, w.next.Load())
	}
}

func TestNoLossOverRedisChecksPermissions(t *testing.T) {
	harness.Parallel(t)
	s := startRedisSet(t)
	x := s.AddProxy()
	each := func(rules ...string) {
		for _, p := range s.Servers {
			harness.MustOK(t, p.Addr(), append([]string{"ACL", "SETUSER"}, rules...)...)
		}
	}
	each("reader", "on", ">pw", "~*", "+@read")
	harness.MustOK(t, s.Servers[2].Addr(), "ACL", "SETUSER", "app", "on", ">pw", "~*", "+@all")
	awaitNoLossReply(s, "no-loss", "yes", "ACL SETUSER app +publish &__vedette__:*; ACL SETUSER reader +publish &__vedette__:*")
	awaitNoLossReply(s, "no-loss-reads", "local", "+OK")
	awaitNoLossReply(s, "no-loss", "yes", "On "+s.Servers[2].Addr()+", run and persist: ACL SETUSER app +publish &__vedette__:*\r\n")
	each("app", "+publish", "&__vedette__:*")
	each("default", "-acl|list")
	awaitNoLossReply(s, "no-loss", "yes", "ACL SETUSER default +acl|list")
	each("default", "+acl|list")
	enableMarkers(s)
	awaitNoLossReply(s, "no-loss-reads", "confirm", "Cannot confirm reads", "ACL SETUSER reader +publish")
	c := harness.Dial(t, x.Process)
	harness.Equal(t, c.Do("SET", "k", "v").Text, "OK")
	harness.Equal(t, c.Do("AUTH", "reader", "pw").Text, "OK")
	harness.Equal(t, c.Do("GET", "k").Text, "v")
}

// With asynchronous replication, a master that restarts empty and unparked does not grant a lock again.
func TestEmptyRedisMasterGrantsNoLock(t *testing.T) {
	harness.Parallel(t)
	s := startRedisSet(t)
	x, master := s.AddProxy(), s.Servers[0]
	c := harness.Dial(t, x.Process)
	harness.Equal(t, c.Do("SETNX", "lock", "first").Raw, ":1\r\n")
	harness.Equal(t, c.Do("WAIT", "2", "0").Raw, ":2\r\n")
	for _, p := range s.Servers[1:] { // or they would copy the empty dataset
		harness.MustOK(t, p.Addr(), "CONFIG", "SET", "masteruser", "unknown", "masterauth", "wrong")
	}
	master.Kill()
	master.Restart()
	harness.Equal(t, c.Do("SETNX", "lock", "second").Raw, ":0\r\n")
}

// A restarted sentinel knows nothing of the mode until a majority is back. Neither a running nor a new proxy takes that
// for its end.
func TestNoLossOverRedisOutlastsTheSentinels(t *testing.T) {
	harness.Parallel(t)
	s := startRedisSet(t)
	running, restarted := s.AddProxy(), s.AddProxy()
	enableMarkers(s)
	harness.Eventually(t, func() error {
		if conf, err := os.ReadFile(s.Sentinels[0].ConfFile); !strings.Contains(string(conf), "no-loss mymaster yes") {
			return fmt.Errorf("the sentinel has not saved the setting (%v)", err)
		}
		return nil
	})
	for _, p := range s.Sentinels {
		p.Kill()
	}
	restarted.Kill()
	s.Sentinels[0].Restart()
	restarted.Start()
	restarted.Get("/healthz")
	restarted.AwaitMetric(`^vedette_proxy_master_info\S* 1`)
	held := harness.Dial(t, restarted.Process)
	held.Send("INCR", "n")
	restarted.AwaitMetric(`^vedette_proxy_waiting_clients\S* 1`)
	harness.Equal(t, harness.Dial(t, running.Process).Do("INCR", "n").Raw, ":1\r\n")
	running.AwaitMetric(`^vedette_proxy_marker_members\S* 2`)
	s.Sentinels[1].Restart()
	harness.Equal(t, harness.ReadOrEOF(held).Raw, ":2\r\n")
	restarted.AwaitMetric(`^vedette_proxy_marker_members\S* 2`)
}

// The steps of "Moving to Vedette servers" in docs/concepts/no-loss-over-redis.md.
func TestMovingFromRedisToVedetteServers(t *testing.T) {
	harness.Parallel(t)
	s := startRedisSet(t)
	x := s.AddProxy()
	enableMarkers(s)
	w := startSetWriters(t, goredis.Options{Addr: x.Addr()})
	for _, replica := range s.Servers[1:] {
		w.awaitProgress()
		replica.Args = replica.Args[:1]
		s.SwapReplica(replica, harness.Vedette)
		s.AwaitNoLossState("degraded")
	}
	w.awaitProgress()
	awaitNoLossReply(s, "no-loss", "no", "+OK")
	master := s.FailOver(s.Sentinels[0])
	awaitNoLossReply(s, "no-loss", "yes", "+OK")
	w.awaitProgress()
	s.Servers[0].Args = s.Servers[0].Args[:1]
	s.SwapReplica(s.Servers[0], harness.Vedette)
	s.AwaitNoLossState("safe")
	w.awaitProgress()
	w.check(master)
}

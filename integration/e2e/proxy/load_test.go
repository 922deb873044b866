package proxy

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/integration/internal/workload"
)

// proxyLoad runs clients behind a proxy. Each checks its own replies, and fails the test at its first
// error.
//
// Iteration n of a library's workload increments the key NAME twice in a pipeline, twice in MULTI and
// once with EVALSHA. It then pushes n to NAME:out, and blocks until a relay has moved it to NAME:in. Some
// libraries also publish it on the channel NAME, and have a subscriber that reports what it receives.
type proxyLoad struct {
	t           *testing.T
	proxy       harness.Proxy
	options     goredis.Options
	ctx         context.Context
	cancel      context.CancelFunc
	clients     []*workload.Progress
	subscribers []*workload.Progress // also in clients
	running     sync.WaitGroup
	slowest     atomic.Int64 // the duration of go-redis's longest iteration
}

// loadPause is the delay between iterations, which leaves two CPUs enough time for a failover.
const loadPause = 30 * time.Millisecond

// startProxyLoad starts the workload for a go-redis client that never retries, and tolerates long pauses.
func startProxyLoad(t *testing.T, x harness.Proxy) *proxyLoad {
	return startProxyLoadWith(t, x, goredis.Options{Addr: x.Addr(), MaxRetries: -1, ReadTimeout: harness.WaitTimeout})
}

func startProxyLoadWith(t *testing.T, x harness.Proxy, o goredis.Options) *proxyLoad {
	l := &proxyLoad{t: t, proxy: x, options: o}
	l.ctx, l.cancel = context.WithCancel(t.Context())
	t.Cleanup(l.stop)
	const name = "go-redis"
	l.start(name, l.runGoRedis)
	l.startRelay(name)
	l.subscribeGoRedis(name, o.Addr)
	return l
}

// subscribeGoRedis starts a subscriber to the channel of go-redis, behind the proxy at addr.
func (l *proxyLoad) subscribeGoRedis(name, addr string) {
	subscription := l.goRedisAt(addr).Subscribe(l.ctx, "go-redis")
	l.startSubscriber(name, func(c *workload.Progress) error {
		return recordNumbers(c, func() (int, error) {
			m, err := subscription.ReceiveMessage(l.ctx)
			if err != nil {
				return 0, err
			}
			return strconv.Atoi(m.Payload)
		})
	})
}

// goRedis returns a new client, which is closed when the load stops.
func (l *proxyLoad) goRedis() *goredis.Client { return l.goRedisAt(l.options.Addr) }

func (l *proxyLoad) goRedisAt(addr string) *goredis.Client {
	o := l.options
	o.Addr = addr
	r := goredis.NewClient(&o)
	context.AfterFunc(l.ctx, func() { r.Close() })
	return r
}

func (l *proxyLoad) stop() {
	l.cancel()
	l.running.Wait()
}

func (l *proxyLoad) start(name string, run func(*workload.Progress) error) *workload.Progress {
	c := &workload.Progress{Name: name}
	l.clients = append(l.clients, c)
	l.running.Go(func() {
		if err := run(c); l.ctx.Err() == nil {
			l.t.Errorf("%s: %v", name, err)
		}
	})
	return c
}

func (l *proxyLoad) startSubscriber(name string, run func(*workload.Progress) error) {
	l.subscribers = append(l.subscribers, l.start(name+" subscriber", run))
}

func (l *proxyLoad) startRelay(name string) {
	r := l.goRedis()
	l.start(name+" relay", func(c *workload.Progress) error {
		return recordNumbers(c, func() (int, error) { return r.BLMove(l.ctx, name+":out", name+":in", "LEFT", "RIGHT", 0).Int() })
	})
}

func recordNumbers(c *workload.Progress, next func() (int, error)) error {
	for {
		n, err := next()
		if err != nil {
			return err
		}
		c.RecordAck(n)
	}
}

// iterate calls step with 1, 2, … until it fails or the load stops.
func (l *proxyLoad) iterate(c *workload.Progress, step func(n int) error) error {
	for n := 1; l.ctx.Err() == nil; n++ {
		if err := step(n); err != nil {
			return fmt.Errorf("iteration %d: %w", n, err)
		}
		c.RecordAck(n)
		time.Sleep(loadPause)
	}
	return nil
}

// incrementScript returns a library's script. Each has its own, which only that library loads.
func incrementScript(c *workload.Progress) string {
	return "return redis.call('INCR', KEYS[1]) -- " + c.Name
}

// checkIteration compares the replies to the five increments and the pop of iteration n.
func checkIteration(n int, got []string) error {
	var want []string
	for _, number := range []int{5*n - 4, 5*n - 3, 5*n - 2, 5*n - 1, 5 * n, n} {
		want = append(want, strconv.Itoa(number))
	}
	if !slices.Equal(got, want) {
		return fmt.Errorf("got %q, want %q", got, want)
	}
	return nil
}

// replyOrError formats the result of a command for checkIteration.
func replyOrError[T any](reply T, err error) string {
	if err != nil {
		return err.Error()
	}
	return fmt.Sprint(reply)
}

// lastOf is like replyOrError, for the last element of a reply.
func lastOf[T any](reply []T, err error) string {
	if len(reply) == 0 {
		return replyOrError("nil", err)
	}
	return replyOrError(reply[len(reply)-1], err)
}

func (l *proxyLoad) runGoRedis(c *workload.Progress) error {
	ctx, r := l.ctx, l.goRedis()
	sha, err := r.ScriptLoad(ctx, incrementScript(c)).Result()
	if err != nil {
		return err
	}
	return l.iterate(c, func(n int) error {
		began := time.Now()
		var got []string
		for _, p := range []goredis.Pipeliner{r.Pipeline(), r.TxPipeline()} {
			first, second := p.Incr(ctx, c.Name), p.Incr(ctx, c.Name)
			_, _ = p.Exec(ctx) // each command's result carries its own error
			got = append(got, replyOrError(first.Result()), replyOrError(second.Result()))
		}
		got = append(got, replyOrError(r.EvalSha(ctx, sha, []string{c.Name}).Result()))
		if err := r.RPush(ctx, c.Name+":out", n).Err(); err != nil {
			return err
		}
		if err := checkIteration(n, append(got, lastOf(r.BLPop(ctx, 0, c.Name+":in").Result()))); err != nil {
			return err
		}
		err := r.Publish(ctx, c.Name, n).Err()
		l.slowest.Store(max(l.slowest.Load(), int64(time.Since(began))))
		return err
	})
}

// awaitProgress checks that all clients still work, and that the proxy has disconnected none.
func (l *proxyLoad) awaitProgress() {
	l.t.Helper()
	workload.AwaitWrites(l.t, l.clients)
	if got := l.proxy.Disconnects(); got != "" || l.t.Failed() {
		l.t.Fatalf("disconnects: %q", got)
	}
}

// checkMessages checks that no relay or subscriber has missed a number or received one twice.
func (l *proxyLoad) checkMessages() {
	l.t.Helper()
	for _, c := range l.clients {
		if n := c.OutOfSequence.Load(); n > 0 {
			l.t.Errorf("%s: %d numbers were out of sequence", c.Name, n)
		}
	}
}

// excuseSubscribers forgets the Pub/Sub messages that a crash has repeated, but not those that it has lost.
func (l *proxyLoad) excuseSubscribers() {
	for _, c := range l.subscribers {
		c.OutOfSequence.Store(c.Gaps.Load())
	}
}

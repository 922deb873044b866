package integration

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"
)

// In no-loss mode, standalone clients with retries off notice neither a planned failover nor a crash.
// Only the crash may lose or repeat a Pub/Sub message.
func TestLongProxyClients(t *testing.T) {
	needLong(t)
	t.Parallel()
	s := newSet(t, vedette, vedette, vedette)
	s.addSentinels(vedette, 3)
	sentinelSet(t, s.sentinels[0], setName, "no-loss", "yes")
	s.awaitSafe()
	l := startProxyLoad(t, s.addProxy())
	l.addScripts()
	l.awaitProgress()

	master := s.failOver(s.sentinels[0])
	l.awaitProgress()
	l.checkMessages()

	s.awaitSafe()
	master.Kill()
	s.awaitMaster(master)
	l.awaitProgress()
}

// proxyLoad runs clients behind a proxy. Each checks its own replies, and fails the test at its first
// error.
//
// Iteration n of a library's workload increments the key NAME twice in a pipeline, twice in MULTI and
// once with EVALSHA. It then pushes n to NAME:out, blocks until a relay has moved it to NAME:in, and
// publishes it on the channel NAME. The library's subscriber reports the numbers that it receives.
type proxyLoad struct {
	t       *testing.T
	proxy   proxyProcess
	ctx     context.Context
	cancel  context.CancelFunc
	redis   *goredis.Client
	clients []*client
	running sync.WaitGroup
}

// startProxyLoad starts the workload for go-redis.
func startProxyLoad(t *testing.T, x proxyProcess) *proxyLoad {
	l := &proxyLoad{t: t, proxy: x, redis: goredis.NewClient(&goredis.Options{Addr: x.Addr(), MaxRetries: -1, ReadTimeout: waitTimeout})}
	l.ctx, l.cancel = context.WithCancel(t.Context())
	t.Cleanup(l.stop)
	const name = "go-redis"
	l.start(name, l.runGoRedis)
	l.startRelay(name)
	subscriber := l.redis.Subscribe(l.ctx, name)
	l.start(name+" subscriber", func(c *client) error {
		return recordNumbers(c, func() (int, error) {
			m, err := subscriber.ReceiveMessage(l.ctx)
			if err != nil {
				return 0, err
			}
			return strconv.Atoi(m.Payload)
		})
	})
	return l
}

func (l *proxyLoad) stop() {
	l.cancel()
	l.redis.Close()
	l.running.Wait()
}

func (l *proxyLoad) start(name string, run func(*client) error) {
	c := &client{name: name}
	l.clients = append(l.clients, c)
	l.running.Go(func() {
		if err := run(c); l.ctx.Err() == nil {
			l.t.Errorf("%s: %v", name, err)
		}
	})
}

func (l *proxyLoad) startRelay(name string) {
	l.start(name+" relay", func(c *client) error {
		return recordNumbers(c, func() (int, error) { return l.redis.BLMove(l.ctx, name+":out", name+":in", "LEFT", "RIGHT", 0).Int() })
	})
}

func recordNumbers(c *client, next func() (int, error)) error {
	for {
		n, err := next()
		if err != nil {
			return err
		}
		c.recordAck(n)
	}
}

func (l *proxyLoad) runGoRedis(c *client) error {
	ctx, r := l.ctx, l.redis
	sha, err := r.ScriptLoad(ctx, "return redis.call('INCR', KEYS[1])").Result()
	for n := 1; err == nil; n++ {
		var counts []*goredis.Cmd
		for _, p := range []goredis.Pipeliner{r.Pipeline(), r.TxPipeline()} {
			counts = append(counts, p.Do(ctx, "INCR", c.name), p.Do(ctx, "INCR", c.name))
			_, _ = p.Exec(ctx) // each command's result carries its own error
		}
		for i, cmd := range append(counts, r.EvalSha(ctx, sha, []string{c.name})) {
			if got, _ := cmd.Int(); got != 5*n-4+i {
				return fmt.Errorf("iteration %d, increment %d: %v", n, i, cmd)
			}
		}
		if err := r.RPush(ctx, c.name+":out", n).Err(); err != nil {
			return err
		}
		if pop := r.BLPop(ctx, 0, c.name+":in"); !slices.Contains(pop.Val(), strconv.Itoa(n)) {
			return fmt.Errorf("iteration %d: %v", n, pop)
		}
		err = r.Publish(ctx, c.name, n).Err()
		c.recordAck(n)
		time.Sleep(clientPause)
	}
	return err
}

// addScripts starts the programs in testdata/proxy whose libraries are installed.
func (l *proxyLoad) addScripts() {
	files := map[string]string{
		"redis-py": "client.py", "node-redis": "client.js", "phpredis": "client.php",
		"Sidekiq": "sidekiq_jobs.rb", "Celery": "celery_tasks.py", "RQ": "rq_jobs.py",
	}
	for _, script := range append(scriptedClients(), scriptedApplications()...) {
		if files[script.name] == "" || script.argv(l.t) == nil {
			continue
		}
		start := func(name string, args ...string) {
			cmd := exec.CommandContext(l.ctx, script.run[0], "testdata/proxy/"+files[script.name], strconv.Itoa(l.proxy.Port), script.name)
			cmd.Args = append(cmd.Args, args...)
			cmd.Env = slices.Concat(os.Environ(), script.env, []string{"PYTHONDONTWRITEBYTECODE=1"})
			l.start(name, func(c *client) error { return runClientScript(cmd, c) })
		}
		if start(script.name); !script.countsJobs {
			start(script.name+" subscriber", "subscribe")
			l.startRelay(script.name)
		}
	}
}

// awaitProgress checks that all clients still work, and that the proxy has disconnected none.
func (l *proxyLoad) awaitProgress() {
	l.t.Helper()
	awaitWrites(l.t, l.clients)
	if got := l.proxy.disconnects(); got != "" || l.t.Failed() {
		l.t.Fatalf("disconnects: %q", got)
	}
}

// checkMessages checks that no subscriber has missed a message or received one twice.
func (l *proxyLoad) checkMessages() {
	l.t.Helper()
	for _, c := range l.clients {
		if n := c.outOfSequence.Load(); n > 0 {
			l.t.Errorf("%s: %d numbers were out of sequence", c.name, n)
		}
	}
}

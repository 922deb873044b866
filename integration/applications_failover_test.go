package integration

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis"
	redsyncpool "github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/hibiken/asynq"
	goredis "github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"
)

// scriptedApplications returns applications that run jobs in a loop and print the count of completed
// jobs. Their libraries use Lua scripts, which are missing from a new master's script cache.
func scriptedApplications() []scriptedClient {
	const python, dir = "/usr/bin/python3", "testdata/applications/"
	return []scriptedClient{
		{name: "redis-py lock", pkg: "python3-redis", countsJobs: true,
			probe: []string{python, "-c", "import redis.sentinel"}, run: []string{python, dir + "lock_failover.py"}},
		{name: "Celery", pkg: "python3-celery", countsJobs: true,
			probe: []string{python, "-c", "import celery, redis"}, run: []string{python, dir + "celery_failover.py"}},
		{name: "RQ", pkg: "python3-rq", countsJobs: true,
			probe: []string{python, "-c", "import rq"}, run: []string{python, dir + "rq_failover.py"}},
		{name: "Flask-Limiter", pkg: "python3-flask-limiter", countsJobs: true,
			probe: []string{python, "-c", "import flask_limiter, redis"}, run: []string{python, dir + "limiter_failover.py"}},
		{name: "phpredis sessions", pkg: "php-redis", countsJobs: true,
			probe: []string{"php", "-r", "new ReflectionClass('RedisSentinel');"}, run: []string{"php", dir + "session_failover.php"}},
		{name: "Sidekiq", pkg: "ruby-sidekiq", countsJobs: true,
			probe: []string{"ruby", "-e", "require 'sidekiq'"}, run: []string{"ruby", dir + "sidekiq_failover.rb"}},
	}
}

// runRueidisCache updates a key with one client and polls another's client-side cache until the new
// value appears. A lost invalidation message stalls it.
func runRueidisCache(ctx context.Context, c *client, sentinels []string) {
	option := rueidis.ClientOption{InitAddress: sentinels, Sentinel: rueidis.SentinelOption{MasterSet: setName}}
	reader, err := rueidis.NewClient(option)
	if err != nil {
		return // the test detects the lack of progress
	}
	defer reader.Close()
	writer, err := rueidis.NewClient(option)
	if err != nil {
		return
	}
	defer writer.Close()
	write(ctx, c, func(ctx context.Context, _, value string) error {
		if err := writer.Do(ctx, writer.B().Set().Key("cached").Value(value).Build()).Error(); err != nil {
			return err
		}
		for {
			got, err := reader.DoCache(ctx, reader.B().Get().Key("cached").Cache(), time.Hour).ToString()
			if err != nil || got == value {
				return err
			}
			time.Sleep(time.Millisecond)
		}
	})
}

// runAsynq queues tasks and waits until each is done.
func runAsynq(ctx context.Context, c *client, sentinels []string) {
	option := asynq.RedisFailoverClientOpt{MasterName: setName, SentinelAddrs: sentinels}
	done := make(chan string, 1)
	worker := asynq.NewServer(option, asynq.Config{TaskCheckInterval: 10 * time.Millisecond, LogLevel: asynq.FatalLevel})
	err := worker.Start(asynq.HandlerFunc(func(ctx context.Context, task *asynq.Task) error {
		select {
		case done <- string(task.Payload()):
		case <-ctx.Done():
		}
		return nil
	}))
	if err != nil {
		return
	}
	defer worker.Shutdown()
	queue := asynq.NewClient(option)
	defer queue.Close()
	write(ctx, c, func(ctx context.Context, _, value string) error {
		if _, err := queue.EnqueueContext(ctx, asynq.NewTask("count", []byte(value))); err != nil {
			return err
		}
		for {
			select {
			case got := <-done:
				if got == value {
					return nil
				}
			case <-ctx.Done():
				return ctx.Err()
			}
		}
	})
}

// A redsync lock (Redlock) over three servers provides mutual exclusion even with one server down. With
// two down, it cannot be acquired.
func TestRedlock(t *testing.T) {
	t.Parallel()
	var servers []*process
	var pools []redis.Pool
	for range 3 {
		p := startVedette(t)
		c := goredis.NewClient(&goredis.Options{Addr: p.Addr(), MaxRetries: -1, DialerRetries: 1})
		t.Cleanup(func() { c.Close() })
		servers, pools = append(servers, p), append(pools, redsyncpool.NewPool(c))
	}
	locks := redsync.New(pools...)
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	quick := redsync.WithRetryDelay(time.Millisecond)
	count := func() {
		t.Helper()
		const workers, turns = 4, 5
		var wg sync.WaitGroup
		inside, n := make(chan struct{}, 1), 0
		for range workers {
			wg.Go(func() {
				m := locks.NewMutex("job", quick, redsync.WithTries(10_000))
				for range turns {
					if err := m.LockContext(ctx); err != nil {
						t.Error(err)
						return
					}
					select {
					case inside <- struct{}{}:
						n++
						<-inside
					default:
						t.Error("two workers hold the lock")
					}
					if ok, err := m.UnlockContext(ctx); !ok {
						t.Errorf("not released: %v", err)
					}
				}
			})
		}
		wg.Wait()
		equal(t, n, workers*turns)
	}
	count()
	servers[0].Kill()
	count()
	servers[1].Kill()
	var taken *redsync.ErrTaken
	if err := locks.NewMutex("job", quick, redsync.WithTries(2)).LockContext(ctx); err == nil || errors.As(err, &taken) {
		t.Errorf("with one server of three: %v", err)
	}
}

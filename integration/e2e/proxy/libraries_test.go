package proxy

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/go-redsync/redsync/v4"
	redsyncpool "github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/gomodule/redigo/redis"
	"github.com/hibiken/asynq"
	"github.com/redis/rueidis"

	"github.com/vedette-ha/vedette/integration/internal/workload"
)

// This file adds libraries to a proxyLoad. Each gets only the address and the password.

// addGoLibraries starts the Go libraries besides go-redis.
func (l *proxyLoad) addGoLibraries() {
	l.start("rueidis", l.runRueidis)
	l.startRelay("rueidis")
	l.start("redigo", l.runRedigo)
	l.startRelay("redigo")
	l.start("asynq", l.runAsynq)
	l.start("redsync", l.runRedsync)
}

// runRueidis also waits for its client-side cache to show each iteration's last increment.
func (l *proxyLoad) runRueidis(c *workload.Progress) error {
	ctx := l.ctx
	r, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{l.options.Addr}, Password: l.options.Password})
	if err != nil {
		return err
	}
	defer r.Close()
	incr := func() rueidis.Completed { return r.B().Incr().Key(c.Name).Build() }
	script := rueidis.NewLuaScript(incrementScript(c))
	return l.iterate(c, func(n int) error {
		var got []string
		for _, reply := range r.DoMulti(ctx, incr(), incr()) {
			got = append(got, replyOrError(reply.AsInt64()))
		}
		counts, err := r.DoMulti(ctx, r.B().Multi().Build(), incr(), incr(), r.B().Exec().Build())[3].AsIntSlice()
		if err != nil {
			return err
		}
		got = append(got, fmt.Sprint(counts[0]), fmt.Sprint(counts[1]), replyOrError(script.Exec(ctx, r, []string{c.Name}, nil).AsInt64()))
		if err := r.Do(ctx, r.B().Rpush().Key(c.Name+":out").Element(strconv.Itoa(n)).Build()).Error(); err != nil {
			return err
		}
		got = append(got, lastOf(r.Do(ctx, r.B().Blpop().Key(c.Name+":in").Timeout(0).Build()).AsStrSlice()))
		err = checkIteration(n, got)
		for cached := int64(0); err == nil && cached != int64(5*n); err = cmp.Or(err, ctx.Err()) {
			cached, err = r.DoCache(ctx, r.B().Get().Key(c.Name).Cache(), time.Hour).AsInt64()
			time.Sleep(time.Millisecond)
		}
		return err
	})
}

func (l *proxyLoad) runRedigo(c *workload.Progress) error {
	r, err := redis.DialURL("redis://:" + l.options.Password + "@" + l.options.Addr)
	if err != nil {
		return err
	}
	context.AfterFunc(l.ctx, func() { r.Close() })
	script := redis.NewScript(1, incrementScript(c))
	return l.iterate(c, func(n int) error {
		var got []string
		for _, commands := range [][2]string{{"", ""}, {"MULTI", "EXEC"}} { // Do("") ends a pipeline
			if commands[0] != "" {
				_ = r.Send(commands[0]) // Do reports a broken connection
			}
			_, _ = r.Send("INCR", c.Name), r.Send("INCR", c.Name)
			counts, err := redis.Ints(r.Do(commands[1]))
			if err != nil {
				return err
			}
			got = append(got, strconv.Itoa(counts[0]), strconv.Itoa(counts[1]))
		}
		got = append(got, replyOrError(redis.Int(script.Do(r, c.Name))))
		if _, err := r.Do("RPUSH", c.Name+":out", n); err != nil {
			return err
		}
		return checkIteration(n, append(got, lastOf(redis.Strings(r.Do("BLPOP", c.Name+":in", 0)))))
	})
}

// runAsynq enqueues tasks without waiting, because an idle worker polls only once a second. It reports
// task n once it and all earlier ones have run.
func (l *proxyLoad) runAsynq(c *workload.Progress) error {
	option := asynq.RedisClientOpt{Addr: l.options.Addr, Password: l.options.Password}
	var mu sync.Mutex
	ran := map[string]bool{}
	worker := asynq.NewServer(option, asynq.Config{Logger: asynqLog{l}, LogLevel: asynq.WarnLevel})
	err := worker.Start(asynq.HandlerFunc(func(_ context.Context, task *asynq.Task) error {
		mu.Lock()
		defer mu.Unlock()
		n := string(task.Payload())
		if ran[n] {
			l.t.Errorf("asynq ran task %s twice", n)
		}
		ran[n] = true
		for next := int(c.Acked.Load()) + 1; ran[strconv.Itoa(next)]; next++ {
			c.RecordAck(next)
		}
		return nil
	}))
	if err != nil {
		return err
	}
	defer worker.Shutdown()
	queue := asynq.NewClient(option)
	defer queue.Close()
	return l.iterate(new(workload.Progress), func(n int) error {
		_, err := queue.Enqueue(asynq.NewTask("count", []byte(strconv.Itoa(n))))
		return err
	})
}

// asynqLog fails the test at a warning or an error, which the worker reports in no other way.
type asynqLog struct{ l *proxyLoad }

func (asynqLog) Debug(...any)        {}
func (asynqLog) Info(...any)         {}
func (a asynqLog) Warn(args ...any)  { a.Error(args...) }
func (a asynqLog) Fatal(args ...any) { a.Error(args...) }
func (a asynqLog) Error(args ...any) {
	if a.l.ctx.Err() == nil {
		a.l.t.Error("asynq:", fmt.Sprint(args...))
	}
}

// runRedsync increments a counter while it holds a lock.
func (l *proxyLoad) runRedsync(c *workload.Progress) error {
	r := l.goRedis()
	lock := redsync.New(redsyncpool.NewPool(r)).NewMutex(c.Name + ":lock")
	return l.iterate(c, func(n int) error {
		if err := lock.Lock(); err != nil {
			return err
		}
		count := replyOrError(r.Incr(l.ctx, c.Name).Result())
		if released, err := lock.Unlock(); !released || count != strconv.Itoa(n) {
			return fmt.Errorf("counted %s; released: %v, %v", count, released, err)
		}
		return nil
	})
}

// proxyScripts names the program in testdata for each ScriptedClient.
var proxyScripts = map[string]struct {
	file                   string
	subscribes, perRequest bool
}{
	"redis-py":          {file: "client.py", subscribes: true},
	"redis-py-asyncio":  {file: "client_asyncio.py"},
	"node-redis":        {file: "client.js", subscribes: true},
	"phpredis":          {file: "client.php", subscribes: true},
	"predis":            {file: "client_predis.php"},
	"redis-rb":          {file: "client.rb", subscribes: true},
	"Redis.pm":          {file: "client.pl"},
	"Redis::Fast":       {file: "client.pl"},
	"hiredis":           {file: "client.c"},
	"redis-cli":         {file: "counter.sh", perRequest: true},
	"phpredis sessions": {file: "session.php", perRequest: true},
	"redis-py lock":     {file: "lock.py"},
	"Flask-Limiter":     {file: "limiter.py"},
	"Celery":            {file: "celery_tasks.py"},
	"RQ":                {file: "rq_jobs.py"},
	"Sidekiq":           {file: "sidekiq_jobs.rb"},
}

// addScripts starts a program for every installed library of the other client tests. Those that open a
// connection per request use the proxy at secondAddr, and so do the subscribers.
func (l *proxyLoad) addScripts(secondAddr string) {
	l.subscribeGoRedis("second go-redis", secondAddr)
	for _, script := range append(workload.ScriptedClients(), workload.ScriptedApplications()...) {
		program, addr := proxyScripts[script.Name], l.options.Addr
		if program.file == "" {
			l.t.Fatalf("proxyScripts has no program for %s", script.Name)
		} else if program.perRequest {
			addr = secondAddr
		}
		interpreter := script.Run[:min(1, len(script.Run)-1)] // none for C
		script.Run = append(slices.Clone(interpreter), "testdata/"+program.file)
		argv := script.Argv(l.t)
		if argv == nil {
			continue
		}
		run := func(addr string, args ...string) func(*workload.Progress) error {
			_, port, _ := net.SplitHostPort(addr)
			cmd := exec.CommandContext(l.ctx, argv[0], slices.Concat(argv[1:], args)...)
			cmd.Env = slices.Concat(os.Environ(), script.Env, []string{"PORT=" + port, "PASSWORD=" + l.options.Password, "PYTHONDONTWRITEBYTECODE=1"})
			return func(c *workload.Progress) error { return workload.RunClientScript(cmd, c) }
		}
		if l.start(script.Name, run(addr, script.Name)); strings.HasPrefix(program.file, "client") {
			l.startRelay(script.Name)
		}
		if program.subscribes {
			l.startSubscriber(script.Name, run(secondAddr, script.Name, "subscribe"))
		}
	}
}

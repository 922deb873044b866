package proxy

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/reference"
)

// repeat calls each step with 1, 2, 3 and so on, until stop is called. await returns once all have made progress.
func repeat(t *testing.T, steps ...func(n int64) error) (await, stop func()) {
	var running sync.WaitGroup
	var stopping atomic.Bool
	counts := make([]atomic.Int64, len(steps))
	for i, step := range steps {
		running.Go(func() {
			for !stopping.Load() {
				if err := step(counts[i].Add(1)); err != nil {
					t.Errorf("client %d: %v", i, err)
					return
				}
			}
		})
	}
	return func() {
		for i := range counts {
			goal := counts[i].Load() + 2
			harness.Eventually(t, func() error {
				if counts[i].Load() < goal && !t.Failed() {
					return fmt.Errorf("client %d makes no progress", i)
				}
				return nil
			})
		}
	}, func() { stopping.Store(true); running.Wait() }
}

// exchange sends inline commands, and expects replies with the given ends.
func exchange(c *harness.Client, commands string, ends ...any) error {
	_, err := io.WriteString(c.Conn, commands)
	for _, end := range ends {
		if r, failure := c.Read(); failure != nil || !strings.HasSuffix(r.Raw, fmt.Sprint(end, "\r\n")) {
			return fmt.Errorf("%q: got %.100q, %v; want %v", commands, r.Raw, failure, end)
		}
	}
	return err
}

// Clients that never retry see exact counters and queues across restarts, one of them during a failover.
func TestRestartsAreInvisible(t *testing.T) {
	harness.Parallel(t)
	s := harness.StartSet(t, harness.Plain, harness.With(reference.NoLoss))
	path, readPort := filepath.Join(t.TempDir(), "s"), strconv.Itoa(harness.FreePort(t))
	x := s.AddRestartableProxy("--unixsocket", path, "--read-port", readPort, "--threads", "2")
	dial := func() *harness.Client { return harness.Dial(t, x.Process) }
	nc, err := net.Dial("unix", path)
	harness.Must(t, err)
	defer nc.Close()
	local, reader := harness.NewClient(t, nc), harness.Dial(t, harness.At("127.0.0.1:"+readPort))
	pipeline, producer, worker, idle, partial, blocked := dial(), dial(), dial(), dial(), dial(), dial()
	sha := idle.Do("SCRIPT", "LOAD", "return 7").Text
	harness.Must(t, errors.Join(exchange(idle, "SELECT 3\r\nMULTI\r\nINCR queued\r\n", "OK", "OK", "QUEUED"), exchange(partial, "*2\r\n$4\r\nINCR\r\n$4\r\nha"),
		exchange(blocked, "XREAD BLOCK 0 STREAMS s 0\r\n")))
	subscriber, publisher := dial(), harness.Dial(t, s.AddProxy().Process)
	subscriber.Do("SUBSCRIBE", "news")
	await, stop := repeat(t,
		func(n int64) error { return exchange(local, "INCR local\r\n", n) },
		func(n int64) error { return exchange(reader, fmt.Sprintf("ECHO %d\r\n", n), n) },
		func(n int64) error {
			return exchange(pipeline, "INCR p\r\nMULTI\r\nINCR p\r\nEXEC\r\n", 2*n-1, "OK", "QUEUED", 2*n)
		},
		func(n int64) error {
			return errors.Join(exchange(worker, "BLPOP jobs 0\r\n"), exchange(producer, fmt.Sprintf("RPUSH jobs %d\r\n", n), 1), exchange(worker, "", n))
		},
		func(n int64) error {
			nc, err := net.Dial("tcp", x.Addr())
			if err != nil {
				return err
			}
			defer nc.Close()
			return exchange(harness.NewClient(t, nc), "INCR fresh\r\n", n)
		})
	defer stop()
	for i := range 4 {
		await()
		harness.Equal(t, x.Stop(), 0)
		if publisher.Do("PUBLISH", "news", strconv.Itoa(i)); i == 2 {
			s.Servers[0].Kill()
		}
		x.StartFromStore()
	}
	await()
	dial().Do("XADD", "s", "*", "field", "entry")
	harness.Must(t, errors.Join(exchange(idle, "EVALSHA "+sha+" 0\r\nEXEC\r\nMOVE queued 0\r\n", "QUEUED", ":1\r\n:7", 1), exchange(partial, "lf\r\n", 1),
		exchange(blocked, "", "entry"), exchange(subscriber, "", 0, 1, 2, 3)))
	harness.Equal(t, x.Disconnects(), "")
}

// No server stores such a reply, so the proxy must read it before it exits, although the client does not.
func TestRestartInTheMiddleOfALargeReply(t *testing.T) {
	harness.Parallel(t)
	s := harness.StartServers(t, harness.Plain, harness.Replicas(0))
	s.AddSentinel(harness.Vedette)
	x := s.AddRestartableProxy("--drain-timeout", "10m")
	c := harness.Dial(t, x.Process)
	harness.Must(t, exchange(c, "SETRANGE large 20000000 x\r\nGET large\r\nINCR behind\r\n", 20000001))
	x.HandOver()
	harness.Must(t, exchange(c, "", "x", 1))
}

func TestRestartWithRedisAndWithoutSentinels(t *testing.T) {
	harness.Parallel(t)
	redis := harness.Need(t, "redis-server")
	s := harness.StartSet(t, harness.Plain, harness.Servers(redis, redis))
	x := s.AddRestartableProxy("--drain-timeout", "10m")
	worker, producer, subscriber := harness.Dial(t, x.Process), harness.Dial(t, x.Process), harness.Dial(t, x.Process)
	subscriber.Do("SUBSCRIBE", "news")
	worker.Send("BLPOP", "jobs", "0")
	awaitBlocked(t, producer, 1)
	for _, sentinel := range s.Sentinels {
		sentinel.Kill()
	}
	x.HandOver()
	harness.Must(t, errors.Join(exchange(producer, "RPUSH jobs job\r\n", 1), exchange(worker, "", "job")))
	if _, err := subscriber.Read(); !errors.Is(err, io.EOF) {
		t.Errorf("Redis cannot replay messages, but its subscriber got %v", err)
	}
}

func TestCrashQueuesConnectionsAndStopClosesThem(t *testing.T) {
	harness.Parallel(t)
	x := harness.StartSet(t, harness.Plain).AddRestartableProxy()
	before := harness.Dial(t, x.Process)
	before.Do("INCR", "n")
	x.HandOver()
	before.Do("PING") // until the proxy has taken it from the store, the connection would survive the crash
	x.Kill()
	if _, err := before.Read(); !errors.Is(err, io.EOF) {
		t.Errorf("after a crash, a connection got %v", err)
	}
	during := harness.Dial(t, x.Process)
	during.Send("INCR", "n")
	x.StartFromStore()
	harness.Must(t, exchange(during, "", 2))

	harness.Equal(t, x.Stop(), 0)
	x.Store.Clear()
	if _, err := during.Read(); !errors.Is(err, io.EOF) {
		t.Errorf("after a stop, a connection got %v", err)
	}
}

// A version that does not know the store would find its port in use, while clients wait forever.
func TestOnlyACapableSuccessorInherits(t *testing.T) {
	harness.Parallel(t)
	x := harness.StartSet(t, harness.Plain).AddRestartableProxy()
	installed := filepath.Join(t.TempDir(), "vedette")
	x.Args[slices.Index(x.Args, harness.Vedette)] = installed
	x.Kill()
	for successor, inherits := range map[string]bool{`exec ` + harness.Vedette + ` "$@"`: true, "exit 2": false, "mkdir signaled || exit 0; kill $$": true} {
		harness.Must(t, errors.Join(os.RemoveAll(installed), os.Symlink(harness.Vedette, installed)))
		x.StartFromStore()
		harness.Must(t, errors.Join(os.Remove(installed), os.WriteFile(installed, []byte("#!/bin/sh\n"+successor), 0o700)))
		harness.Equal(t, x.Stop(), 0)
		harness.Equal(t, len(x.Store.Files()) > 0, inherits)
	}
}

// The master that creates the session table has its ID only in memory until a session writes. It must still keep
// messages after it has restarted as a replica.
func TestRestartedFormerMasterKeepsMessages(t *testing.T) {
	harness.Parallel(t)
	s := harness.StartSet(t)
	x, former := s.AddProxy(), s.Servers[0]
	c := harness.Dial(t, x.Process)
	c.Do("PING")
	harness.Eventually(t, func() error {
		return harness.Dial(t, s.Sentinels[0]).Try([]string{"SENTINEL", "FAILOVER", harness.MasterName}, "+OK")
	})
	harness.Eventually(t, func() error { return harness.CheckIsReplica(former) })
	harness.Equal(t, c.Do("SET", "k", "v").Text, "OK")
	former.Stop()
	former.Restart()
	harness.Eventually(t, func() error {
		c.Do("PUBLISH", "news", "text")
		r, err := harness.Query(former, "INFO", "replication")
		if kept := harness.InfoFields(r.Text)["proxy_messages_bytes"]; kept == "" || kept == "0" {
			return fmt.Errorf("the server keeps no messages: %s %v", r.Text, err)
		}
		return nil
	})
}

package hosts

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/vedette-ha/vedette/integration/internal/harness"
)

// Application increments a counter through a host's local proxy, using go-redis with only an address and a
// password. The library's default timeouts assume a machine that is not overloaded: see [harness.Alone].
type Application struct {
	f            *Fleet
	count, dials atomic.Int64
	longest      atomic.Int64 // the duration of the slowest write
	stop         context.CancelFunc
	done         chan struct{} // closed when the application has stopped
	err          error         // why it stopped by itself; set before done is closed
}

// StartApplication starts an application, which runs until [Application.Verify] or the end of the test.
func (f *Fleet) StartApplication(host string) *Application {
	f.T.Helper()
	return f.StartApplicationOf(host, Set{Addr: LocalProxy})
}

// Set says how an application reaches one of several sets.
type Set struct {
	Name    string // empty for the first set
	Addr    string
	Sharded bool // use a cluster client, and counters in all shards
}

// PasswordFile returns the path of the set's password on the workstation.
func (s Set) PasswordFile() string {
	return "vedette-deploy/application/secrets/" + strings.TrimSuffix("server-default."+s.Name, ".") + ".password"
}

// StartApplicationOf is like StartApplication for any set.
func (f *Fleet) StartApplicationOf(host string, set Set) *Application {
	f.T.Helper()
	password, err := os.ReadFile(f.Dir + "/" + set.PasswordFile())
	f.Check(err)
	ctx, stop := context.WithCancel(f.T.Context())
	a, dial := &Application{f: f, stop: stop, done: make(chan struct{})}, f.Dialer(host)
	client := redis.NewUniversalClient(&redis.UniversalOptions{Addrs: []string{set.Addr}, Password: strings.TrimSpace(string(password)), IsClusterMode: set.Sharded,
		Dialer: func(ctx context.Context, network, addr string) (net.Conn, error) {
			a.dials.Add(1)
			return dial(ctx, network, addr)
		}})
	go func() {
		defer close(a.done)
		defer client.Close()
		a.err = a.write(ctx, client, map[bool]int64{false: 1, true: 32}[set.Sharded])
	}()
	f.T.Cleanup(func() { <-a.done })
	a.AwaitProgress()
	return a
}

func (a *Application) write(ctx context.Context, client redis.UniversalClient, counters int64) error {
	key := fmt.Sprint("count:", time.Now().UnixNano())
	for pace := time.Tick(50 * time.Millisecond); ctx.Err() == nil; <-pace {
		began := time.Now()
		got, err := client.Incr(context.WithoutCancel(ctx), fmt.Sprint(key, ":", a.count.Load()%counters)).Result()
		a.longest.Store(max(a.longest.Load(), int64(time.Since(began))))
		if want := a.count.Load()/counters + 1; got != want || err != nil {
			return fmt.Errorf("at %s, the application's INCR returned %d, %v; want %d", time.Now().Format(time.StampMilli), got, err, want)
		}
		a.count.Add(1)
	}
	return nil
}

// AwaitProgress waits until a new write is acknowledged. It ends the test if the application has had an
// error, or a write was lost or repeated.
func (a *Application) AwaitProgress() {
	a.f.T.Helper()
	target := a.count.Load() + 2
	harness.Eventually(a.f.T, func() error {
		select {
		case <-a.done:
			a.f.Check(a.err)
		default:
		}
		if a.count.Load() < target {
			return errors.New("the application makes no progress")
		}
		return nil
	})
}

// LongestPause returns how long the slowest write has taken.
func (a *Application) LongestPause() time.Duration { return time.Duration(a.longest.Load()) }

// Reconnects returns how often the library has connected again, which it does without an error.
func (a *Application) Reconnects() int { return int(a.dials.Load()) - 1 }

// Verify calls [Application.AwaitProgress], and stops the application.
func (a *Application) Verify() {
	a.f.T.Helper()
	a.AwaitProgress()
	a.stop()
	<-a.done
	a.f.Check(a.err)
	a.f.T.Logf("the application made %d writes and %d reconnects", a.count.Load(), a.Reconnects())
}

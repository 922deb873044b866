package hosts

import (
	"context"
	"errors"
	"fmt"
	"net"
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
	stop         context.CancelFunc
	done         chan struct{} // closed when the application has stopped
	err          error         // why it stopped by itself; set before done is closed
}

// StartApplication starts an application, which runs until [Application.Verify] or the end of the test.
func (f *Fleet) StartApplication(host string) *Application {
	f.T.Helper()
	ctx, stop := context.WithCancel(f.T.Context())
	a, login := &Application{f: f, stop: stop, done: make(chan struct{})}, f.LocalLogin(host)
	client := redis.NewClient(&redis.Options{Addr: LocalProxy, Password: login.Password,
		Dialer: func(ctx context.Context, network, addr string) (net.Conn, error) {
			a.dials.Add(1)
			return login.Dial(ctx, network, addr)
		}})
	go func() {
		defer close(a.done)
		defer client.Close()
		a.err = a.write(ctx, client)
	}()
	f.T.Cleanup(func() { <-a.done })
	a.AwaitProgress()
	return a
}

func (a *Application) write(ctx context.Context, client *redis.Client) error {
	key := fmt.Sprint("count:", time.Now().UnixNano())
	for pace := time.Tick(50 * time.Millisecond); ctx.Err() == nil; <-pace {
		got, err := client.Incr(context.WithoutCancel(ctx), key).Result()
		if want := a.count.Load() + 1; got != want || err != nil {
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

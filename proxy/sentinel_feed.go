package proxy

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/discovery"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/tick"
)

// errFeedRefused ends a feed. The poll on the next connection finds out what is wrong.
var errFeedRefused = errors.New("the sentinel has refused a heartbeat")

// feed follows a sentinel that pushes its changes. The sentinel sends a snapshot, which has the replies of one poll,
// whenever the route changes and before it acknowledges a heartbeat. At most one heartbeat is unacknowledged.
type feed struct {
	*sentinelLink
	conn *client.Conn

	masterAddr string    // in the last snapshot
	due        time.Time // of the next heartbeat
	awaitsAck  bool
	watchdog   *time.Timer // ends the feed if the acknowledgment is overdue
}

// follow runs a feed on c until it fails.
func (l *sentinelLink) follow(ctx context.Context, c *client.Conn) error {
	var reader sync.WaitGroup
	defer reader.Wait()
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	context.AfterFunc(ctx, func() { c.Close() }) // interrupts a write too
	messages := make(chan resp.Value)
	reader.Go(func() { fail(receiveAll(ctx, c, messages)) })

	f := feed{sentinelLink: l, conn: c, watchdog: time.AfterFunc(l.opts.Timeout, func() { fail(context.DeadlineExceeded) })}
	defer f.watchdog.Stop()
	timer := time.NewTimer(0)
	for {
		var err error
		select {
		case v := <-messages:
			err = f.handle(ctx, v)
		case <-timer.C:
			err = f.sendHeartbeat()
		case <-l.wake:
			f.hurry(f.wakeDelay())
		case <-ctx.Done():
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		} else if err != nil {
			return err
		}
		timer.Stop()
		if !f.awaitsAck {
			timer.Reset(time.Until(f.due))
		}
	}
}

// receiveAll passes on what arrives on c, including error replies, until c fails.
func receiveAll(ctx context.Context, c *client.Conn, messages chan<- resp.Value) error {
	for {
		v, err := c.Receive(ctx)
		if err != nil && v.Err() == nil {
			return err
		}
		select {
		case messages <- v:
		case <-ctx.Done():
			return nil
		}
	}
}

func (f *feed) sendHeartbeat() error {
	var w resp.Writer
	w.Array(4)
	for _, arg := range []string{"SENTINEL", "PROXY", f.opts.Master} {
		w.BulkString(arg)
	}
	w.Bulk(f.encodeHeartbeat(true))
	now := time.Now()
	f.awaitsAck, f.due = true, now.Add(tick.Delay(now, maxPollInterval))
	f.watchdog.Reset(f.opts.Timeout)
	_, err := f.conn.NetConn().Write(w.Buf) // the methods of conn belong to the reader
	return err
}

func (f *feed) handle(ctx context.Context, v resp.Value) error {
	switch {
	case len(v.Array) == 1+len(discovery.Commands("")):
		r, err := f.parseReport(v.Array[1:])
		if err != nil {
			return err
		}
		r.order = f.parseOrder(v.Array[0])
		f.tell(ctx, func() { f.d.observe(f.addr, r) })
		f.order, f.masterAddr = r.order, r.Master.Addr
		if !f.awaitsAck {
			f.hurry(f.d.alertInterval()) // to report the effect of the change
		}
	case v.Text() == "OK":
		f.watchdog.Stop()
		f.awaitsAck = false
		f.acknowledged(true)
	default:
		return errFeedRefused
	}
	f.hurry(f.interval())
	return nil
}

// hurry makes the next heartbeat due within d.
func (f *feed) hurry(d time.Duration) {
	if due := time.Now().Add(d); due.Before(f.due) {
		f.due = due
	}
}

// interval returns how long the next heartbeat may wait.
func (f *feed) interval() time.Duration {
	switch sent := &f.sent; {
	case !f.order.Active:
		return f.d.pollInterval(maxPollInterval) // changes do not wait for a heartbeat
	case sent.Drain != f.order.ID:
		return 0
	case sent.Busy > 0, sent.Subscribers > 0, !sent.NoSubscribers && sent.Master != f.masterAddr:
		return drainPollInterval
	}
	return f.d.alertInterval() // to notice a sentinel that fails while requests are held
}

// wakeDelay returns how long a requested poll waits. A large fleet relies on the push, because all its proxies
// want to poll at the start of a failover.
func (f *feed) wakeDelay() time.Duration {
	if f.d.leaving.Load() {
		return 0
	}
	return f.d.alertInterval() - alertPollInterval
}

package proxy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/discovery"
	"github.com/vedette-ha/vedette/internal/proxymsg"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/slot"
)

const (
	// pollInterval is the time between polls of a sentinel that has published no event.
	pollInterval = 500 * time.Millisecond
	// maxPollInterval applies in a large fleet. A sentinel regards a proxy as silent after 1.5 seconds.
	maxPollInterval = time.Second
	// redialInterval is the time between attempts to connect or subscribe to a sentinel.
	redialInterval = 250 * time.Millisecond
	// deniedInterval is the time between attempts to authenticate, which servers count and throttle.
	deniedInterval = 2 * time.Second
)

// ErrCluster means that the proxy was pointed at a Redis Cluster without [Options.ShardPorts], or at one of its nodes.
var ErrCluster = errors.New("the proxy serves a Redis Cluster only through its sentinels, and with --shard-ports")

// controlLimits bound the replies to the proxy's own commands.
func controlLimits() resp.ReaderLimits {
	return resp.ReaderLimits{BytesMax: 4 << 20, ElemsMax: 1 << 16, DepthMax: 4}
}

// sentinelLink polls one sentinel, or follows its [feed]. Pub/Sub events carry no config epoch and may be stale, so
// they only trigger a poll.
type sentinelLink struct {
	d    *router
	opts *Options
	addr string
	wake chan struct{} // holds one pending poll; never closed

	master    string
	borrows   bool // the port is not that master's own, so it does not register
	slots     *slot.Map
	slotsText string

	// the sentinel's latest instruction to hold or release requests, as passed to the ports
	order      proxymsg.DrainOrder
	sent       proxymsg.Heartbeat // the last one
	rejectedAt time.Time          // when the sentinel last rejected a heartbeat on this connection
	pushes     bool               // the sentinel has offered a feed
	registered bool               // see router.registered
	// owesLeave is set from a heartbeat until the sentinel knows that the proxy has left. It outlasts the connection.
	owesLeave bool
}

// tell runs do on the router's goroutine, unless the router has stopped the link: it may follow another master now.
func (l *sentinelLink) tell(ctx context.Context, do func()) {
	l.d.call(ctx, func() {
		if ctx.Err() == nil {
			do()
		}
	})
}

func (l *sentinelLink) run(ctx context.Context) {
	for {
		err := l.serve(ctx)
		if ctx.Err() != nil {
			return
		} else if err == errFeedRefused {
			sleep(ctx, alertPollInterval, nil)
			continue
		}
		unknown, _ := errors.AsType[unknownShardError](err)
		l.tell(ctx, func() {
			if l.d.observe(l.addr, report{problem: describe(err), otherShard: unknown.other}); errors.Is(err, ErrCluster) {
				l.d.refuse(err)
			}
		})
		sleep(ctx, retryDelay(err, redialInterval), nil)
	}
}

func retryDelay(err error, usual time.Duration) time.Duration {
	if isDenied(err) {
		return deniedInterval
	}
	return usual
}

func isDenied(err error) bool {
	return slices.Contains([]string{"NOAUTH", "WRONGPASS", "NOPERM"}, errorPrefix(err))
}

// sleep waits for d or for wake, which may be nil. It returns false if ctx is canceled.
func sleep(ctx context.Context, d time.Duration, wake <-chan struct{}) bool {
	select {
	case <-time.After(d):
	case <-wake:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

func (l *sentinelLink) dial(ctx context.Context) (*client.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, l.opts.Timeout)
	defer cancel()
	return client.Dial(ctx, "tcp", l.addr, l.opts.Sentinel)
}

// serve polls the sentinel over one connection until a poll fails. It then also closes the Pub/Sub
// connection, because an idle subscriber cannot detect a dead peer.
func (l *sentinelLink) serve(ctx context.Context) error {
	c, err := l.dial(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	defer l.setRegistered(false)
	var subscriber sync.WaitGroup
	defer subscriber.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	l.order, l.rejectedAt, l.pushes = proxymsg.DrainOrder{}, time.Time{}, false
	for first := true; ; first = false {
		r, err := l.poll(ctx, c)
		if err != nil {
			return err
		}
		l.tell(ctx, func() { l.d.observe(l.addr, r) })
		if first {
			if l.d.shard.isEntry() {
				subscriber.Go(func() { l.checkNewConnections(ctx) })
			}
			if l.pushes && l.d.migration == nil { // in a migration, a link may stop sending heartbeats
				l.order = r.order
				return l.follow(ctx, c)
			}
			subscriber.Go(func() {
				for l.subscribe(ctx); sleep(ctx, redialInterval, nil); {
					l.subscribe(ctx)
				}
			})
		}
		if err := l.awaitNextPoll(ctx, c, &r); err != nil {
			return err
		}
	}
}

// awaitNextPoll returns when the poll after r is due. Meanwhile it acknowledges a new order and reports the progress of
// a drain. It sends only heartbeats for that, because whole polls by every proxy would slow down the failover.
func (l *sentinelLink) awaitNextPoll(ctx context.Context, c *client.Conn, r *report) error {
	interval := l.d.pollInterval(pollInterval)
	if r.order.Active {
		interval = alertPollInterval
	}
	due := time.After(interval)
	outdated := r.order != l.order || r.order.Active && l.sent.Master != r.Master.Addr
	for l.order = r.order; ; outdated = true {
		if outdated && l.registers() {
			replies, err := l.exchange(ctx, c, l.heartbeat())
			if err != nil || l.takeOrder(replies[0]) != l.order {
				return err
			}
		}
		var progress <-chan time.Time
		if l.order.Active {
			progress = time.After(l.drainInterval(r))
		}
		select {
		case <-progress:
			continue
		case <-due:
		case <-l.wake:
		case <-ctx.Done():
		}
		return ctx.Err()
	}
}

// exchange sends commands to the sentinel in one round trip.
func (l *sentinelLink) exchange(ctx context.Context, c *client.Conn, commands ...[]any) ([]resp.Value, error) {
	ctx, cancel := context.WithTimeout(ctx, l.opts.Timeout)
	defer cancel()
	return pipeline(ctx, c, commands)
}

// subscribe triggers a poll for each sentinel event about the master, until the connection fails. A
// SUBSCRIBE confirmation also triggers a poll, since earlier events may have been missed.
func (l *sentinelLink) subscribe(ctx context.Context) {
	c, err := l.dial(ctx)
	if err != nil {
		return
	}
	defer c.Close()
	// +promoted-slave is needed because the Redis Sentinel that leads a failover publishes
	// +switch-master only after it has reconfigured the replicas. Channels are requested separately
	// because an ACL may deny some.
	for _, channel := range []string{"+switch-master", "+promoted-slave", proxymsg.DrainChannel} {
		_ = c.Send("SUBSCRIBE", channel) // Flush reports a broken connection
	}
	for ok := c.Flush(ctx) == nil; ok; {
		v, err := c.Receive(ctx)
		ok = err == nil || v.Err() != nil
		if len(v.Array) == 3 && v.Array[0].Text() == "message" && !slices.Contains(strings.Fields(v.Array[2].Text()), l.master) {
			continue
		}
		select {
		case l.wake <- struct{}{}:
		default:
		}
	}
}

// poll queries the sentinel in one round trip.
func (l *sentinelLink) poll(ctx context.Context, c *client.Conn) (r report, err error) {
	commands := append([][]any{{"PING"}}, discovery.Commands(l.master)...)
	// Send the heartbeat before reading the master's address. If its reply ends a planned failover,
	// held requests are then never released to the old master.
	registers := l.registers()
	if registers {
		commands[0] = l.heartbeat()
	}
	replies, err := l.exchange(ctx, c, commands...)
	if err != nil {
		return r, err
	}
	if r, err = l.parseReport(replies[1:]); err != nil {
		return r, l.diagnose(ctx, c, err)
	}
	if registers {
		r.order = l.takeOrder(replies[0])
	}
	return r, nil
}

// parseReport reads the replies to [discovery.Commands].
func (l *sentinelLink) parseReport(replies []resp.Value) (r report, err error) {
	// Unlike the tools, the proxy cannot do without the config epoch.
	if r.Report, err = discovery.Parse(l.addr, replies); cmp.Or(replies[0].Err(), err) != nil {
		return r, cmp.Or(replies[0].Err(), err)
	}
	master := r.Fields
	if l.d.shard != nil {
		if r.slots, err = l.parseSlotMap(master); err != nil {
			return r, err
		}
	}
	r.busy, r.noLoss = field(master, "trouble") == "busy", field(master, "no-loss-state")
	if r.silence = milliseconds(master, "last-ok-ping-reply"); field(master, "num-slaves") != "0" && field(master, "failover-paused-for") == "" {
		r.downAfter = milliseconds(master, "down-after-milliseconds")
	}
	return r, nil
}

// diagnose turns an error reply into an error that tells the operator what is misconfigured.
func (l *sentinelLink) diagnose(ctx context.Context, c *client.Conn, refusal error) error {
	ctx, cancel := context.WithTimeout(ctx, l.opts.Timeout)
	defer cancel()
	switch name := l.master; {
	case l.d.shard != nil && strings.Contains(refusal.Error(), "No such master"):
		return l.findShard(ctx, c)
	case strings.Contains(refusal.Error(), "unknown command"):
		if v, _ := c.Do(ctx, "INFO", "cluster"); strings.Contains(v.Text(), "cluster_enabled:1") {
			return fmt.Errorf("%s is a cluster node: %w", l.addr, ErrCluster)
		}
		return diagnosis.NotSentinelError(l.addr)
	case strings.Contains(refusal.Error(), "No such master"):
		if l.monitorsShard(ctx, c, name, 1) {
			return fmt.Errorf("%q is a cluster: %w", name, ErrCluster)
		}
		return fmt.Errorf("it does not monitor a master named %q; vedette status lists the masters", name)
	}
	return refusal
}

// describe explains why a sentinel or data server cannot be queried.
func describe(err error) string {
	switch errorPrefix(err) {
	case "NOAUTH":
		return "it requires a password, and the proxy has none (NOAUTH)"
	case "WRONGPASS":
		return "it rejects the proxy's user name or password (WRONGPASS)"
	}
	if errors.Is(err, io.EOF) {
		return "it closed the connection"
	}
	return client.Reason(err)
}

// errorPrefix returns the first word of an error reply, or "" if err is not one.
func errorPrefix(err error) string {
	if reply, ok := errors.AsType[*resp.Error](err); ok {
		return reply.Prefix()
	}
	return ""
}

// pipeline sends commands together and returns their replies, including error replies.
func pipeline(ctx context.Context, c *client.Conn, commands [][]any) (replies []resp.Value, err error) {
	for _, args := range commands {
		if err := c.Send(args...); err != nil {
			return nil, err
		}
	}
	if err := c.Flush(ctx); err != nil {
		return nil, err
	}
	var refusal error // a server that rejects the connection explains why before it closes it
	for range commands {
		v, err := c.Receive(ctx)
		if err != nil && v.Err() == nil {
			return nil, cmp.Or(refusal, err)
		}
		replies, refusal = append(replies, v), err
	}
	return replies, nil
}

func field(v resp.Value, name string) string {
	value, _ := v.Lookup(name)
	return value.Text()
}

// milliseconds returns a field that is a duration, or 0 if it is missing or out of range.
func milliseconds(v resp.Value, name string) time.Duration {
	ms, err := strconv.ParseUint(field(v, name), 10, 40)
	if err != nil {
		return 0
	}
	return time.Duration(ms) * time.Millisecond
}

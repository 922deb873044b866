package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strconv"
	"sync"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/text/screen"
)

func watchCommand(std Streams) *cli.Command {
	return &cli.Command{
		Name:         "watch",
		Usage:        "run a test client that reports the current master and write availability",
		UsageText:    "vedette watch [option ...]",
		Description:  watchDescription,
		OnUsageError: badUsage,
		Flags: append(watchFlags(),
			&cli.StringFlag{Name: "proxy", Usage: "connect to the proxy at `HOST:PORT` instead of asking the sentinels"},
			&cli.DurationFlag{Name: "every", Value: time.Second, Usage: "`TIME` between output lines"},
			&cli.DurationFlag{Name: "for", Usage: "stop after this `TIME`; 0s runs until interrupted"},
		),
		Action: func(c *cli.Context) error {
			if err := optionsOnly(c); err != nil {
				return err
			}
			if c.Duration("every") <= 0 {
				return usagef("--every must be positive, such as 500ms (see vedette watch --help)")
			}
			a, err := parseAccess(c)
			if err != nil {
				return err
			}
			if c.IsSet("name") {
				a.Master = c.String("name")
			}
			if c.IsSet("pass") { // for compatibility, --pass applies only to data servers
				a.Node.Password = c.String("pass")
				a.Sentinel.Password, err = password(c.String("password-file"), "VEDETTE_PASSWORD")
			}
			if err != nil {
				return err
			}
			w := newWatcher(a)
			if w.target.proxy = c.String("proxy"); w.target.proxy != "" {
				w.target.timeout = watchProxyTimeout
			}
			if err := checkProxyFlag(w.target.proxy); err != nil {
				return err
			}
			return w.run(c.Context, std.Out, c.Duration("every"), c.Duration("for"))
		},
	}
}

// watchFlags returns deploymentFlags plus two legacy flags.
func watchFlags() []cli.Flag {
	return append(deploymentFlags(),
		&cli.StringFlag{Name: "name", Usage: "master `NAME`; alias for --master"},
		&cli.StringFlag{Name: "pass", Usage: "data servers' `PASSWORD` (visible in ps; prefer --data-password-file)"})
}

const watchDescription = `Acts like an application: gets the master's address from the sentinels, then repeatedly
writes a counter and reads it back. Each second it prints the successful writes and reads,
the longest gap between writes, and the last error. Its key starts with "vedette:watch:".

In a cluster, it writes one key in each shard that has slots at the start, and follows
redirections. The gap is then that of the worst shard. --proxy takes the port with which
applications are configured. Without it, --master also accepts one shard.

    vedette watch --sentinel s1:26379,s2:26379,s3:26379 --master mymaster

The exit status is 1 if writes were failing when the command stopped.`

// watchWriteInterval is the delay between writes. It measures outages to within 20 ms with negligible
// load.
const watchWriteInterval = 10 * time.Millisecond

// maxWatchRate limits the writes per second to all shards of a cluster.
const maxWatchRate = 1000

// watchTimeout is the default for watchTarget.timeout.
const watchTimeout = 500 * time.Millisecond

// watchProxyTimeout outlasts a failover, during which the proxy holds requests.
const watchProxyTimeout = time.Minute

// watcher prints what its writers observe. It starts with one, which adds another for each further shard of a cluster.
type watcher struct {
	target  watchTarget
	running sync.WaitGroup

	mu      sync.Mutex // guards writers
	writers []*watchWriter
}

func newWatcher(a admin.Access) *watcher {
	return &watcher{target: watchTarget{access: a, timeout: watchTimeout}}
}

func (w *watcher) all() []*watchWriter {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.writers
}

// start runs a writer until ctx is done.
func (w *watcher) start(ctx context.Context, writer *watchWriter) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.writers = append(w.writers, writer)
	w.running.Go(func() { writer.run(ctx, w.interval) })
}

// interval returns the delay between the writes of one writer.
func (w *watcher) interval() time.Duration {
	return max(watchWriteInterval, time.Duration(len(w.all()))*time.Second/maxWatchRate)
}

// run prints statistics to out until ctx is done, limit elapses (if positive), or writing to out fails.
func (w *watcher) run(ctx context.Context, out io.Writer, every, limit time.Duration) error {
	defer w.running.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if limit > 0 {
		ctx, cancel = context.WithTimeout(ctx, limit)
		defer cancel()
	}
	first := newWatchWriter(w.target, "vedette:watch:"+strconv.FormatInt(time.Now().UnixNano(), 36))
	first.addWriters = func(t watchTarget, keys []string) {
		for _, key := range keys {
			w.start(ctx, newWatchWriter(t, key))
		}
	}
	w.start(ctx, first)
	tick := time.NewTicker(every)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			w.running.Wait()
			return w.result(2*every + time.Second)
		case now := <-tick.C:
			if _, err := fmt.Fprintln(out, screen.Clean(w.line(now))); err != nil {
				return err
			}
		}
	}
}

// result returns an error unless each writer has succeeded within the last timeout.
func (w *watcher) result(timeout time.Duration) (err error) {
	for _, writer := range w.all() {
		err = cmp.Or(err, writer.result(timeout))
	}
	return err
}

// line formats one line of statistics and resets the counters.
func (w *watcher) line(now time.Time) string {
	var writes, reads, failed, gap int64
	writers, lastErr := w.all(), ""
	for _, x := range writers {
		writes, reads, failed = writes+x.writes.Swap(0), reads+x.reads.Swap(0), failed+x.failed.Swap(0)
		gap, lastErr = max(gap, x.maxGap.Swap(0), now.UnixMilli()-x.lastOK.Load()), cmp.Or(lastErr, x.lastErr.Load().(string))
	}
	role, where := "master", writers[0].addr()
	if w.target.proxy != "" {
		role = "proxy"
	}
	if len(writers) > 1 {
		where = fmt.Sprint("of ", len(writers), " shards")
	}
	text := fmt.Sprintf("%s  %-6s %-24s writes %4d  reads %4d  errors %3d  longest gap %5d ms",
		now.Format("15:04:05"), role, where, writes, reads, failed, gap)
	if lastErr != "" {
		text += fmt.Sprintf("  (%s)", lastErr)
	}
	return text
}

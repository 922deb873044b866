package proxy

import (
	"context"
	"errors"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/ordered"
	"github.com/vedette-ha/vedette/proxy/internal/session"
)

// A session whose user may not run INFO cannot tell which Redis process it has reached. The event loop then asks with
// the proxy's own user, once for all sessions that are waiting.

// processRetryDelay is the least time between a check that has not identified a session's server and the next.
const processRetryDelay = 20 * time.Millisecond

// processChecks is the state of those checks on one event loop.
type processChecks struct {
	waiting ordered.Map[*conn, struct{}]
	cancel  context.CancelFunc // set while a check is running
	addr    string             // of the last check
	conn    *client.Conn       // to addr; nil while a check has it, or after a failure
	// notBefore delays the next check of addr. If denied is set, sessions continue without one until then.
	notBefore time.Duration
	denied    bool
	pollAt    time.Duration // when pollIfUnconfirmed may poll again
}

// checkProcesses starts a check if a session waits for one. It runs in every iteration of the event loop.
func (l *eventLoop) checkProcesses(ctx context.Context) {
	k := &l.processes
	var batch []attempt
	for c := range k.waiting.All() {
		switch {
		case c.removed || !c.session.NeedsProcess():
			k.waiting.Delete(c)
		case c.addr == k.addr && l.now() < k.notBefore:
			if k.denied && c.waiting {
				c.session.Identify(session.Process{})
				l.touch(c)
			}
		case k.cancel == nil && (len(batch) == 0 || c.addr == batch[0].conn.addr):
			batch = append(batch, attempt{c, c.attempt})
		case k.cancel != nil && c.addr == l.route.master && k.addr != c.addr:
			k.cancel() // the former master may never reply
		}
	}
	if len(batch) > 0 {
		l.startProcessCheck(ctx, batch)
	}
}

func (l *eventLoop) startProcessCheck(ctx context.Context, batch []attempt) {
	k, addr, opts := &l.processes, batch[0].conn.addr, l.upstream()
	if addr != k.addr {
		k.close()
	}
	c, mode := k.conn, l.shared.Markers
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout/2)
	k.addr, k.conn, k.cancel = addr, nil, cancel
	l.dialer.running.Go(func() {
		defer cancel()
		c, p, err := fetchProcess(ctx, opts, addr, c, mode)
		if !l.post(func() { l.processChecked(batch, c, p, err) }) && c != nil {
			c.Close()
		}
	})
}

// fetchProcess asks the server at addr, on c unless that is nil or broken. It returns the connection for the next call.
func fetchProcess(ctx context.Context, opts *Options, addr string, c *client.Conn, mode session.MarkerMode) (_ *client.Conn, p session.Process, err error) {
	if c != nil {
		if p, err = askProcess(ctx, c, mode); err == nil {
			return c, p, nil
		}
		c.Close()
	}
	if c, err = client.Dial(ctx, "tcp", addr, opts.serverOptions()); err != nil {
		return nil, p, err
	}
	if p, err = askProcess(ctx, c, mode); err != nil {
		c.Close()
		return nil, p, err
	}
	return c, p, nil
}

func (l *eventLoop) processChecked(batch []attempt, c *client.Conn, p session.Process, err error) {
	k := &l.processes
	k.conn, k.cancel, k.notBefore = c, nil, 0
	renamed := errorPrefix(err) == "ERR" && !client.IsTransient(err)
	if k.denied = isDenied(err) || renamed || errors.Is(err, errNoRunID); k.denied {
		k.notBefore = l.now() + deniedInterval
	} else if err != nil {
		k.notBefore = l.now() + processRetryDelay
	}
	// A server that is busy with a script refuses INFO too, but must get its SCRIPT KILL.
	if err != nil && !k.denied && errorPrefix(err) != "BUSY" {
		return
	}
	for _, a := range batch {
		if a.conn.attempt == a.number && !a.conn.removed {
			a.conn.session.Identify(p)
			l.touch(a.conn)
			if a.conn.session.NeedsProcess() {
				k.notBefore = max(k.notBefore, l.now()+processRetryDelay)
			}
		}
	}
}

func (k *processChecks) close() {
	if k.cancel != nil {
		k.cancel()
	}
	if k.conn != nil {
		k.conn.Close()
		k.conn = nil
	}
}

var errNoRunID = errors.New("its INFO has no run_id")

func askProcess(ctx context.Context, c *client.Conn, mode session.MarkerMode) (p session.Process, err error) {
	var args []any
	for _, arg := range session.ProcessRequest(mode) {
		args = append(args, arg)
	}
	v, err := c.Do(ctx, args...)
	if p = session.ParseProcess(v.Text()); err == nil && p.RunID == "" {
		err = errNoRunID
	}
	return p, err
}

// pollIfUnconfirmed asks the sentinels again after a session has rejected its server for cause. They publish no event
// when they confirm a process.
func (l *eventLoop) pollIfUnconfirmed(cause string) {
	k := &l.processes
	recent := time.Duration(l.dialer.failures)*slowProbeInterval < alertPeriod
	if cause == session.CauseUnconfirmed && recent && l.now() >= k.pollAt {
		k.pollAt = l.now() + slowProbeInterval
		l.port.requestPoll()
	}
}

package proxy

import (
	"context"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/ordered"
	"github.com/vedette-ha/vedette/proxy/internal/session"
)

// A shutdown has the two steps of [session.Stop]. Clients wait or are refused only during the second, so everything
// that can take long belongs to the first.

// settleTime is how long the second step lets pipelines and transactions continue.
const settleTime = 100 * time.Millisecond

// maxHandoverDelay limits the second step while other clients wait for their handover.
func (o *Options) maxHandoverDelay() time.Duration { return max(o.DrainTimeout/10, time.Second) }

// shutDown returns once the endpoints have ended. They take each step together. exiting, unless it is nil, hands
// their clients over to its successor.
func shutDown(ctx context.Context, endpoints []*endpoint, exiting *Proxy) {
	var loops []*eventLoop
	for _, x := range endpoints {
		x.stopSelfCheck()
		loops = append(loops, loopsOf(x.ports)...)
	}
	for _, l := range loops {
		l.post(l.beginStop)
	}
	parcel := exiting.newParcel()
	for _, l := range loops {
		select {
		case <-l.stop.finished:
		case <-l.done:
		}
	}
	var leaving sync.WaitGroup
	for _, x := range endpoints {
		leaving.Go(func() { x.leave(ctx) })
		for _, p := range x.ports {
			p.stopListening()
		}
	}
	for _, l := range loops {
		l.post(func() { l.beginSettling(ctx, parcel != nil) })
	}
	for _, x := range endpoints {
		x.serving.Wait()
	}
	if parcel != nil {
		exiting.handOver(ctx, endpoints, parcel)
	}
	leaving.Wait()
	for _, x := range endpoints {
		x.stop()
	}
	for _, x := range endpoints {
		x.helpers.Wait()
	}
}

type stopStep uint8

const (
	serving   stopStep = iota
	finishing          // the first step
	finished           // other event loops are still in the first step
	settling           // the second step
)

// loopStop is the progress of an event loop's shutdown.
type loopStop struct {
	step                stopStep
	awaited             ordered.Map[*conn, struct{}] // the connections that have not completed the step
	finished            chan struct{}                // closed after the first step
	overdueAt, deadline time.Duration
	checkedAt           time.Duration
	handover            bool
	saved               []savedClient
}

func (l *eventLoop) beginStop() {
	l.stop.deadline = l.now() + l.opts.DrainTimeout
	l.beginStep(finishing)
}

func (l *eventLoop) beginSettling(ctx context.Context, handover bool) {
	st := &l.stop
	st.handover, st.overdueAt = handover, l.now()+settleTime
	if st.deadline = max(st.deadline, st.overdueAt+settleTime); handover && l.opts.TLSHandshake == nil {
		st.deadline = min(st.deadline, l.now()+l.opts.maxHandoverDelay())
	}
	l.beginStep(settling)
	l.updateDirty()
	l.unblockClients(ctx)
}

func (l *eventLoop) beginStep(step stopStep) {
	l.stop.step = step
	for c := range l.conns.All() {
		if c.stop == nil {
			c.stop = session.BeginStop(c.session)
		}
		l.stop.awaited.Set(c, struct{}{})
		l.touch(c)
	}
}

// update advances the shutdown of c, and reports whether c only waits for its handover.
func (st *loopStop) update(c *conn, now time.Duration) (ready bool) {
	if st.step != settling {
		if c.stop.Finished() {
			st.awaited.Delete(c)
		}
		return false
	}
	if ready = c.stop.Settle(st.handover && c.isPortable(), now >= st.overdueAt); ready {
		st.awaited.Delete(c)
		return true
	}
	st.awaited.Set(c, struct{}{})
	if s := c.session; s.Phase() == session.Closed && c.client.blocked && now >= st.overdueAt && (c.raw || s.Subscribed() || c.stop.ClientIsIdle()) {
		c.client.close()
	}
	return false
}

// advanceStop runs once per iteration, and reports whether the event loop should end.
func (l *eventLoop) advanceStop() bool {
	st := &l.stop
	complete := st.awaited.Len() == 0 || l.now() >= st.deadline
	if st.step == finishing && complete {
		st.step = finished
		close(st.finished)
	}
	if !complete && l.now()-st.checkedAt >= timerResolution {
		st.checkedAt = l.now()
		for c := range st.awaited.All() {
			l.touch(c)
		}
	}
	return st.step == settling && complete
}

// unblockClients interrupts the blocking commands that settling has left, because their server stores no replies.
// If the proxy's user may not do that, their connections are closed.
func (l *eventLoop) unblockClients(ctx context.Context) {
	var ids []int64
	for c := range l.stop.awaited.All() {
		if id := c.session.Interrupt(); id != 0 && c.addr == l.route.master {
			ids = append(ids, id)
		}
	}
	if len(ids) == 0 {
		return
	}
	l.stop.overdueAt = l.stop.deadline
	addr, options := l.route.master, l.upstream().serverOptions()
	l.dialer.running.Go(func() {
		ctx, cancel := context.WithTimeout(ctx, l.opts.maxHandoverDelay())
		defer cancel()
		defer l.post(func() { l.stop.overdueAt = l.now() + settleTime })
		c, err := client.Dial(ctx, "tcp", addr, options)
		if err != nil {
			return
		}
		defer c.Close()
		for _, id := range ids {
			_ = c.Send("CLIENT", "UNBLOCK", id, "ERROR") // Flush reports a failure
		}
		for err := c.Flush(ctx); err == nil && len(ids) > 0; ids = ids[1:] {
			_, err = c.Receive(ctx)
		}
	})
}

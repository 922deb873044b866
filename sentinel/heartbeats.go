package sentinel

import (
	"context"
	"errors"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/heartbeat"
)

// subscription is the subscription to one data server's heartbeats. It is owned by the event loop.
type subscription struct {
	stop    context.CancelFunc
	refused bool                   // the server does not send them to us, or its port was closed
	order   atomic.Pointer[string] // to send with the next acknowledgement; any goroutine may use it
}

// beatReport is a report of a subscription's listener.
type beatReport struct {
	heartbeat.Report
	node *nodeLinks
	from *subscription
}

// syncHeartbeats starts or ends the subscription of n, as its settings require. It starts only once the
// command link works, which paces the connections at startup.
func (lp *loop) syncHeartbeats(n *nodeLinks) {
	switch wanted := n.settings.get().Heartbeats; {
	case !wanted:
		n.unsubscribe()
	case n.heartbeats == nil && n.responsive:
		lp.subscribe(n)
	}
}

func (n *nodeLinks) unsubscribe() {
	if n.heartbeats != nil {
		n.heartbeats.stop()
		n.heartbeats = nil
	}
}

// retryHeartbeats drops a refused subscription when the command link reconnects. The server may have been
// restarted or upgraded, or the password changed. It must not rejoin the in-sync set while the listener backs off.
func (n *nodeLinks) retryHeartbeats() {
	if n.heartbeats != nil && n.heartbeats.refused {
		n.unsubscribe()
	}
}

func (lp *loop) subscribe(n *nodeLinks) {
	ctx, stop := context.WithCancel(lp.ctx)
	s, sub := lp.s, &subscription{stop: stop}
	n.heartbeats = sub
	login := func(o client.Options) client.Options {
		c := n.settings.acceptedOr(s.credentialsFor(n.command.Node, n.settings.get().Greeting))
		o.Username, o.Password = c.user, c.pass
		return o
	}
	listener := heartbeat.Listener{
		Addr:    n.command.Address(),
		Options: client.Options{Dial: s.dialNode, Reload: login},
		Report:  func(r heartbeat.Report) { s.enqueueReport(ctx, beatReport{r, n, sub}) },
		Order:   sub.takeOrder,
	}
	s.wg.Go(func() { listener.Run(ctx) })
}

func (lp *loop) orderRestart(a failover.OrderRestart) {
	if n := lp.links[a.Node]; n != nil && n.heartbeats != nil {
		n.heartbeats.order.Store(new(heartbeat.RestartOrder + a.Request))
	}
}

func (s *subscription) takeOrder() string {
	if order := s.order.Swap(nil); order != nil {
		return *order
	}
	return ""
}

// handleBeat passes a heartbeat or a refusal to the state machine, which measures silence itself.
func (lp *loop) handleBeat(r beatReport, now time.Time) {
	n := r.node
	if n.heartbeats != r.from {
		return
	}
	ev := failover.Heartbeat{At: now, Node: n.command.Node, Beat: r.Beat}
	switch r.State {
	case heartbeat.Alive:
	case heartbeat.Unsupported:
		ev.Refusal = "is Redis or an older version, and sends no heartbeats"
	case heartbeat.Denied:
		ev.Refusal = "denies heartbeats to the sentinels: " + r.Err.Error()
	default:
		r.from.refused = r.from.refused || errors.Is(r.Err, syscall.ECONNREFUSED)
		return
	}
	r.from.refused = ev.Refusal != ""
	if r.Reopened {
		// A new connection works and an established one does not: a firewall has probably dropped its state.
		for _, l := range n.all() {
			l.Reset()
		}
	}
	lp.step(ev)
}

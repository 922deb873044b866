package proxy

import (
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/heartbeat"
	"github.com/vedette-ha/vedette/internal/netpoll"
)

// stoppedLoop returns an event loop that only collects what is posted to it, and its port.
func stoppedLoop() (*eventLoop, []*port) {
	l := &eventLoop{inbox: make(chan func(), inboxSize), poller: netpoll.NewChannelPoller()}
	return l, []*port{{loops: []*eventLoop{l}}}
}

func TestUnchangedRouteWakesNoLoop(t *testing.T) {
	l, ports := stoppedLoop()
	for _, c := range []struct {
		route route
		posts int
	}{
		{route{master: "a:1"}, 1},
		{route{master: "a:1", standby: []string{"b:1"}}, 1},
		{route{master: "a:1"}, 1},
		{route{master: "a:1", migrating: true}, 2},
	} {
		before := len(l.inbox)
		postRoutes(ports, []route{c.route})
		postRoutes(ports, []route{c.route})
		if got := len(l.inbox) - before; got != c.posts {
			t.Errorf("%+v was posted %d times, want %d", c.route, got, c.posts)
		}
	}
}

func TestHeartbeatWakesOnlyLoopsWithClients(t *testing.T) {
	for clients := range 2 {
		l, ports := stoppedLoop()
		l.clients.Store(int64(clients))
		listener := serverListener{d: &router{ports: ports}, aliveSince: time.Unix(1, 0)}
		listener.alive(t.Context(), heartbeat.Report{State: heartbeat.Alive, At: time.Unix(2, 0)})
		if len(l.inbox) != clients {
			t.Errorf("%d checks for %d clients", len(l.inbox), clients)
		}
	}
}

package sentinel

import (
	"fmt"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/reference"
)

const tooManyClients = "-ERR max number of clients reached\r\n"

// fillUp leaves no regular slot for any connection.
func (x *testSentinel) fillUp() {
	x.s.clients.mu.Lock()
	defer x.s.clients.mu.Unlock()
	x.s.clients.max = 0
}

// A restarted peer reconnects to sentinels at maxclients, although silent connections flood them.
func TestPeerConnectsAtMaxClients(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		full, peer := w.sentinels[0], w.sentinels[2]
		peer.kill()
		full.fillUp()
		var silent []*portClient
		for range 2 * frontend.ReserveSize {
			silent = append(silent, w.dial(full))
		}
		peer.start()
		w.await(5*time.Second, "the peer has a link", func() bool {
			full.s.clients.mu.Lock()
			defer full.s.clients.mu.Unlock()
			return full.s.clients.reserve.Len() > full.s.clients.reserve.Unadmitted()
		})
		time.Sleep(time.Second)
		for _, c := range silent {
			c.expect(tooManyClients)
			c.expectClosed()
		}
		w.dial(full).roundTrip("SENTINEL GET-MASTER-ADDR-BY-NAME m\r\n", tooManyClients)
		w.dial(full).roundTrip("SENTINEL FLUSHCONFIG\r\nPING\r\n", "+OK\r\n+PONG\r\n")
	})
}

// With the users of the reference deployment, only applications are refused at maxclients.
func TestUsersAtMaxClients(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		x := w.sentinels[0]
		admin := w.dial(x)
		for _, u := range reference.SentinelUsers()[1:] {
			admin.roundTrip(fmt.Sprintf("ACL SETUSER %s on >pw %s\r\n", u.Name, u.Rules), "+OK\r\n")
		}
		admin.roundTrip("ACL SETUSER default reset on >pw "+reference.SentinelUsers()[0].Rules+"\r\n", "+OK\r\n")
		x.fillUp()
		for _, u := range reference.SentinelUsers() {
			c := w.dial(x)
			if u.Name == "default" {
				c.roundTrip("AUTH pw\r\n", tooManyClients)
				c.expectClosed()
				continue
			}
			c.roundTrip("AUTH "+u.Name+" pw\r\n", "+OK\r\n")
			time.Sleep(3 * time.Second)
			c.roundTrip("PING\r\n", "+PONG\r\n")
		}
	})
}

// A host that has leaked all connections gives up its oldest ones to another host, and the peers keep theirs.
func TestLeakingHostMakesRoom(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		x := w.sentinels[0]
		var leaked []*portClient
		for range 40 {
			leaked = append(leaked, w.dial(x))
			leaked[len(leaked)-1].roundTrip("PING\r\n", "+PONG\r\n")
			time.Sleep(time.Millisecond)
		}
		x.lowerMaxClients()
		for i := range 10 {
			conn, err := w.net.Host("10.0.3.2").Dial(t.Context(), "tcp", x.host.IP()+":26379")
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			(&portClient{w.t, conn}).roundTrip("PING\r\n", "+PONG\r\n")
			leaked[i].expectClosed()
		}
		leaked[10].roundTrip("PING\r\n", "+PONG\r\n")
		w.dial(x).roundTrip("PING\r\n", tooManyClients)
	})
}

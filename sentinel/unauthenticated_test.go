package sentinel

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"time"
)

const noAuth = "-NOAUTH Authentication required.\r\n"

// At maxclients, a new connection evicts the oldest unauthenticated client.
func TestUnauthenticatedClientIsEvicted(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		x := w.sentinels[0]
		// A peer may open a connection at any time, which would evict a client too.
		w.sentinels[1].kill()
		w.sentinels[2].kill()
		w.await(time.Second, "the peers' sessions to end", func() bool {
			open, _, _ := x.s.clients.counts()
			return open == 0
		})
		x.s.users.SetPassword("secret")
		authenticated := w.dial(x)
		authenticated.roundTrip("AUTH secret\r\n", "+OK\r\n")
		older := w.dial(x)
		older.roundTrip("PING\r\n", noAuth)
		newer := w.dial(x)
		newer.roundTrip("PING\r\n", noAuth)
		x.lowerMaxClients()

		w.dial(x).roundTrip("PING\r\n", noAuth)
		older.expectClosed()
		newer.roundTrip("PING\r\n", noAuth)
		authenticated.roundTrip("PING\r\n", "+PONG\r\n")
	})
}

// A client has a minute to authenticate, and its commands do not extend that.
func TestUnauthenticatedClientTimesOut(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		x := w.sentinels[0]
		x.s.users.SetPassword("secret")
		unauthenticated, authenticated := w.dial(x), w.dial(x)
		authenticated.roundTrip("AUTH secret\r\n", "+OK\r\n")
		time.Sleep(authTimeout - time.Second)
		unauthenticated.roundTrip("PING\r\n", noAuth)
		time.Sleep(time.Second)
		unauthenticated.expectClosed()
		authenticated.roundTrip("PING\r\n", "+PONG\r\n")
	})
}

func TestPasswordGuessingIsThrottled(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		x := w.sentinels[0]
		x.s.users.SetPassword("secret")
		attacker, start := w.dial(x), time.Now()
		const guesses = 15
		for i := range guesses {
			attacker.roundTrip(fmt.Sprintf("AUTH guess%d\r\n", i), "-WRONGPASS invalid username-password pair or user is disabled.\r\n")
		}
		if took := time.Since(start); took < 700*time.Millisecond || took > 2*time.Second {
			t.Errorf("%d guesses took %v", guesses, took)
		}
	})
}

// An unauthenticated client that sends an oversized request is disconnected.
func TestUnauthenticatedBufferLimit(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		x := w.sentinels[0]
		x.s.users.SetPassword("secret")
		c := w.dial(x)
		_, _ = io.WriteString(c.conn, "*9\r\n"+strings.Repeat("$16000\r\n"+strings.Repeat("x", 16000)+"\r\n", 5))
		c.expectClosed()
	})
}

package sentinel

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"time"
)

// Unauthenticated clients are evicted at maxclients and time out after a minute. Password guessing is
// throttled.
func TestUnauthenticatedClients(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		x := w.sentinels[0]
		x.s.users.SetPassword("secret") // existing sessions stay authenticated
		first, second := w.dial(x), w.dial(x)
		first.roundTrip("PING\r\n", "-NOAUTH Authentication required.\r\n")
		second.roundTrip("AUTH secret\r\n", "+OK\r\n")
		x.s.clients.mu.Lock()
		x.s.clients.max = len(x.s.clients.byID)
		x.s.clients.mu.Unlock()
		third := w.dial(x)
		third.roundTrip("PING\r\n", "-NOAUTH Authentication required.\r\n")
		first.expectClosed()
		time.Sleep(authTimeout)
		third.expectClosed()
		second.roundTrip("PING\r\n", "+PONG\r\n")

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

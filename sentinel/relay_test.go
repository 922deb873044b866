package sentinel

import (
	"errors"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
)

func TestRelaysAreBounded(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		x := w.sentinels[0]
		x.kill()
		x.tune = func(c *Config) { c.MaxClients = 40 }
		x.start()
		w.settle()
		relay := func() (*client.Conn, error) {
			c, _ := connectFakeProxy(w)
			w.t.Cleanup(func() { c.Close() })
			_, err := c.Do(w.t.Context(), "SENTINEL", "RELAY", "m", "10.0.1.1:6379")
			return c, err
		}
		first, _ := relay()
		for n := 2; n <= 11; n++ {
			if _, err := relay(); (err != nil) != (n == 11) {
				w.t.Fatalf("relay %d: %v", n, err)
			}
		}
		first.Close()
		time.Sleep(time.Second)
		if _, err := relay(); err != nil {
			w.t.Errorf("after one has ended: %v", err)
		}
	})
}

func TestNoRelayForTheSentinelsOwnProxy(t *testing.T) {
	c := &session{conn: embeddedConn{}}
	if err := sentinelRelay(t.Context(), c, nil); !errors.Is(err, errRelayOwnProxy) {
		t.Error(err)
	}
}

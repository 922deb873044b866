package proxy

import (
	"net"
	"path/filepath"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/proxy/internal/session"
)

// A client that writes and closes without waiting is served after a short restart, but not after a stall.
func TestOneWayWriteSurvivesAShortRestart(t *testing.T) {
	must := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	const now = time.Minute
	for stall, outdated := range map[loopStall]bool{{time.Second, now, now}: false, {10 * time.Second, now, now}: true, {time.Second, now, 0}: true} {
		ln, err := net.Listen("unix", filepath.Join(t.TempDir(), "s"))
		must(err)
		client, err := net.Dial("unix", ln.Addr().String())
		must(err)
		nc, err := ln.Accept()
		must(err)
		client.Close()
		ln.Close()
		p, err := newPort(&Options{Threads: 1}, false)
		must(err)
		l := p.loops[0]
		l.shared.Now, l.stall = now, stall
		c := &conn{session: session.New(l.shared, session.Config{}), client: new(socket)}
		must(c.client.open(l.poller, nc, c))
		l.register(c)
		for !l.poller.HungUp(c.client.Conn) {
			_, err = l.poller.Wait(nil, time.Second)
			must(err)
		}
		if got := l.inputIsOutdated(c); got != outdated {
			t.Errorf("after %+v: outdated = %t", stall, got)
		}
		l.cleanUp()
	}
}

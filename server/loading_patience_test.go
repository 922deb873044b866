package server

import (
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/server/config"
)

// Clients do not hear of a load that is over in milliseconds: those of a replica that gets small
// data sets wait.
func TestSmallLoadsAreNotHeardOf(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, ours starter) {
		masters := []*testServer{ours(t, nil), ours(t, nil)}
		for _, m := range masters {
			m.want("SET k v", "OK")
		}
		replica := ours(t, func(c *config.Config) { c.KeyLoadDelay = 20_000 }) // µs
		replica.follow(masters[0])
		replica.inStep(masters[0])
		var done atomic.Bool
		heard := make(chan string)
		reader := replica.another()
		go func() {
			wrong := ""
			for ; !done.Load(); time.Sleep(time.Millisecond) {
				if got := reader.do("GET k"); strings.HasPrefix(got, "LOADING") {
					wrong = got
				}
			}
			heard <- wrong
		}()
		for i := range 6 {
			m := masters[(i+1)%2]
			host, port, _ := net.SplitHostPort(m.addr)
			replica.want("REPLICAOF "+host+" "+port, "OK")
			replica.inStep(m)
		}
		done.Store(true)
		if got := <-heard; got != "" {
			t.Error(got)
		}
		if got := masters[0].info("sync_full"); got == "1" {
			t.Error("there was no full synchronization: nothing was tested")
		}
	})
}

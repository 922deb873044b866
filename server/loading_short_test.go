package server

import (
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/server/config"
)

// While a replica loads a small dataset, clients wait briefly instead of getting -LOADING.
func TestShortLoadCausesNoLoadingError(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, startServer starter) {
		masters := []*testServer{startServer(t, nil), startServer(t, nil)}
		for _, m := range masters {
			m.want("SET k v", "OK")
		}
		replica := startServer(t, func(c *config.Config) { c.KeyLoadDelay = 20_000 }) // µs
		replica.replicaOf(masters[0])
		replica.waitInSync(masters[0])
		var done atomic.Bool
		replies := make(chan string)
		reader := replica.newClient()
		go func() {
			wrong := ""
			for ; !done.Load(); time.Sleep(time.Millisecond) {
				if got := reader.do("GET k"); strings.HasPrefix(got, "LOADING") {
					wrong = got
				}
			}
			replies <- wrong
		}()
		for i := range 6 {
			m := masters[(i+1)%2]
			host, port, _ := net.SplitHostPort(m.addr)
			replica.want("REPLICAOF "+host+" "+port, "OK")
			replica.waitInSync(m)
		}
		done.Store(true)
		if got := <-replies; got != "" {
			t.Error(got)
		}
		if got := masters[0].info("sync_full"); got == "1" {
			t.Error("there was no full synchronization: nothing was tested")
		}
	})
}

package proxy_test

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vedette-ha/vedette/proxy"
)

// The proxy dials added sentinels and stops dialing removed ones. A wrong list does not cost it its deployment.
func TestSentinelsAreReloaded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const gone = "10.9.9.9:26379"
		var configured atomic.Pointer[[]string]
		var dials atomic.Int64
		s := newProxiedSet(t)
		configured.Store(&[]string{gone})
		s.startProxy(func(o *proxy.Options) {
			o.Sentinels, o.ReloadSentinels = *configured.Load(), func() []string { return *configured.Load() }
			o.Sentinel.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
				if addr == gone {
					dials.Add(1)
					return nil, errors.New("no route to host")
				}
				return s.Dial(ctx, network, addr)
			}
		})
		s.expectHTTP("/readyz", 503, gone)
		for _, addr := range []string{s.SentinelAddrs()[0], gone, s.SentinelAddrs()[1]} {
			configured.Store(&[]string{addr})
			time.Sleep(2 * time.Second)
			dials.Store(0)
			time.Sleep(2 * time.Second)
			if n := dials.Load(); (n > 0) != (addr == gone) {
				t.Errorf("with the sentinel %s, %s was dialed %d times", addr, gone, n)
			}
			s.expectHTTP("/readyz", 200, "ok")
		}
	})
}

package proxy

import (
	"context"
	"net"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
)

// follow keeps the ports' routes current until ctx is canceled.
func (x *Proxy) follow(ctx context.Context) {
	for ; ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
		within, cancel := context.WithTimeout(ctx, time.Second)
		if c, err := client.Dial(within, "tcp", x.opts.Sentinels[0], x.opts.Sentinel); err == nil {
			if v, _ := c.Do(within, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", x.opts.Master); len(v.Array) == 2 {
				addr := net.JoinHostPort(v.Array[0].Text(), v.Array[1].Text())
				for _, p := range x.ports {
					p.post(func() { p.setRoute(route{master: addr, servers: []string{addr}}) })
				}
			}
			c.Close()
		}
		cancel()
	}
}

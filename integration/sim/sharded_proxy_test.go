package sim

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	link "github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/proxy"
)

// incrThroughProxy sends INCR to the entry port, and follows redirections.
func (s *sharded) incrThroughProxy(key string) string {
	ctx, cancel := context.WithTimeout(context.Background(), proxyTimeout)
	defer cancel()
	for addr := proxyIP + ":6380"; ; {
		c, err := link.Dial(ctx, "tcp", addr, link.Options{Dial: s.net.Host(proxyIP).Dial})
		if err != nil {
			return err.Error()
		}
		v, err := c.Do(ctx, "INCR", key)
		if c.Close(); !strings.HasPrefix(v.Text(), "MOVED ") {
			return fmt.Sprint(v.Text(), " ", err)
		}
		addr = strings.Fields(v.Text())[2]
	}
}

// A write reaches the target of a migration, but not the source's replicas. If the slot moved now, the source's next
// master would lack the receipt, and the write would run again.
func TestSlotsLeaveAfterTheirReceipts(t *testing.T) {
	for _, after := range []time.Duration{0, 45, 55} { // milliseconds into the migration
		runParallel(t, fmt.Sprint(int(after)), func(t *testing.T) {
			withSharded(t, 1, supervisedNoLoss, 2, func(s *sharded) {
				_, stop := startProxy(s.cluster, proxyIP, "n3", func(o *proxy.Options) { o.ShardPorts = proxy.PortRange{First: 6401, Last: 6403} })
				defer stop()
				source, key, reply := s.nodes[0], tagOf(0), make(chan string, 1)
				first := s.incrThroughProxy(key)
				s.net.Delay(source.host.IP(), s.nodes[1].host.IP(), 5*time.Millisecond, 0)
				s.command(source.addr(), "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 0, 0, "NODE", nodeID(1))
				time.Sleep(after * time.Millisecond)
				s.net.Cut(source.host.IP(), s.nodes[3].host.IP())
				s.net.Cut(source.host.IP(), s.nodes[6].host.IP())
				go func() { reply <- s.incrThroughProxy(key) }()
				time.Sleep(300 * time.Millisecond)
				source.kill()
				if second := <-reply; first != "1 <nil>" || second != "2 <nil>" {
					s.t.Errorf("INCR replied %s, and then %s", first, second)
				}
			})
		})
	}
}

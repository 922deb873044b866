package sim

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	link "github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/proxy"
)

// slotCounters is a cluster client that owns one counter per key, and so can predict every reply.
type slotCounters struct {
	s      *sharded
	keys   []string
	counts map[string]int
	owners map[string]string // the proxy's address for each key
	conns  map[string]*link.Conn
}

// pipeline increments and reads all counters of one shard, and records redirections.
func (a *slotCounters) pipeline(addr string) error {
	ctx, cancel := context.WithTimeout(context.Background(), proxyTimeout)
	defer cancel()
	if a.conns[addr] == nil {
		c, err := link.Dial(ctx, "tcp", addr, link.Options{Dial: a.s.net.Host(proxyIP).Dial})
		if err != nil {
			return err
		}
		a.conns[addr] = c
	}
	c := a.conns[addr]
	var sent [][2]string
	for range 2 {
		for _, key := range a.keys {
			if a.owners[key] == addr {
				sent = append(sent, [2]string{"INCR", key}, [2]string{"GET", key})
			}
		}
	}
	for _, r := range sent {
		_ = c.Send(r[0], r[1])
	}
	_ = c.Flush(ctx) // Receive reports a broken connection
	for _, r := range sent {
		v, err := c.Receive(ctx)
		if strings.HasPrefix(v.Text(), "MOVED ") {
			a.owners[r[1]] = strings.Fields(v.Text())[2]
			continue
		}
		if r[0] == "INCR" {
			a.counts[r[1]]++
		}
		if want := strconv.Itoa(a.counts[r[1]]); err != nil || v.Text() != want {
			return fmt.Errorf("%s: got %q, %v, want %s", r, v.Text(), err, want)
		}
	}
	return nil
}

func (a *slotCounters) run(d time.Duration) (err error) {
	for i, end := 0, time.Now().Add(d); err == nil && time.Now().Before(end); i++ {
		err = a.pipeline(a.owners[a.keys[i%len(a.keys)]])
		time.Sleep(time.Millisecond)
	}
	return err
}

// A shared receipt covers reads and writes of several slots. One of them migrates, while the source's replies are
// lost and it then fails.
func TestSharedReceiptsDuringSlotMigration(t *testing.T) {
	for _, after := range []time.Duration{0, 30, 45, 55, 65, 75, 90, 150} { // milliseconds into the migration
		runParallel(t, fmt.Sprint(int(after)), func(t *testing.T) {
			withSharded(t, 1, supervisedNoLoss, 2, func(s *sharded) {
				p, stop := startProxy(s.cluster, proxyIP, "n3", func(o *proxy.Options) { o.ShardPorts = proxy.PortRange{First: 6401, Last: 6403} })
				defer stop()
				a := &slotCounters{s, []string{tagOf(1), tagOf(0), tagOf(2)}, map[string]int{}, map[string]string{}, map[string]*link.Conn{}}
				for _, key := range a.keys {
					a.owners[key] = proxyIP + ":6380"
				}
				s.must(a.run(50 * time.Millisecond))
				source, done := s.nodes[0], make(chan error, 1)
				s.net.Delay(source.host.IP(), s.nodes[1].host.IP(), 5*time.Millisecond, 0)
				go func() { done <- a.run(400 * time.Millisecond) }()
				s.command(source.addr(), "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 0, 0, "NODE", nodeID(1))
				time.Sleep(after * time.Millisecond)
				s.net.CutOneWay(source.host.IP(), p.host.IP())
				time.Sleep(100 * time.Millisecond)
				source.kill()
				s.must(<-done)
				s.must(a.run(100 * time.Millisecond))
				if a.owners[tagOf(0)] == a.owners[tagOf(1)] && after >= 150 {
					s.t.Error("the slot has not migrated")
				}
			})
		})
	}
}

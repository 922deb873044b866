package sim

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
)

// secondProxyIP is where subscribers reach their proxy. Its own connections start at the host of sentinel s3.
const secondProxyIP = "10.0.9.3"

// messageBus publishes the numbers from 1 on through one proxy, to subscribers behind another.
type messageBus struct {
	c           *cluster
	proxy       *proxyNode
	stopProxy   func()
	subscribers []*subscriber
	acked       atomic.Int64
	stop        atomic.Bool
	publishing  sync.WaitGroup
}

// subscriber never reconnects.
type subscriber struct {
	highest, repeats atomic.Int64
	closed           atomic.Bool
}

func dialFromObserver(c *cluster, addr string) *client.Conn {
	conn, err := client.Dial(c.ctx, "tcp", addr, client.Options{Dial: c.net.Host(observerIP).Dial})
	c.must(err)
	return conn
}

// newMessageBus starts the second proxy and its subscribers. The caller must call stopProxy.
func newMessageBus(c *cluster) *messageBus {
	b := &messageBus{c: c}
	b.proxy, b.stopProxy = startProxy(c, secondProxyIP, "s3")
	for _, command := range []string{"SUBSCRIBE", "PSUBSCRIBE", "SSUBSCRIBE"} {
		conn, s := dialFromObserver(c, secondProxyIP+":6380"), new(subscriber)
		_, err := conn.Do(c.ctx, command, "bus")
		c.must(err)
		b.subscribers = append(b.subscribers, s)
		b.proxy.background.Go(func() { s.receive(c, conn) })
	}
	return b
}

func (s *subscriber) receive(c *cluster, conn *client.Conn) {
	defer s.closed.Store(true)
	defer conn.Close()
	for {
		v, err := conn.Receive(c.ctx)
		if err != nil {
			return
		}
		n, _ := strconv.ParseInt(v.Array[len(v.Array)-1].Text(), 10, 64)
		if highest := s.highest.Load(); n <= highest {
			s.repeats.Add(1)
		} else if s.highest.Store(n); n > highest+1 {
			c.t.Errorf("%.3fs: a subscriber missed the messages between %d and %d", time.Since(c.start).Seconds(), highest, n)
		}
	}
}

// publish sends the next number on a channel and a shard channel: in a pipeline, a script or a transaction.
func (b *messageBus) publish(conn *client.Conn) error {
	n := b.acked.Load() + 1
	commands := [][][]any{
		{{"EVAL", "redis.call('PUBLISH','bus',ARGV[1]) redis.call('SPUBLISH','bus',ARGV[1])", 0, n}},
		{{"PUBLISH", "bus", n}, {"SPUBLISH", "bus", n}},
		{{"MULTI"}, {"PUBLISH", "bus", n}, {"SPUBLISH", "bus", n}, {"EXEC"}},
	}[n%3]
	ctx, cancel := context.WithTimeout(b.c.ctx, proxyTimeout)
	defer cancel()
	for _, args := range commands {
		_ = conn.Send(args...) // Flush reports a broken connection
	}
	err := conn.Flush(ctx)
	for i := 0; i < len(commands) && err == nil; i++ {
		_, err = conn.Receive(ctx)
	}
	if err == nil {
		b.acked.Store(n)
	}
	return err
}

func (b *messageBus) startPublisher() {
	conn := dialFromObserver(b.c, proxyIP+":6380")
	b.publishing.Go(func() {
		defer conn.Close()
		for ; !b.stop.Load(); time.Sleep(20 * time.Millisecond) {
			if err := b.publish(conn); err != nil {
				b.c.t.Errorf("the publisher failed: %v", err)
				return
			}
		}
	})
}

// check stops the publisher. Each subscriber must have all acknowledged messages, or be closed for a gap.
func (b *messageBus) check() (closed, repeats int) {
	b.stop.Store(true)
	b.publishing.Wait()
	for _, s := range b.subscribers {
		b.c.await(settleTime, "the last message", func() string {
			if s.closed.Load() || s.highest.Load() >= b.acked.Load() {
				return ""
			}
			return fmt.Sprintf("a subscriber missed the messages after %d of %d", s.highest.Load(), b.acked.Load())
		})
		if repeats += int(s.repeats.Load()); s.closed.Load() {
			closed++
		}
	}
	if reported := strings.Count(b.proxy.log.String(), "message_gap"); reported != closed {
		b.c.t.Errorf("%d subscribers were closed, and the proxy reported %d gaps", closed, reported)
	}
	return closed, repeats
}

// The subscribers' proxy is further from the servers than the publisher's, so it resumes later.
func TestSubscribersOnAnotherProxy(t *testing.T) {
	for _, tt := range []struct {
		faults            string
		mayRepeat, closes bool
	}{
		{faults: "failover s1"},
		{faults: "reset s3; reset c"},
		{faults: "crash n1", mayRepeat: true},
		{faults: "pause n1", mayRepeat: true},
		{faults: "part n1 c", mayRepeat: true},
		{faults: "part n1 s3", mayRepeat: true},
		{faults: "cut s3 n1,n2,n3; crash n1; crash n2; crash n3; start n1; start n2; start n3", closes: true},
	} {
		runParallel(t, tt.faults, func(t *testing.T) {
			withProxy(t, 1, true, func(c *cluster, _ *proxyNode) {
				b := newMessageBus(c)
				defer b.stopProxy()
				script := []fault{{0, "delay s3 n2 60ms"}, {0, "delay s3 n3 60ms"}, {0, "delay c n1 10ms"}}
				for i, line := range strings.Split(tt.faults, "; ") {
					script = append(script, fault{time.Duration(i+1) * 300 * time.Millisecond, line})
				}
				b.startPublisher()
				c.run(append(script, fault{4 * time.Second, "heal"}))
				c.settle()
				if closed, repeats := b.check(); (closed > 0) != tt.closes || repeats > 0 && !tt.mayRepeat {
					c.t.Errorf("%d subscribers were closed, and %d messages repeated", closed, repeats)
				}
			})
		})
	}
}

// A publisher without a proxy waits for the in-sync replicas too, but the deliveries do not.
func TestOnlyThePublisherWaitsForReplicas(t *testing.T) {
	withProxy(t, 1, true, func(c *cluster, _ *proxyNode) {
		b := newMessageBus(c)
		defer b.stopProxy()
		conn := dialFromObserver(c, c.currentMaster())
		defer conn.Close()
		c.inject("delay n1 n2 100ms")
		b.publishing.Go(func() { _ = b.publish(conn) })
		time.Sleep(50 * time.Millisecond)
		if received, acked := b.subscribers[0].highest.Load(), b.acked.Load(); received != 1 || acked != 0 {
			c.t.Errorf("before a replica has the message, %d are received and %d acknowledged", received, acked)
		}
		if time.Sleep(300 * time.Millisecond); b.acked.Load() != 1 { // a round trip with jitter
			c.t.Error("the replica's ACK did not release the reply")
		}
		b.check()
	})
}

// Like Celery, the client causes a message without awaiting the reply to its SUBSCRIBE.
func TestHeldSubscribePrecedesOtherRequests(t *testing.T) {
	withProxy(t, 1, true, func(c *cluster, _ *proxyNode) {
		publisher, subscriber := newApplication(c, "a").conn, newApplication(c, "b").conn
		c.inject("pause n1")
		c.must(subscriber.Send("SUBSCRIBE", "result"))
		c.must(subscriber.Flush(c.ctx))
		time.Sleep(time.Millisecond)
		if v, err := publisher.Do(c.ctx, "PUBLISH", "result", 1); v.Int != 1 {
			c.t.Errorf("the message had %d receivers: %v", v.Int, err)
		}
		c.inject("resume n1")
	})
}

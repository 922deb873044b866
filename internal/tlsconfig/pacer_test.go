package tlsconfig

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vedette-ha/vedette/internal/testsupport/memnet"
	"github.com/vedette-ha/vedette/internal/testsupport/testca"
)

const pacedServer, pacedClient = "10.0.0.1", "10.0.0.2"

// slowPeer is a TLS server that delays each handshake, and a paced dialer that has connected to it once.
type slowPeer struct {
	net                     *memnet.Network
	dial                    Dial
	delay, accepted, failed atomic.Int64
}

func withSlowPeer(t *testing.T, delay time.Duration, test func(*testing.T, *slowPeer)) {
	synctest.Test(t, func(t *testing.T) {
		id, s := open(t, files(testca.New(t), "server")), &slowPeer{net: memnet.New(1)}
		var pacer Pacer
		defer pacer.Close()
		s.dial = pacer.Dialer(s.net.Host(pacedClient).Dial, id.ClientConfig)
		ln, _ := s.net.Host(pacedServer).Listen(":6379")
		defer s.net.Host(pacedServer).Kill()
		go func() {
			for nc, err := ln.Accept(); err == nil; nc, err = ln.Accept() {
				s.accepted.Add(1)
				time.AfterFunc(time.Duration(s.delay.Load()), func() {
					if _, err := id.Greet(t.Context(), nc); err != nil {
						s.failed.Add(1)
					}
				})
			}
		}()
		if err := s.connect(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		s.delay.Store(int64(delay))
		test(t, s)
	})
}

// connect has the timeout of a Raft probe.
func (s *slowPeer) connect() error {
	// Not a limit: the caller gives up, in simulated time.
	ctx, cancel := context.WithTimeout(context.Background(), 400*time.Millisecond)
	defer cancel()
	_, err := s.dial(ctx, "tcp", net.JoinHostPort(pacedServer, "6379"))
	return err
}

// retry runs callers that each repeat their dial until it succeeds or d has passed. It counts the successes.
func (s *slowPeer) retry(callers int, d time.Duration) int64 {
	var wg sync.WaitGroup
	var connected atomic.Int64
	for range callers {
		wg.Go(func() {
			for began := time.Now(); time.Since(began) < d; {
				if s.connect() == nil {
					connected.Add(1)
					return
				}
			}
		})
	}
	wg.Wait()
	return connected.Load()
}

func TestSlownessCreatesNoMoreHandshakes(t *testing.T) {
	for _, delay := range []time.Duration{500 * time.Millisecond, 1500 * time.Millisecond, 7 * time.Second} {
		for _, callers := range []int64{1, 4, 32} {
			withSlowPeer(t, delay, func(t *testing.T, s *slowPeer) {
				if n := s.retry(int(callers), time.Minute); n != callers || s.accepted.Load() > 2*callers+8 || s.failed.Load() > 0 {
					t.Errorf("delay %v: %d of %d callers connected, with %d connections and %d failed handshakes", delay, n, callers, s.accepted.Load(), s.failed.Load())
				}
			})
		}
	}
}

func TestBackOffEndsWithACrash(t *testing.T) {
	withSlowPeer(t, time.Hour, func(t *testing.T, s *slowPeer) {
		if s.retry(8, time.Minute); s.accepted.Load() > 60 {
			t.Errorf("a frozen peer got %d connections in a minute", s.accepted.Load())
		}
		s.net.Host(pacedServer).Kill()
		began := time.Now()
		if err := s.connect(); !errors.Is(err, syscall.ECONNREFUSED) || time.Since(began) > 10*time.Millisecond {
			t.Errorf("%v after %v", err, time.Since(began))
		}
	})
}

func TestNetworkFaultsCauseNoBackOff(t *testing.T) {
	for name, fault := range map[string]func(*slowPeer){
		"partition": func(s *slowPeer) {
			s.net.Cut(pacedClient, pacedServer)
			s.retry(8, 5*time.Second)
			s.net.HealAll()
		},
		"forgotten handshakes": func(s *slowPeer) { s.retry(3, time.Millisecond) },
	} {
		withSlowPeer(t, time.Hour, func(t *testing.T, s *slowPeer) {
			fault(s)
			s.delay.Store(0)
			began := time.Now()
			if n := s.retry(8, time.Second); n != 8 || time.Since(began) > 20*time.Millisecond {
				t.Errorf("%s: %d callers connected after %v", name, n, time.Since(began))
			}
		})
	}
}

// Package proxy gives clients one stable address for a replica set, and hides failovers from them.
//
// Each client connection has its own upstream connection, so ACLs, transactions and blocking commands
// keep their meaning. Package session decides what happens to a connection; this package does the I/O.
// The proxy keeps no state on disk, and several can serve the same replica set.
//
// Reading order: proxy.go, discovery.go (following the sentinels), route.go, port.go (the event loop),
// conn.go, dialer.go.
package proxy

import (
	"cmp"
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/frontend"
)

// Defaults of [Options].
const (
	DefaultHoldTimeout  = time.Minute // twice the default of down-after-milliseconds
	DefaultDrainTimeout = 10 * time.Second
	DefaultMaxClients   = 10_000
)

// listenBacklog is the accept queue length, which the kernel may reduce.
const listenBacklog = 4096

// Options configure a [Proxy].
type Options struct {
	Master    string         // name of the replica set
	Sentinels []string       // host:port of some of its sentinels
	Sentinel  client.Options // TLS and credentials for sentinels
	// DialServer connects to a data server, including any TLS handshake. The default is plain TCP.
	DialServer client.DialFunc

	Bind     []string
	Port     int
	ReadPort int // 0 disables the read port
	// TLSHandshake, if set, makes both ports use TLS. It closes the connection on failure.
	TLSHandshake func(ctx context.Context, nc net.Conn) (net.Conn, error)
	// Listen replaces TCP with an in-memory network, for tests.
	Listen func(ctx context.Context, host string, port, backlog int) (net.Listener, error)

	HoldTimeout      time.Duration // how long a client waits for a server before it is disconnected
	DrainTimeout     time.Duration // how long a shutdown waits for requests and transactions
	MaxClients       int           // per port
	CloseSubscribers bool          // disconnect subscribers that may have missed messages

	Log zerolog.Logger
}

// Proxy serves one replica set.
type Proxy struct {
	opts  Options
	ports []*port // the main port, and the read port if there is one
}

// New returns a proxy that is ready to run.
func New(o Options) *Proxy {
	o.HoldTimeout = cmp.Or(o.HoldTimeout, DefaultHoldTimeout)
	o.DrainTimeout = cmp.Or(o.DrainTimeout, DefaultDrainTimeout)
	o.MaxClients = cmp.Or(o.MaxClients, DefaultMaxClients)
	if o.DialServer == nil {
		o.DialServer = (&net.Dialer{KeepAlive: -1}).DialContext // see socket.open
	}
	return &Proxy{opts: o}
}

// Run serves clients until ctx is canceled, and then drains them.
func (x *Proxy) Run(ctx context.Context) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	// Draining clients still need the sentinels and new upstream connections.
	background, stop := context.WithCancel(context.WithoutCancel(ctx))
	var serving, following sync.WaitGroup
	errs := make([]error, 2)
	for i, number := range []int{x.opts.Port, x.opts.ReadPort} {
		if number == 0 {
			continue
		}
		var p *port
		if p, errs[i] = newPort(&x.opts, i == 1); errs[i] != nil {
			fail(errs[i])
			break
		}
		x.ports = append(x.ports, p)
		serving.Go(func() {
			errs[i] = x.serve(ctx, p, number)
			fail(errs[i])
		})
	}
	following.Go(func() { x.follow(background) })
	serving.Wait()
	stop()
	following.Wait()
	return errors.Join(errs...)
}

// serve listens on a port and runs its event loop.
func (x *Proxy) serve(ctx context.Context, p *port, number int) error {
	listeners := frontend.NewListeners(&x.opts.Log)
	listeners.TLSHandshake, listeners.OnAccept, listeners.Listen = x.opts.TLSHandshake, p.accept, x.opts.Listen
	cfg := frontend.ListenConfig{Port: number, Bind: x.opts.Bind, Backlog: listenBacklog}
	if x.opts.TLSHandshake != nil {
		cfg.Port, cfg.TLSPort = 0, number
	}
	ctx, cancel := context.WithCancel(ctx)
	var closing sync.WaitGroup
	defer closing.Wait()
	defer cancel()
	err := listeners.Open(ctx, cfg)
	if err != nil {
		cancel()
	}
	closing.Go(func() {
		<-ctx.Done()
		listeners.Close()
		p.post(p.shutdown)
	})
	return errors.Join(err, p.run(context.WithoutCancel(ctx)))
}

package proxy

import (
	"context"
	"net"
	"sync"

	"github.com/vedette-ha/vedette/internal/resolver"
	"github.com/vedette-ha/vedette/proxy/internal/relay"
)

// endpoint serves one master on a main port, and optionally on a read port. A replica set has one. A cluster has one
// for each shard, and one for its entry port.
type endpoint struct {
	opts   Options
	ports  []*port // the main port first
	router *router
	relay  *relay.Dialer
	names  names
	target *endpoint // follows Options.MigrateTo, and has no ports of its own; nil without it

	stored              []string       // the addresses of its listeners in Options.Store
	serving             sync.WaitGroup // the event loops
	helpers             sync.WaitGroup
	stopSelfCheck, stop context.CancelFunc
}

func newEndpoint(o Options) *endpoint {
	o.Sentinel.Limits = controlLimits()
	if o.Lookup == nil && o.DialServer == nil && o.Sentinel.Dial == nil {
		o.Lookup = resolver.System
	}
	if o.DialServer == nil && o.SecureServer == nil {
		o.SecureServer = NoTLS
	}
	if o.DialServer == nil {
		o.DialServer = (&net.Dialer{KeepAlive: -1}).DialContext // socket.open enables keepalive instead
	}
	target := newMigrationTarget(o)
	names := insertResolver(&o)
	dialer := insertRelay(&o)
	return &endpoint{opts: o, relay: dialer, names: names, target: target}
}

// open accepts clients, who wait until start. The endpoint must be started or discarded, also after an error.
// refuse is called if the sentinels show that it can never work.
func (x *endpoint) open(ctx context.Context, refuse func(error)) (err error) {
	for i, number := range []int{x.opts.Port, x.opts.ReadPort} {
		if number != 0 && err == nil {
			err = x.openPort(ctx, i == 1)
		}
	}
	x.router = newRouter(&x.opts, x.ports, refuse)
	x.router.relay, x.router.names = x.relay, x.names
	for _, p := range x.ports {
		p.requestPoll = x.router.requestPoll
	}
	x.followMigration(refuse)
	return err
}

func (x *endpoint) openPort(ctx context.Context, readOnly bool) error {
	p, err := newPort(&x.opts, readOnly)
	if err != nil {
		return err
	}
	x.ports = append(x.ports, p)
	listeners := x.opts.newListeners()
	if store := x.opts.Store; store != nil {
		listeners.Reuse = func(address string, open func() (net.Listener, error)) (net.Listener, error) {
			ln, err := store.Listen(address, open)
			if err == nil {
				x.stored = append(x.stored, address)
			}
			return ln, err
		}
	}
	listeners.TLSHandshake, listeners.OnAccept, listeners.LoadBalancers = limitHandshakes(&x.opts), p.admit, x.opts.LoadBalancers
	ctx, abortHandshakes := context.WithCancel(ctx)
	p.stopListening = func() {
		abortHandshakes()
		listeners.Close()
	}
	return listeners.Open(ctx, x.opts.listenConfig(p.number(), readOnly))
}

// start runs the endpoint until [shutDown]. previous may be nil. fail gets the result of each event loop.
func (x *endpoint) start(ctx context.Context, previous *savedEndpoint, fail func(error)) {
	ctx, x.stop = context.WithCancel(ctx)
	if previous != nil {
		x.inherit(&previous.State)
	}
	for _, side := range x.sides() {
		x.helpers.Go(func() { side.router.run(ctx) })
		x.helpers.Go(func() { side.relay.Run(ctx) })
	}
	if previous != nil {
		x.takeOver(&previous.State, previous.sockets)
	}
	for _, l := range loopsOf(x.ports) {
		x.serving.Go(func() { fail(l.run(ctx)) })
	}
	checking, stop := context.WithCancel(ctx)
	x.stopSelfCheck = stop
	x.helpers.Go(func() { x.checkSelf(checking) })
}

// discard closes an endpoint that has failed to open, instead of starting it.
func (x *endpoint) discard() {
	for _, p := range x.ports {
		for _, l := range p.loops {
			l.cleanUp()
		}
		p.stopListening()
	}
	for _, side := range x.sides() {
		side.names.resolver.Close()
	}
	x.forgetListeners()
}

// forgetListeners keeps the store from holding the ports of an endpoint that has no successor.
func (x *endpoint) forgetListeners() {
	if len(x.stored) > 0 {
		x.opts.Store.Forget(x.stored...)
	}
}

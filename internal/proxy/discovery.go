package proxy

import (
	"context"
	"sync"
	"time"
)

// discovery keeps the ports' routes current. Each sentinel has its own [sentinelLink], so a frozen one
// delays nothing. Other goroutines use only call.
type discovery struct {
	opts  *Options
	ports []*port
	fail  func(error) // stops the proxy
	inbox chan func()

	topology *topology
	links    map[string]context.CancelFunc // by sentinel address
	running  sync.WaitGroup
}

func newDiscovery(opts *Options, ports []*port, fail func(error)) *discovery {
	return &discovery{opts: opts, ports: ports, fail: fail, inbox: make(chan func()),
		topology: newTopology(opts.Sentinels), links: map[string]context.CancelFunc{}}
}

// run follows the sentinels until ctx is canceled.
func (d *discovery) run(ctx context.Context) {
	defer d.running.Wait()
	for {
		d.updateLinks(ctx)
		select {
		case do := <-d.inbox:
			do()
		case <-ctx.Done():
			return
		}
	}
}

// call runs do on the goroutine of run and waits for it, unless ctx is canceled first.
func (d *discovery) call(ctx context.Context, do func()) {
	returned := make(chan struct{})
	select {
	case d.inbox <- func() { do(); close(returned) }:
		<-returned
	case <-ctx.Done():
	}
}

func (d *discovery) updateLinks(ctx context.Context) {
	for addr, stop := range d.links {
		if d.topology.source(addr) == nil {
			stop()
			delete(d.links, addr)
		}
	}
	for _, s := range d.topology.sources {
		if d.links[s.addr] == nil {
			ctx, stop := context.WithCancel(ctx)
			d.links[s.addr] = stop
			l := &sentinelLink{d: d, opts: d.opts, addr: s.addr, wake: make(chan struct{}, 1)}
			d.running.Go(func() { l.run(ctx) })
		}
	}
}

// observe applies a sentinel's report and passes the resulting routes to the ports.
func (d *discovery) observe(addr string, r report) {
	t, log := d.topology, &d.opts.Log
	s := t.source(addr)
	if s == nil {
		return
	}
	oldMaster, oldProblem := t.master, s.problem
	t.observe(time.Now(), addr, r)
	d.publish()
	switch {
	case r.problem == oldProblem:
	case r.problem == "":
		log.Info().Str("sentinel", addr).Msg("The proxy can use a sentinel again")
	default:
		log.Warn().Str("sentinel", addr).Str("cause", r.problem).Msg("The proxy cannot use a sentinel")
	}
	if t.master != oldMaster {
		log.Info().Str("master", d.opts.Master).Str("addr", t.master.addr).Int64("epoch", t.master.epoch).Msg("Routing clients to the master")
	}
}

func (d *discovery) publish() {
	for _, p := range d.ports {
		r := d.topology.route()
		p.post(func() { p.setRoute(r) })
	}
}

// refuse stops a proxy that has never had a route. One that has keeps serving its clients.
func (d *discovery) refuse(err error) {
	if d.topology.master.addr == "" {
		d.fail(err)
	}
}

package proxy

import (
	"context"
	"crypto/rand"
	"slices"
	"sync"
	"time"
)

// discovery polls the sentinels and tells the proxy's ports which servers to use. Each sentinel has its
// own [sentinelLink], so a frozen one delays nothing. Other goroutines may use only the call method.
type discovery struct {
	opts  *Options
	id    string // identifies this proxy process to the sentinels
	ports []*port
	fail  func(error) // stops the proxy
	inbox chan func()

	topology *topology
	// stops the goroutine that polls each sentinel, by address
	links   map[string]context.CancelFunc
	pool    replicaPool
	readers []string // the replicas that serve the read port
	// stops the goroutine that polls each data server's INFO, by address
	samplers map[string]context.CancelFunc
	running  sync.WaitGroup
}

func newDiscovery(opts *Options, ports []*port, fail func(error)) *discovery {
	return &discovery{opts: opts, id: rand.Text(), ports: ports, fail: fail, inbox: make(chan func()),
		topology: newTopology(opts.Sentinels), links: map[string]context.CancelFunc{}, samplers: map[string]context.CancelFunc{},
		pool: replicaPool{maxLag: opts.MaxLag, replicas: map[string]*replica{}}}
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
	t := d.topology
	var sentinels []string
	for _, s := range t.sources {
		sentinels = append(sentinels, s.addr)
	}
	d.reconcile(ctx, d.links, sentinels, func(ctx context.Context, addr string) {
		(&sentinelLink{d: d, opts: d.opts, addr: addr, wake: make(chan struct{}, 1)}).run(ctx)
	})
	if d.opts.ReadPort != 0 && t.master.addr != "" {
		d.reconcile(ctx, d.samplers, append(t.replicas(), t.master.addr), d.sampleServer)
	}
}

// reconcile starts and stops goroutines, so that the running map has exactly one for each address in
// addrs.
func (d *discovery) reconcile(ctx context.Context, running map[string]context.CancelFunc, addrs []string, run func(context.Context, string)) {
	for addr, stop := range running {
		if !slices.Contains(addrs, addr) {
			stop()
			delete(running, addr)
		}
	}
	for _, addr := range addrs {
		if running[addr] == nil {
			ctx, stop := context.WithCancel(ctx)
			running[addr] = stop
			d.running.Go(func() { run(ctx, addr) })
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
		log.Info().Str("master", d.opts.Master).Str("addr", t.master.addr).Uint64("epoch", t.master.epoch).Msg("Routing clients to the master")
	}
}

func (d *discovery) observeServer(addr string, s sample) {
	if addr == d.topology.master.addr {
		d.pool.observeMaster(s)
	} else {
		d.pool.observeReplica(addr, s)
	}
	d.publish()
}

// readRoute derives the route of the read-only port from r, that of the main port. Reads are not paused
// during a planned failover.
func (d *discovery) readRoute(r route) route {
	readers := d.pool.choose(time.Now(), d.topology.masterSilentSince(), d.topology.replicas())
	if !slices.Equal(readers, d.readers) {
		d.opts.Log.Info().Strs("replicas", readers).Msg("The replicas of the read port have changed")
	}
	if d.readers = readers; len(readers) > 0 {
		r.servers = readers
	}
	r.draining, r.lossless = false, false
	return r
}

func (d *discovery) publish() {
	for _, p := range d.ports {
		r := d.topology.route()
		if p.readOnly {
			r = d.readRoute(r)
		}
		p.post(func() { p.setRoute(r) })
	}
}

// refuse stops the proxy with err if it has never learned a master's address. Otherwise the proxy keeps
// serving its clients.
func (d *discovery) refuse(err error) {
	if d.topology.master.addr == "" {
		d.fail(err)
	}
}

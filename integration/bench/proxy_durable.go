package main

import (
	"context"
	"math/rand/v2"
	"slices"

	"github.com/vedette-ha/vedette/internal/reference/loopback"
)

// durableLoad compares the cost of durability: no-loss mode with fsync behind `vedette proxy`, and Redis
// with fsync behind HAProxy, each against asynchronous Redis.
type durableLoad struct {
	benchCase
	run func(ctx context.Context, e endpoint, requests int) (metrics, error)
}

func durableLoads() []durableLoad {
	return []durableLoad{
		{benchCase{"durable-set", "Durable SET without TLS"}, runSets},
		{benchCase{"durable-mix", "Durable, nine GETs to one SET"}, runMix},
	}
}

func runSets(ctx context.Context, e endpoint, requests int) (metrics, error) {
	return load{"set", 100, 50, 1, servingKeys}.run(ctx, e.process, requests, e.args()...)
}

// runMix sends nine GETs to one SET, on random keys that all exist.
func runMix(ctx context.Context, e endpoint, requests int) (metrics, error) {
	r, rng, values := e.pool(), rand.New(rand.NewPCG(1, 1)), newValues(100, 1)
	for range requests {
		request, lines := appendGet(nil, rng.IntN(servingKeys)), 2
		if rng.IntN(10) == 0 {
			request, lines = appendSet(nil, rng.IntN(servingKeys), values.next()), 1
		}
		r.requests, r.lines = append(r.requests, request), append(r.lines, lines)
	}
	return e.runPool(ctx, r, typeLoad{conns: 50, pipeline: 1, requests: requests})
}

// startReference starts a variation of the reference deployment, whose local proxy gets -proxy-args and args.
func (b *bench) startReference(ctx context.Context, c loopback.Config, args ...string) (*loopback.Set, error) {
	set, err := loopback.Start(ctx, c)
	if args = append(args, b.proxyArgs...); err != nil || len(args) == 0 || set.Proxy == nil {
		return set, err
	}
	if err = set.Proxy.Signal(sigTerm); err == nil { // it deregisters, or a planned failover would wait for it
		<-set.Proxy.Done()
		set.Proxy.Args = append(set.Proxy.Args, args...)
		err = set.Proxy.Start()
	}
	if err == nil {
		err = set.Proxy.Ready(ctx, siteTimeout)
	}
	if err == nil {
		_, err = set.WaitReady(ctx)
	}
	if err != nil {
		set.Close()
		return nil, err
	}
	return set, nil
}

func (b *bench) startDurable(ctx context.Context, side string) (endpoint, error) {
	if side == vedetteSide {
		set, err := b.startReference(ctx, b.referenceConfig(withoutTLS))
		if err != nil {
			return endpoint{}, err
		}
		return endpointOf(set), nil
	}
	c := b.plainConfig(redisSide)
	if side == haproxySide {
		c = b.referenceConfig(redisSide)
	}
	set, err := loopback.Start(ctx, c)
	if err != nil {
		return endpoint{}, err
	}
	master := &process{set.Servers[0]}
	if side == redisSide {
		return endpointOf(set), nil
	}
	proxy, err := b.startProxy(ctx, side, &deployment{nodes: []*process{master}})
	if err != nil {
		set.Close()
		return endpoint{}, err
	}
	return endpoint{process: proxy, stop: func() { proxy.Kill(); set.Close() }}, nil
}

// runDurableLoads measures throughput. Two deployments idle while the third is measured.
func runDurableLoads(ctx context.Context, b *bench) error {
	return b.compareEndpoints(ctx, durableLoads(), append([]string{redisSide, vedetteSide}, installedPeers(haproxySide)...), b.startDurable)
}

func (b *bench) compareEndpoints(ctx context.Context, loads []durableLoad, order []string, start func(context.Context, string) (endpoint, error)) error {
	loads = slices.DeleteFunc(loads, func(l durableLoad) bool { return !b.includes(l.name) })
	if len(loads) == 0 {
		return nil
	}
	endpoints := map[string]endpoint{}
	for _, side := range order {
		e, err := start(ctx, side)
		if err != nil {
			return err
		}
		defer e.stop()
		if err := e.fill(ctx, dataset{servingKeys, 100}); err != nil {
			return err
		}
		endpoints[side] = e
	}
	requests := 60_000
	if b.quick {
		requests /= 20
	}
	for pair := range b.pairs {
		for _, l := range loads {
			for _, side := range rotated(order, pair) {
				if err := b.record(l.name, side, pair, func() (metrics, error) { return l.run(ctx, endpoints[side], requests) }); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

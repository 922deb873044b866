package main

import (
	"cmp"
	"context"

	"github.com/vedette-ha/vedette/internal/platform/child"
	"github.com/vedette-ha/vedette/internal/reference/loopback"
)

// endpoint is where the clients of a deployment connect.
type endpoint struct {
	*process
	host     string // an IPv4 address; the default is loopback
	password string
	stop     func()
}

// endpointOf returns the local proxy of set if it has one, and otherwise its initial master.
func endpointOf(set *loopback.Set) endpoint {
	return endpoint{process: &process{cmp.Or(set.Proxy, set.Servers[0])}, password: set.Password(), stop: set.Close}
}

// args returns the options with which redis-benchmark connects, except for the port.
func (e endpoint) args() []string {
	args := []string{"-h", cmp.Or(e.host, child.Host)}
	if e.password != "" {
		args = append(args, "-a", e.password)
	}
	return args
}

// pool returns an empty pool of requests for e.
func (e endpoint) pool() requestPool { return requestPool{host: e.host, password: e.password} }

// fill writes d, whose number of keys must be a multiple of 20.
func (e endpoint) fill(ctx context.Context, d dataset) error {
	const depth = 20
	r, values := e.pool(), newValues(d.valueBytes, 1)
	r.lines, r.requests = []int{depth}, make([][]byte, d.keys/depth)
	for key := range d.keys {
		r.requests[key/depth] = appendSet(r.requests[key/depth], key, values.next())
	}
	_, err := e.runPool(ctx, r, typeLoad{conns: 25, pipeline: depth, requests: d.keys})
	return err
}

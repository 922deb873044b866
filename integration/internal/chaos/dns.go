//go:build linux

package main

import (
	"context"

	"github.com/vedette-ha/vedette/integration/internal/chaos/sandbox"
	"github.com/vedette-ha/vedette/integration/internal/chaos/schedule"
	"github.com/vedette-ha/vedette/internal/resolver"
)

// nameHosts replaces the nodes' addresses with host names, if the plan says so.
func (w *world) nameHosts() (stopDNS func()) {
	if !w.plan.Named {
		return func() {}
	}
	var err error
	if w.dns, err = w.network.ServeDNS(); !w.check(err) {
		return func() {}
	}
	for _, n := range w.nodes {
		n.address.Store(sandbox.NameOf(n.ip()))
	}
	return w.dns.Close
}

// setDNS begins an outage and waits for the cached answers to expire. Without a fault, it ends the outage.
func (w *world) setDNS(ctx context.Context, fault schedule.DNSFault) {
	if w.dns == nil {
		return
	}
	w.dns.Set(map[schedule.DNSFault]sandbox.DNSState{schedule.DNSFails: sandbox.DNSFails, schedule.DNSHangs: sandbox.DNSHangs}[fault])
	if fault != "" {
		sleep(ctx, resolver.TTL)
	}
}

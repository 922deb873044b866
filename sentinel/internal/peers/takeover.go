package peers

import (
	"slices"
	"time"
)

// ClustersSeen returns the IDs of the sentinel clusters that responsive peers belong to. A new cluster
// forced by a takeover replaces those clusters.
func (t *Table) ClustersSeen() (ids []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, p := range t.peers {
		if t.repliedRecently(p) && p.handshake.Cluster != "" && (t.node == nil || t.monitorsSameMastersLocked(p)) {
			ids = append(ids, p.handshake.Cluster)
		}
	}
	slices.Sort(ids)
	return ids
}

// lostPeerProbeDuration is how long the addresses of lost sentinels are probed after an operator forces
// a new cluster. Probing finds replacement sentinels at those addresses, which
// receive no hello messages if their config files name a dead master.
const lostPeerProbeDuration = 10 * time.Minute

// lostPeers holds the addresses of the sentinels that were unresponsive when an operator forced a new
// cluster, and the schedule for probing them.
type lostPeers struct {
	addrs       []string
	next, until time.Time
}

// RecordLostPeers starts to probe the addresses of the peers that are unresponsive now.
func (t *Table) RecordLostPeers() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lostPeers = lostPeers{until: time.Now().Add(lostPeerProbeDuration)}
	for _, p := range t.peers {
		if !t.responds(p) && p.kind != KindForeign && p.addr != "" {
			t.lostPeers.addrs = append(t.lostPeers.addrs, p.addr)
		}
	}
}

// takeLostAddrs returns the addresses of lost sentinels, once per hello period.
func (t *Table) takeLostAddrs() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	if now.After(t.lostPeers.until) || now.Before(t.lostPeers.next) {
		return nil
	}
	t.lostPeers.next = now.Add(t.cfg.HelloPeriod)
	return t.lostPeers.addrs
}

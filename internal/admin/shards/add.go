package shards

import (
	"context"
	"fmt"
	"net"

	"github.com/vedette-ha/vedette/internal/admin/waits"
)

// Role is the role in which nodes are added.
type Role struct {
	Replica bool
	Master  string // address or node ID of the replicas' master; empty: the master with the fewest replicas
}

// Add joins empty nodes to the cluster of the node at via, and provisions them. It returns when all masters know
// them and, if they are replicas, they have their master's data. New masters get no slots.
func (a *Admin) Add(ctx context.Context, via string, addrs []string, role Role) error {
	t, err := a.survey(ctx, via)
	if err != nil {
		return err
	}
	var master *member
	if role.Master != "" {
		if master, err = a.findMaster(ctx, t, role.Master); err != nil {
			return err
		}
	}
	var nodes topology
	for _, addr := range addrs {
		m, err := a.inspectNew(ctx, t, addr)
		if err != nil {
			return err
		}
		if same := append(topology{t[0]}, nodes...).byID(m.ID); same != nil {
			return fmt.Errorf("%s: it is the same node as %s", addr, same.endpoint)
		}
		if role.Replica {
			if err := checkReplicates(m, master); err != nil {
				return err
			}
		}
		nodes = append(nodes, m)
	}
	if a.DryRun {
		return nil
	}
	for _, m := range nodes {
		if err := a.join(ctx, t.entryFor(m), m); err != nil {
			return err
		}
		if err := a.provision(ctx, t[0], m, !role.Replica); err != nil {
			return err
		}
		if role.Replica {
			if err := a.replicate(ctx, via, m.ID, master); err != nil {
				return err
			}
		}
	}
	return nil
}

// findMaster returns the live master with that address or node ID.
func (a *Admin) findMaster(ctx context.Context, t topology, name string) (*member, error) {
	m, err := a.find(ctx, t, name)
	switch {
	case err != nil:
		return nil, err
	case m == nil || !m.isMaster():
		return nil, fmt.Errorf("%s is not a master of this cluster. Its masters are %v", name, t.liveMasters())
	}
	return m, m.err
}

// inspectNew returns the node at addr if it is empty, or a member already. It waits for a node that is starting.
func (a *Admin) inspectNew(ctx context.Context, t topology, addr string) (m *member, err error) {
	if err := retry(ctx, a.timeout(), a.Progress, func() (err error) {
		m, err = inspect(ctx, addr, a.ClientOptions())
		return err
	}); err != nil {
		return nil, err
	}
	if t.byID(m.ID) != nil || m.sees(t[0].ID) != nil {
		return m, nil
	}
	for _, n := range m.view {
		if n.ID != m.ID {
			return nil, fmt.Errorf("%s: it belongs to a cluster, with %s", addr, n.Addr)
		}
	}
	if len(m.Slots) > 0 || m.hasKeys() {
		return nil, fmt.Errorf("%s: it has keys or slots. A new node has to be empty", addr)
	}
	return m, nil
}

// checkReplicates returns an error unless m is, or can become, a replica of master. A nil master
// matches any master.
func checkReplicates(m, master *member) error {
	switch {
	case master != nil && master.ID == m.ID:
		return permanentf("%s cannot replicate itself", m.endpoint)
	case m.isMaster() && (len(m.Slots) > 0 || m.hasKeys()):
		return permanentf("%s is a master with keys or slots, and cannot become a replica", m.endpoint)
	case !m.isMaster() && master != nil && m.Master != master.ID:
		return permanentf("%s is a replica of another master. To move it, remove it from the cluster first", m.endpoint)
	}
	return nil
}

// entryFor returns the member that introduces m. If this tool reaches m over loopback, it prefers one on another
// host, so that the cluster learns the network address of m.
func (t topology) entryFor(m *member) *member {
	remote := t.live().filter(func(other *member) bool { return !isLoopback(other.ip) })
	if isLoopback(m.ip) && len(remote) > 0 {
		return remote[0]
	}
	return t[0]
}

// join introduces m to the cluster of entry, and waits until m and all live masters know each other.
func (a *Admin) join(ctx context.Context, entry, m *member) error {
	if entry.sees(m.ID) == nil {
		pair := topology{entry, m}
		meet := planMeetings([]string{entry.ip, m.ip})[0]
		from, to := pair[meet.from], pair[meet.to]
		_, port, _ := net.SplitHostPort(to.endpoint)
		if _, err := a.do(ctx, from, "CLUSTER", "MEET", to.ip, port, to.Bus); err != nil {
			return err
		}
	}
	return a.awaitGossip(ctx, func() error {
		t, err := a.survey(ctx, entry.endpoint)
		if err != nil {
			return err
		}
		joined := t.byID(m.ID)
		switch {
		case joined == nil:
			return fmt.Errorf("%s has not joined: %s must reach its bus port %s, with the same cluster-secret and TLS settings", m.endpoint, entry.endpoint, m.Bus)
		case !joined.up():
			return joined.err
		}
		for _, peer := range t.liveMasters() {
			if peer.sees(m.ID) == nil || joined.sees(peer.ID) == nil {
				return fmt.Errorf("%v and %s have not completed their handshake", peer, m.endpoint)
			}
		}
		return nil
	})
}

func (a *Admin) provision(ctx context.Context, from, to *member, master bool) error {
	warnings, err := Provision(ctx, from.endpoint, to.endpoint, master, a.ClientOptions())
	for _, w := range warnings {
		a.report("%s: %s", to.endpoint, w)
	}
	return err
}

// replicate makes an empty member a replica and waits for its initial sync. If master is nil, it picks
// the master with the fewest replicas.
func (a *Admin) replicate(ctx context.Context, via, id string, master *member) error {
	var m *member
	if err := a.awaitGossip(ctx, func() error {
		t, err := a.survey(ctx, via)
		if err != nil {
			return err
		}
		if m = t.byID(id); m == nil {
			return fmt.Errorf("%s does not know node %s", via, id)
		} else if !m.up() || !m.isMaster() {
			return m.err
		}
		to := master
		if to == nil {
			to = t.masterWithFewestReplicas()
		}
		if to == nil {
			return permanentf("the cluster has no live master with slots for %v to replicate", m)
		}
		_, err = a.do(ctx, m, "CLUSTER", "REPLICATE", to.ID)
		return err
	}); err != nil {
		return err
	}
	return a.awaitSync(ctx, func(seen waits.Sample) error {
		now, err := inspect(ctx, m.endpoint, a.ClientOptions())
		if err != nil {
			return err
		}
		seen[m.Addr] = now.Info.Progress()
		return now.checkSynced()
	})
}

// checkSynced returns an error unless m is a replica with a working link.
func (m *member) checkSynced() error {
	switch {
	case m.linkUp():
		return nil
	case m.Info.LinkError != "":
		return fmt.Errorf("%v has no link to its master: %s", m, m.Info.LinkError)
	}
	return fmt.Errorf("%v has not finished syncing with its master", m)
}

// Package shards maps a command that involves a whole Redis Cluster to the masters that must run it, and checks
// that they still serve the slots that its coordinator expects. Package fanout sends it and merges the replies.
package shards

import (
	"bytes"
	"cmp"
	"net"
	"strconv"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/tlsconfig"
	"github.com/vedette-ha/vedette/server/cluster"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/internal/fanout"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/loop"
	"github.com/vedette-ha/vedette/server/node"
)

// Map is this node's view of the shards. It belongs to the event loop.
type Map struct {
	cfg     *config.Config
	loop    *loop.Loop
	space   *keyspace.Space
	cluster *node.Node
	dialer  func(tls bool) tlsconfig.Dial
	pool    *fanout.Pool // nil before the first call
}

// New returns the view of a cluster node.
func New(cfg *config.Config, l *loop.Loop, space *keyspace.Space, n *node.Node, dialer func(tls bool) tlsconfig.Dial) *Map {
	return &Map{cfg: cfg, loop: l, space: space, cluster: n, dialer: dialer}
}

// Pool returns the connections to the shards. After the first NewCall, any goroutine may call it.
func (m *Map) Pool() *fanout.Pool { return m.pool }

// Targets returns the masters to send a command to, in slot order. A change of a definition, such
// as an index schema, also goes to masters without slots, which may be assigned slots later.
func (m *Map) Targets(defines bool) (shards []fanout.Shard, err error) {
	bitmaps, covered := make(map[*cluster.Node][]byte), 0
	for _, r := range m.cluster.Ranges() {
		if bitmaps[r.Owner] == nil {
			bitmaps[r.Owner] = make([]byte, cluster.Slots/8)
			shards = append(shards, fanout.Shard{ID: r.Owner.ID, Addr: m.Addr(r.Owner)})
			if !defines {
				shards[len(shards)-1].Slots = bitmaps[r.Owner]
			}
		}
		bitmap := bitmaps[r.Owner]
		for slot := r.First; slot <= r.Last; slot++ {
			bitmap[slot/8] |= 1 << (slot % 8)
		}
		covered += r.Last - r.First + 1
	}
	if !defines {
		if covered < cluster.Slots {
			return nil, resp.Errorf("CLUSTERDOWN %d hash slots are not served", cluster.Slots-covered)
		}
		return shards, m.Failed(shards)
	}
	me := m.cluster.Myself()
	if bitmaps[me] == nil {
		shards = append(shards, fanout.Shard{ID: me.ID, Addr: m.Addr(me)})
	}
	for _, n := range m.cluster.Nodes() {
		if n != me && n.IsMaster() && bitmaps[n] == nil && n.Flags&(unreachable|cluster.Handshake) == 0 {
			shards = append(shards, fanout.Shard{ID: n.ID, Addr: m.Addr(n), Optional: true})
		}
	}
	return shards, m.Failed(shards)
}

// unreachable are the flags of a node from which no reply is expected.
const unreachable = cluster.Suspect | cluster.Failed | cluster.NoAddress

// Failed returns an error if the cluster bus has lost contact with one of the shards.
func (m *Map) Failed(shards []fanout.Shard) error {
	for _, shard := range shards {
		if n := m.cluster.Node(shard.ID); !shard.Optional && (n == nil || n != m.cluster.Myself() && n.Flags&unreachable != 0) {
			return resp.Errorf("CLUSTERDOWN Shard %s is unreachable", shard.Addr)
		}
	}
	return nil
}

// Addr returns a master's address, using the same port (TLS or plaintext) as replication.
func (m *Map) Addr(n *cluster.Node) string {
	port := n.Port
	if tls := m.cfg.TLS; tls.Replication != tls.Cluster && n.OtherPort != 0 {
		port = n.OtherPort
	}
	return net.JoinHostPort(n.IP, strconv.Itoa(port))
}

// NewCall returns a call with no target shards yet. It starts the connection pool on first use.
func (m *Map) NewCall(user string, args [][]byte, resp3 bool) fanout.Call {
	if m.pool == nil {
		m.pool = fanout.NewPool()
		m.loop.Go(func() { m.pool.Run(m.loop.Context()) })
	}
	o := client.Options{Dial: client.DialFunc(m.dialer(m.cfg.TLS.Replication)), AuthOptional: true, Hurry: true,
		Password: cmp.Or(m.cfg.MasterAuth, m.cfg.RequirePass), RESP3: resp3}
	if m.cfg.MasterAuth != "" {
		o.Username = m.cfg.MasterUser
	}
	return fanout.Call{User: user, Args: args, Options: o,
		Timeout: time.Duration(min(max(m.cfg.ClusterNodeTimeout, 1000), 60_000)) * time.Millisecond}
}

// ErrSlotsChanging tells the coordinator to try again.
var ErrSlotsChanging = resp.Errorf("TRYAGAIN Slots are being migrated or have changed their master, so the result could be incomplete")

// CheckSlots returns an error unless this node serves exactly the slots of a bitmap, and has all of
// their keys. An empty bitmap only requires a master.
func (m *Map) CheckSlots(bitmap []byte) error {
	n := m.cluster
	switch {
	case !n.Myself().IsMaster():
		return ErrSlotsChanging
	case len(bitmap) == 0:
		return nil
	case !n.Up() && !m.cfg.ClusterReadsWhenDown:
		return resp.Errorf("CLUSTERDOWN The cluster is down")
	case !bytes.Equal(bitmap, n.Held()[:]):
		return ErrSlotsChanging
	}
	held, db := n.Held(), m.space.DB(0)
	for number := range cluster.Slots {
		if n.Route(number)&cluster.Serve != 0 {
			continue
		}
		if held.Has(number) && (n.Migrating(number) != nil || n.Holds(number) || n.Outdated(number) || db.IsOutdated(number)) ||
			n.Importing(number) != nil && db.SlotLen(number) > 0 {
			return ErrSlotsChanging
		}
	}
	return nil
}

package shards

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/slot"
)

// Plan is a cluster to create.
type Plan struct {
	Nodes    []string // host:port; the first ones become masters, which share the slots
	Replicas int      // of each master
	Options  client.Options
}

// formPause is the rest between two looks at nodes that have yet to do something.
const formPause = 50 * time.Millisecond

// Masters is how many of the nodes become masters.
func (p *Plan) Masters() int { return len(p.Nodes) / (1 + p.Replicas) }

// Slots are the first and last slot of a master.
func (p *Plan) Slots(master int) (first, last int) {
	return master * slot.Count / p.Masters(), (master+1)*slot.Count/p.Masters() - 1
}

// Create makes a cluster of servers that run, or will soon, and returns once it serves all slots and
// each replica has its data. What an earlier try has done is kept, so it may be called again; if the
// cluster is there, nothing changes. Nodes with data, or of another cluster, are refused before
// anything changes.
func Create(ctx context.Context, p Plan) error {
	if p.Masters() == 0 || p.Replicas < 0 || len(p.Nodes)%(1+p.Replicas) != 0 {
		return fmt.Errorf("%d nodes cannot be masters with %d replicas each", len(p.Nodes), p.Replicas)
	}
	c := &creation{Plan: p, ids: make([]string, len(p.Nodes)), bus: make([]string, len(p.Nodes))}
	for i := range p.Nodes {
		if err := c.until(ctx, i, func(conn *client.Conn) error { return c.look(ctx, i, conn) }); err != nil {
			return err
		}
	}
	for i := range p.Nodes {
		if c.isThere() && len(p.Nodes) > 1 {
			break
		}
		if err := c.mayJoin(i); err != nil {
			return fmt.Errorf("%s: %w", p.Nodes[i], err)
		}
	}
	for i := range p.Nodes {
		if err := c.until(ctx, i, func(conn *client.Conn) error { return c.prepare(ctx, i, conn) }); err != nil {
			return err
		}
	}
	for i := 1; i < len(p.Nodes); i++ {
		if err := c.until(ctx, 0, func(conn *client.Conn) error { return c.meet(ctx, i, conn) }); err != nil {
			return err
		}
	}
	for i := range p.Nodes {
		if err := c.until(ctx, i, func(conn *client.Conn) error { return c.place(ctx, i, conn) }); err != nil {
			return err
		}
	}
	return nil
}

// creation is one call of Create.
type creation struct {
	Plan
	ids, bus []string // of the nodes
	found    []found
}

// refusal is an error that waiting does not end.
type refusal struct{ error }

// until has a node do something, again and again until it can. Who is not there yet may come.
func (c *creation) until(ctx context.Context, i int, do func(*client.Conn) error) error {
	var conn *client.Conn
	defer func() {
		if conn != nil {
			conn.Close()
		}
	}()
	for {
		var err error
		if conn == nil {
			conn, err = client.Dial(ctx, "tcp", c.Nodes[i], c.Options)
		}
		if err == nil {
			err = do(conn)
		} else {
			conn = nil
		}
		switch {
		case err == nil:
			return nil
		case errors.As(err, new(refusal)):
			return fmt.Errorf("%s: %w", c.Nodes[i], err)
		case errors.Is(err, client.ErrBroken):
			conn.Close()
			conn = nil
		}
		if failed := pause(ctx, formPause); failed != nil {
			return fmt.Errorf("%s: %w; the last reason: %w", c.Nodes[i], failed, err)
		}
	}
}

// myself is how a node sees itself and the others.
func (c *creation) myself(ctx context.Context, i int, conn *client.Conn) (me *diagnosis.ClusterNode, all []diagnosis.ClusterNode, err error) {
	v, err := conn.Do(ctx, "CLUSTER", "NODES")
	if err != nil {
		if text := v.Text(); v.Err() != nil && !strings.HasPrefix(text, "LOADING") {
			err = refusal{err}
		}
		return nil, nil, err
	}
	all = diagnosis.ReadNodes(v.Text(), c.Nodes[i])
	at := slices.IndexFunc(all, func(n diagnosis.ClusterNode) bool { return n.Is("myself") })
	if at < 0 {
		return nil, nil, errors.New("it does not list itself")
	}
	return &all[at], all, nil
}

// prepare gives a master its slots, and every node an epoch of its own, before any of them meet.
func (c *creation) prepare(ctx context.Context, i int, conn *client.Conn) error {
	me, all, err := c.myself(ctx, i, conn)
	if err != nil {
		return err
	}
	c.ids[i], c.bus[i] = me.ID, me.Bus
	if len(all) > 1 {
		return nil // an earlier try came further
	}
	if i < c.Masters() && len(me.Slots) == 0 {
		first, last := c.Slots(i)
		if v, err := conn.Do(ctx, "CLUSTER", "ADDSLOTSRANGE", first, last); err != nil {
			if v.Err() != nil {
				err = refusal{err}
			}
			return err
		}
	}
	if v, err := conn.Do(ctx, "CLUSTER", "SET-CONFIG-EPOCH", i+1); err != nil && v.Err() == nil {
		return err // else it has one
	}
	return nil
}

// meet introduces a node to the first one. CLUSTER MEET takes no names.
func (c *creation) meet(ctx context.Context, i int, conn *client.Conn) error {
	host, port, err := net.SplitHostPort(c.Nodes[i])
	if err != nil {
		return refusal{err}
	}
	ips, err := net.DefaultResolver.LookupHost(ctx, host)
	if err != nil {
		return err
	}
	_, err = conn.Do(ctx, "CLUSTER", "MEET", ips[0], port, c.bus[i])
	return err
}

// place is nil once a node knows all others and is what it should be.
func (c *creation) place(ctx context.Context, i int, conn *client.Conn) error {
	me, all, err := c.myself(ctx, i, conn)
	if err != nil {
		return err
	}
	for k, id := range c.ids {
		if !slices.ContainsFunc(all, func(n diagnosis.ClusterNode) bool { return n.ID == id && !n.Is("handshake") }) {
			return fmt.Errorf("it has not met %s yet", c.Nodes[k])
		}
	}
	if i >= c.Masters() && me.Master == "" && len(me.Slots) == 0 {
		if _, err := conn.Do(ctx, "CLUSTER", "REPLICATE", c.ids[c.placement()[i]]); err != nil {
			return err
		}
	}
	told, err := conn.Do(ctx, "CLUSTER", "INFO")
	if err == nil && !strings.Contains(told.Text(), "cluster_state:ok") {
		err = errors.New("it does not serve its slots yet")
	}
	if err != nil || me.Master == "" && i < c.Masters() {
		return err
	}
	role, err := conn.Do(ctx, "INFO", "replication")
	if err == nil && strings.Contains(role.Text(), "role:slave") && !strings.Contains(role.Text(), "master_link_status:up") {
		err = errors.New("it has yet to receive its master's data")
	}
	return err
}
